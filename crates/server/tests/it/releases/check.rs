//! `check-release` and `serve`, in processes.

use std::process::Command;

use linkstead::client::{Client, MemoryStorage, Options};
use linkstead::crates::net::port;
use linkstead::testing::Result;
use serde_json::{Value, json};
use servers::process::Process;
use tempfile::TempDir;

use super::project::{Project, call, priced_with};

const FIRST: [(&str, &str); 2] = [("$toml", "parts = ['accounts']"), ("$field", "int32 gems = 3;")];

struct Server {
    data: TempDir,
    ops: String,
    gateway: String,
}

fn priced(coins: u32, probe: &str) -> Project {
    priced_with(FIRST[0], coins, probe)
}

fn program(project: &Project) -> Command {
    let mut command = Command::new(servers::ours::program("linkstead").unwrap());
    command.current_dir(project.0.path());
    command
}

impl Server {
    fn new() -> Result<Self> {
        Ok(Self {
            data: TempDir::new()?,
            ops: port::reserve()?.to_string(),
            gateway: port::reserve()?.to_string(),
        })
    }

    fn serve_command(&self, project: &Project, ops: &str) -> Command {
        let mut command = program(project);
        command.args(["serve", "--set=linkd.ws_listen=off", "--set=control.http.listen=127.0.0.1:0"]);
        command.args([format!("--set=linkd.listen={}", self.gateway), format!("--set=node.ops={ops}")]);
        command
            .arg(format!("--set=provider.records.data_dir={}", self.data.path().join("records").display()));
        command.arg("--set=provider.overload.threshold=2s");
        command
    }

    fn serve(&self, project: &Project) -> Process {
        let is_new = !self.data.path().join("records").exists();
        let mut server = Process::spawn_with_log(self.serve_command(project, &self.ops));
        if is_new {
            server.wait_for("created an empty store in ");
        }
        server.wait_for("game-1 ready");
        server
    }

    /// Returns the exit code and the result.
    fn check(&self, project: &Project) -> (i32, Value) {
        let mut command = program(project);
        command.args(["check-release", "--json", &format!("--set=node.ops={}", self.ops)]);
        let settings = std::fs::read_to_string(project.0.path().join("linkstead.toml"));
        if settings.is_ok_and(|text| !text.contains("[profile.")) {
            command.args(["--serve", "--config", "linkstead.toml"]);
        }

        let done = command.output().unwrap();
        let errors = String::from_utf8_lossy(&done.stderr);
        (done.status.code().unwrap(), serde_json::from_slice(&done.stdout).unwrap_or_else(|_| errors.into()))
    }

    /// Returns the standard error of a command that succeeds.
    fn data(&self, project: &Project, action: &[&str]) -> String {
        let done = program(project).arg("data").args(action).args(["--ops", &self.ops]).output().unwrap();
        let errors = String::from_utf8_lossy(&done.stderr).into_owned();
        assert!(done.status.success(), "{errors}");
        errors
    }

    async fn probe(&self) -> Result<String> {
        Ok(call(
            &Client::connect(
                Options::guest(&self.gateway).storage(MemoryStorage::default()).without_reconnect(),
            )
            .await?,
            "probe",
        )
        .await?)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_check_passes_is_released_by_processes() -> Result {
    let server = Server::new()?;
    let first = Project::new(&FIRST);
    let (status, result) = server.check(&first);
    assert!(status == 2 && result["passes"] == false, "{result}");

    let mut process = server.serve(&first);
    assert_eq!(server.probe().await?, "absent");
    let unchanged = json!({ "passes": true, "needs_restart": false, "command": null, "differences": [], "warnings": [], "harms": [], "refusals": [] });
    assert_eq!(server.check(&first), (0, unchanged));
    assert_eq!(server.check(&Project::new(&[FIRST[0], FIRST[1], ("$name", "other")])).0, 2);

    for (edit, cause) in [
        (("$field", "int32 jewels = 3;"), "tag 3 is registered to `gems`"),
        (("$toml", ""), "parts.accounts is gone"),
        (("design/price.csv", "id,coins\nsword,many"), "price.csv"),
        (("$top", "throw new Error('unfinished');"), "unfinished"),
        (("linkstead.toml", "[linkd]\nlisten = 'nowhere'"), "linkd.listen"),
    ] {
        let (status, result) = server.check(&Project::new(&[FIRST[0], FIRST[1], edit]));
        assert!(status == 1 && result["refusals"][0].as_str().unwrap().contains(cause), "{result}");
    }

    let unique = ("$index", "by_name: { fields: ['name'], unique: true }");
    let (status, result) = server.check(&Project::new(&[FIRST[0], FIRST[1], unique]));
    assert!(status == 0 && result["warnings"].to_string().contains("index hero.by_name"), "{result}");

    let with_service = Project::new(&[FIRST[0], FIRST[1], ("$top", "service('forge', { ping() {} });")]);
    let (status, result) = server.check(&with_service);
    assert!(
        status == 0 && result["differences"].to_string().contains("service forge.ping is new"),
        "{result}"
    );

    let with_example_secret = Project::new(&[
        FIRST[0],
        FIRST[1],
        ("$top", "route('POST', '/paid', { secret: 'shop' }, () => {});"),
        ("linkstead.toml", "game.scripts.secrets.shop = 'only-for-development'"),
    ]);
    let (status, result) = server.check(&with_example_secret);
    assert!(status == 1 && result["refusals"][0].as_str().unwrap().contains("manual's example"), "{result}");

    let column = [
        ("$column", "string note = 3;"),
        ("$probe", "prices.get(tx, 'sword').note"),
        ("design/price.csv", "id,coins,note\nsword,10,present"),
    ];
    let (status, result) = server.check(&Project::new(&[&FIRST[..], &column].concat()));
    assert_eq!(
        result["differences"],
        json!(["the code changes", "the rows of price change", "column price.note is new"])
    );
    assert!(status == 0 && result["needs_restart"] == false, "{result}");

    // The checks have not registered `jewels`.
    let second =
        Project::new(&[&FIRST[..], &column, &[("$field", "int32 gems = 3; bool rich = 4;")]].concat());
    server.check(&Project::new(&[FIRST[0], ("$field", "int32 gems = 3; string jewels = 4;")]));
    let (status, result) = server.check(&second);
    assert!(status == 0 && result["needs_restart"] == false, "{result}");
    assert_eq!(server.probe().await?, "absent");

    process.signal("TERM");
    process.end();
    let _process = server.serve(&second);
    assert_eq!(server.probe().await?, "present");
    Ok(())
}

#[test]
fn publication_of_rolled_back_rows_waits_for_consent() -> Result {
    let prices = |rows: &str| Project::new(&[FIRST[0], ("design/price.csv", &format!("id,coins\n{rows}"))]);
    let server = Server::new()?;
    let _process = server.serve(&prices("sword,10\nbow,5"));
    assert_eq!(server.data(&prices("sword,0\nbow,5"), &["publish"]), "note: it changes price\n");
    server.data(&prices(""), &["rollback"]);

    let returning = prices("sword,0\nbow,6");
    let done = program(&returning).args(["data", "publish", "--ops", &server.ops]).output()?;
    let errors = String::from_utf8_lossy(&done.stderr);
    assert!(!done.status.success() && errors.contains("price gets changes of version 2 again"), "{errors}");
    let name = servers::harm_names(&errors)[0];
    server.data(&returning, &["publish", "--accept", name]);

    server.data(&prices(""), &["rollback"]);
    server.data(&prices("sword,11\nbow,5"), &["publish"]);

    // The second rollback undoes the first, and involves no files.
    server.data(&prices(""), &["rollback"]);
    assert_eq!(server.data(&prices(""), &["rollback"]), "note: it changes price\n");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn folder_accepts_the_harm_that_the_check_names() -> Result {
    let with_request = |fields: &str, probe: &str| {
        let message = format!("}} message Order {{ {fields}");
        let member = "buy: handler({ name: 'Order' }, Text, () => ({})),";
        Project::new(&[FIRST[0], ("$column", &message), ("$member", member), ("$probe", probe)])
    };
    let server = Server::new()?;
    let process = server.serve(&with_request("uint32 item = 1;", "'old'"));

    let next = with_request("uint32 shop = 1; uint32 item = 2;", "'new'");
    let (status, result) = server.check(&next);
    assert!(status == 1 && result["harms"][0]["text"].to_string().contains("Camp.buy"), "{result}");
    next.write(
        "linkstead.toml",
        &format!("[profile.production]\nprovider.accept = [{}]", result["harms"][0]["name"]),
    );
    assert_eq!(server.check(&next).0, 0);

    drop(process);
    let _process = server.serve(&next);
    assert_eq!(server.probe().await?, "new");
    Ok(())
}

/// An operator's note may equal that of a release.
#[tokio::test(flavor = "multi_thread")]
async fn restart_keeps_a_rollback_with_any_note() -> Result {
    let server = Server::new()?;
    let first = priced(10, " a");
    let process = server.serve(&first);
    server.data(&priced(0, " a"), &["publish", "--note", "a folder was deployed"]);
    server.data(&first, &["rollback"]);

    drop(process);
    let second = priced(0, " b");
    let _process = server.serve(&second);
    assert_eq!(server.probe().await?, "10 b");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_table_does_not_bring_back_published_code() -> Result {
    let server = Server::new()?;
    let first = priced(1, " good");
    let process = server.serve(&first);
    server.data(&priced(1, " bad"), &["publish", "--code"]);
    server.data(&first, &["rollback"]);

    drop(process);
    let second = priced(2, " bad");
    let _process = server.serve(&second);
    assert_eq!(server.probe().await?, "2 good");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rollback_of_only_the_code_keeps_the_tables() -> Result {
    let server = Server::new()?;
    let first = priced(1, " a");
    let _process = server.serve(&first);
    server.data(&priced(2, " b"), &["publish", "--code"]);

    let done = program(&first).args(["data", "publish", "--only", "code", "--ops", &server.ops]).output()?;
    assert!(!done.status.success() && String::from_utf8(done.stderr)?.contains("add --code"));

    server.data(&first, &["rollback", "--only", "code"]);
    assert_eq!(server.probe().await?, "2 a");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn check_finds_the_duplicates_of_a_new_unique_index() -> Result {
    let server = Server::new()?;
    let _process = server.serve(&Project::new(&FIRST));
    for _ in 0..2 {
        server.probe().await?;
    }

    let unique = ("$index", "by_visits: { fields: ['visits'], unique: true }");
    let (status, result) = server.check(&Project::new(&[FIRST[0], FIRST[1], unique]));
    assert!(status == 1 && result["refusals"].to_string().contains("has duplicates"), "{result}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_the_command_for_the_folder_of_a_takeover() -> Result {
    let mut server = Server::new()?;
    let [old, new] = [priced(1, " old"), priced(1, " new")];
    drop(server.serve(&old));
    let active = server.serve(&new);

    server.ops = port::reserve()?.to_string();
    let mut standby = Process::spawn_with_log(server.serve_command(&old, &server.ops));
    standby.wait_for("standby");
    drop(active);
    standby.wait_for("game-1 ready");
    assert_eq!(server.probe().await?, "1 new");

    assert_eq!(server.check(&old).1["command"], "data publish --code");
    server.data(&old, &["publish", "--code"]);
    assert_eq!(server.probe().await?, "1 old");
    assert_eq!(server.check(&old).1["command"], Value::Null);
    Ok(())
}

#[test]
fn check_warns_of_a_removed_outbox_and_job() -> Result {
    let work =
        "outbox('orders', Text, async () => {}); job('pass', { table: heroes, state: Text, each() {} });";
    let server = Server::new()?;
    let _process = server.serve(&Project::new(&[FIRST[0], ("$top", work)]));

    let (_, result) = server.check(&Project::new(&[FIRST[0]]));
    for name in ["outbox orders", "job pass"] {
        assert!(result["warnings"].to_string().contains(&format!("pending work of the {name}")), "{result}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_refuse_a_game_of_another_name() -> Result {
    let server = Server::new()?;
    let first = priced(10, "");
    let _process = server.serve(&first);
    let price = server.probe().await?;
    let other = Project::new(&[FIRST[0], ("$name", "other"), ("design/price.csv", "id,coins\nsword,1")]);

    for command in [&["data", "publish"][..], &["data", "rollback"], &["match", "verify"]] {
        let done = program(&other).args(command).args(["--ops", &server.ops]).output()?;
        let errors = String::from_utf8_lossy(&done.stderr);
        assert!(
            !done.status.success() && errors.contains("this folder has \"other\""),
            "{command:?}: {errors}"
        );
    }
    assert_eq!(server.probe().await?, price);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn data_commands_use_the_projects_ops_address() -> Result {
    let server = Server::new()?;
    let first = priced(10, "");
    let _process = server.serve(&first);
    let next = priced(20, "");
    next.write("linkstead.toml", &format!("node.ops = '{}'", server.ops));

    let done = program(&next).args(["data", "publish"]).output()?;
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    assert_eq!(server.probe().await?, "20");
    Ok(())
}
