//! The program, as a team without cargo runs it.

use std::process::Command;

use linkstead::client::{Client, Credential, MemoryStorage, Options};
use linkstead::testing::Result;
use linkstead_kit::KitError;
use servers::process::Process;

use crate::services::identity_provider;
use crate::{Folder, coins, submit, template, top};

pub fn program(folder: &Folder, arguments: &str) -> Command {
    let mut command = Command::new(servers::ours::program("linkstead").unwrap());
    command.args(arguments.split(' ')).current_dir(folder.path("")).env_remove("CARGO_MANIFEST_DIR");
    command
}

/// Returns the exit code and all output.
pub fn run(command: &mut Command) -> (i32, String) {
    let done = command.output().unwrap();
    (done.status.code().unwrap(), String::from_utf8([done.stdout, done.stderr].concat()).unwrap())
}

pub fn gateway(server: &mut Process) -> String {
    server.wait_for("clients connect").rsplit(' ').next().unwrap().to_owned()
}

#[test]
fn only_a_start_needs_the_secrets() {
    let folder = Folder::new();
    folder
        .write(&format!("{}\n[logins.steam]\napp_id = 1\nidentity = 'a'\nkey.env = 'STEAM_KEY'", template()));
    let (code, output) = run(&mut program(&folder, "data check"));
    assert!(code == 0 && !output.contains("warning"), "{output}");

    let (code, output) = run(&mut program(&folder, "check-config --serve"));
    assert!(code == 2 && output.contains("STEAM_KEY is not set"), "{output}");
    let (code, output) = run(program(&folder, "check-config --serve").env("STEAM_KEY", "s3cret"));
    assert_eq!(code, 0, "{output}");
}

#[test]
fn check_refuses_the_settings_of_an_unknown_match_type() {
    let folder = Folder::new();
    folder.write(&template());
    let arguments = "check-config --serve --set provider.matches.types.duel.commit=every_n";
    let (code, output) = run(&mut program(&folder, arguments));
    assert!(code == 2 && output.contains("no such match type; it has [Relay]"), "{output}");
}

#[test]
fn only_version_and_schema_need_no_file() {
    let folder = Folder::new();
    let elsewhere = |arguments| run(program(&folder, arguments).env("LINKSTEAD_GAME_FILE", "other.toml"));
    assert_eq!(elsewhere("version").0, 0);
    assert_eq!(elsewhere("schema"), (0, linkstead_server::schema()));

    let (code, output) = elsewhere("types js");
    assert!(code == 2 && output.starts_with("other.toml: this file does not exist"), "{output}");
}

#[test]
fn game_command_outside_a_project_is_refused() {
    let folder = Folder::new();
    std::fs::remove_file(folder.path("game.toml")).unwrap();

    for arguments in ["dev", "serve", "run", "data check", "match verify", "check-config --serve", "test-kit"]
    {
        let (code, output) = run(&mut program(&folder, arguments));
        assert!(code == 2 && output.contains("start in the game's folder"), "{arguments}: {output}");
    }
}

/// The `game.toml` of a Rust project is only a part of its game.
#[test]
fn rust_project_is_left_to_its_own_program() {
    let folder = Folder::new();
    std::fs::write(folder.path("Cargo.toml"), "[dependencies]\nlinkstead = '0.2'").unwrap();

    let (code, output) = run(&mut program(&folder, "data check"));
    assert!(code == 2 && output.contains("use `cargo run -- data`"), "{output}");
    let (code, output) = run(program(&folder, "data check").env("LINKSTEAD_GAME_FILE", "game.toml"));
    assert_eq!(code, 0, "{output}");
}

#[test]
fn role_selects_a_node_instead_of_the_game() {
    let folder = Folder::new();
    let (code, game) = run(&mut program(&folder, "print-config"));
    assert!(code == 0 && game.contains("[game.kit") && !game.contains("[linkd]"), "{game}");

    let (code, gateway) = run(&mut program(&folder, "print-config --role linkd"));
    assert!(code == 0 && gateway.contains("[linkd]") && !gateway.contains("[game.kit"), "{gateway}");
}

#[test]
fn misspelt_counter_fails_the_check() {
    let folder = Folder::new();
    folder.write(&template().replace("counters.games", "counters.game"));
    let (code, output) = run(&mut program(&folder, "data check"));
    assert!(code == 1 && output.contains("no counter \"games\""), "{output}");
}

/// The second mistake shows only when the records are open, after the previous version has stopped.
#[tokio::test]
async fn watch_keeps_the_last_good_file() -> Result {
    let folder = Folder::new();
    let mut watcher = Process::spawn_with_log(program(&folder, "dev --watch --base-port 0 --controls 0"));
    let addr = &gateway(&mut watcher);
    watcher.wait_for("waiting for a save");
    submit(
        &Client::connect(Options::guest(addr).storage(MemoryStorage::default()).without_reconnect()).await?,
        "best",
        42,
    )
    .await?;

    let good = template().replace("coins = 100", "coins = 7");
    folder.write(&good);
    watcher.wait_for("the new version is running");

    let stranding = good.replace("highest_first", "lowest_first");
    for (text, cause) in [("name = ", "game.toml:1"), (stranding.as_str(), "boards.best")] {
        folder.write(text);
        watcher.wait_for(cause);
        watcher.wait_for("the previous version is running");

        let player =
            Client::connect(Options::guest(addr).storage(MemoryStorage::default()).without_reconnect())
                .await?;
        assert_eq!(coins(&player).await?, 7);
        assert_eq!(top(&player, "best").await?, [42]);
    }

    watcher.signal("TERM");
    assert!(watcher.end().success());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn login_with_identities_keeps_its_kind_of_id() -> Result {
    let folder = Folder::new();
    let login =
        format!("[logins.wechat]\napp_id = 'wx1'\nsecret.env = 'KEY'\nurl = '{}'", identity_provider());
    let dev = || {
        let mut command = program(&folder, "dev --base-port 0 --controls 0");
        command.env("KEY", "s3cret");
        Process::spawn_with_log(command)
    };

    folder.write(&format!("name = 'game'\n{login}"));
    let mut first = dev();
    Client::connect(
        Options::credential(&gateway(&mut first), Credential::new("wechat").with_secret("code"))
            .without_reconnect(),
    )
    .await?;
    first.signal("TERM");
    first.end();

    folder.write(&format!("name = 'game'\n{login}\nunion_id = true"));
    let mut refused = dev();
    refused.wait_for(r#"logins.wechat has changed from "OpenIDs of wx1" to "UnionIDs""#);
    assert!(!refused.end().success());

    folder.write(&format!("name = 'game'\nabandon = ['logins.wechat']\n{login}\nunion_id = true"));
    gateway(&mut dev());
    Ok(())
}

/// To the gateway, the clients of a proxy on its machine are on loopback, as these are.
#[tokio::test(flavor = "multi_thread")]
async fn signups_from_loopback_are_limited() -> Result {
    let folder = Folder::new();
    folder.write("name = 'game'\nparts = ['accounts']");
    let addr = linkstead::crates::net::port::reserve()?.to_string();
    let mut command = program(&folder, &format!("serve --set=linkd.listen={addr} --set=linkd.ws_listen=off"));
    command.args(["--set=node.ops=127.0.0.1:0", "--set=control.http.listen=127.0.0.1:0"]);
    command.args(["--set=game.kit.rates.signups_per_hour=1", "--set=provider.overload.threshold=2s"]);
    let mut server = Process::spawn_with_log(command);
    server.wait_for("game-1 ready");

    Client::connect(Options::guest(&addr).storage(MemoryStorage::default()).without_reconnect()).await?;
    let second =
        Client::connect(Options::guest(&addr).storage(MemoryStorage::default()).without_reconnect()).await;
    assert!(second.is_err_and(|error| error.is(KitError::RateLimited)));
    Ok(())
}
