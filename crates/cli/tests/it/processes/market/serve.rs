//! The bazaar under `serve`: kills, takeovers, the move to a cluster and back, and the operators' commands.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bazaar::Bank;
use bazaar::audit::audit;
use bazaar::messages::Open;
use client::{Client, Options};
use servers::cluster::get;
use servers::proxy::Way;
use servers::{Kind, Poll, Proxy, Server};
use tables::backend::{Database, DatabaseSettings};
use tempfile::TempDir;

use super::{Market, Progress, check_balances, start_pairs};
use crate::process::{PATIENCE, Process, free_addr, output};
use crate::processes::deployment::{Deployment, is_temporary, open_with_retry};
use crate::processes::world::game;
use crate::tickets::{signer, ticket_for};

const READY: &str = "bazaar-1 ready";
const STANDBY: &str = "waiting to take over";

/// A gateway with open logins ignores it.
pub fn ticket(account: &str) -> String {
    static ISSUED: AtomicU64 = AtomicU64::new(0);
    ticket_for("linkstead", ISSUED.fetch_add(1, Ordering::Relaxed), account)
}

/// A working directory and the settings of its storage.
struct Site {
    dir: TempDir,
    settings: Vec<String>,
}

impl Site {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("ticket-1.pub"), signer().public().to_string()).unwrap();
        let settings = [
            "linkd.auth=ticket",
            "linkd.ticket.keys=[\"ticket-1.pub\"]",
            "linkd.ws_listen=off",
            "control.http.listen=127.0.0.1:0",
            "node.ops=127.0.0.1:0",
        ];
        Self { dir, settings: settings.map(str::to_owned).into() }
    }

    fn on(url: &str) -> Self {
        let mut site = Self::new();
        site.settings.extend([
            format!("provider.records.backend={}", url.split(':').next().unwrap()),
            format!("provider.records.url={url}"),
            "provider.records.write_back=[\"account\"]".to_owned(),
        ]);
        site
    }

    fn command(&self, words: &[&str], settings: &[&str]) -> Command {
        let mut command = Command::new(game("bazaar"));
        command.current_dir(&self.dir).args(words);
        for setting in self.settings.iter().map(String::as_str).chain(settings.iter().copied()) {
            command.args(["--set", setting]);
        }
        command
    }

    fn serve(&self, players: &str, settings: &[&str], until: &str) -> Process {
        let mut command = self.command(&["serve"], settings);
        command.arg(format!("--set=linkd.listen={players}"));
        let mut process = Process::spawn_with_log(command);
        process.wait_for(until);
        process
    }
}

fn stop(mut process: Process) {
    process.signal("TERM");
    assert!(process.end().success(), "{:#?}", process.seen);
}

async fn log_in(players: &str, ticket: &str) -> Result<Client, client::Error> {
    Client::connect(
        Options { reconnect: None, ..Options::new(players, "ada").without_reconnect() }
            .token(ticket.to_owned()),
    )
    .await
}

/// The players compare each reply and their final balances with the replies from before each fault.
async fn commits_survive_takeovers(kind: Kind) {
    let server = Server::start(kind).unwrap();
    let site = Site::on(&server.create("bazaar").unwrap());
    let addrs = [free_addr(), free_addr()];
    let mut first = site.serve(&addrs[0], &[], READY);
    let progress = Arc::new(Progress::default());
    let playing = start_pairs(&addrs.join(","), &progress, is_temporary).await;

    for kill in 0..3 {
        progress.wait_for_more(20 + 7 * kill).await;
        first.kill();
        first = site.serve(&addrs[0], &[], READY);
    }

    let mut second = site.serve(&addrs[1], &[], STANDBY);
    progress.wait_for_more(20).await;
    first.signal("STOP");
    second.wait_for(READY);
    first.signal("CONT");
    first.wait_for("lost the claim on the database");
    assert_eq!(first.end().code(), Some(1));

    let mut third = site.serve(&addrs[1], &[], STANDBY);
    progress.wait_for_more(20).await;
    stop(second);
    third.wait_for(READY);
    progress.wait_for_more(20).await;
    check_balances(&progress, playing).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commits_survive_takeovers_on_postgres() {
    commits_survive_takeovers(Kind::Postgres).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commits_survive_takeovers_on_mariadb() {
    commits_survive_takeovers(Kind::Mariadb).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn game_moves_to_a_cluster_and_back() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    let site = Site::on(&url);
    let players = free_addr();
    let game_environment = &[("LINKSTEAD_PROVIDER__RECORDS__WRITE_BACK", r#"["account"]"#)];
    let cluster = Deployment { game_environment, ..Deployment::new() };
    let single = site.serve(&players, &[], READY);
    let progress = Arc::new(Progress::default());
    let playing = start_pairs(&format!("{players},{}", cluster.players), &progress, is_temporary).await;

    let early = Deployment::new();
    let _service_manager = early.service_manager();
    assert_eq!(early.provider(1, &url).process.end().code(), Some(2));
    progress.wait_for_more(20).await;
    stop(single);

    assert_eq!(output(&["store", "adopt", &url]).0, 0);
    let market = Market::on(url.clone(), cluster);
    let mut refused = site.serve(&players, &[], "a cluster or another program uses it");
    assert_eq!(refused.end().code(), Some(2));
    progress.wait_for_more(20).await;
    // This kills all its processes, and leaves their commit logs.
    drop(market);

    let mut unadopted = site.serve(&players, &[], "linkstead store adopt");
    assert_eq!(unadopted.end().code(), Some(2));
    assert_eq!(output(&["store", "adopt", &url]).0, 0);
    let _single = site.serve(&players, &[], READY);
    progress.wait_for_more(20).await;
    check_balances(&progress, playing).await;
}

/// The dump has the claimed format, and a claim that its holder has not released.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_adopts_a_dump_of_a_running_serve() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    let copy = server.create("restored").unwrap();
    let site = Site::on(&url);
    let single = site.serve(&free_addr(), &[], READY);

    let run = |program: &str, arguments: &[&str]| {
        let mut command = Command::new(servers::program::find(program).unwrap());
        assert!(command.current_dir(&site.dir).args(arguments).status().unwrap().success(), "{program}");
    };
    run("pg_dump", &["--no-owner", "--file=dump.sql", &url]);
    run("psql", &["-Xq", "--set=ON_ERROR_STOP=1", "--file=dump.sql", &copy]);

    let (code, _, refusal) = output(&["store", "adopt", &copy]);
    assert_eq!(code, 0, "{refusal}");
    let game_environment = &[("LINKSTEAD_PROVIDER__RECORDS__WRITE_BACK", r#"["account"]"#)];
    let cluster = Deployment { game_environment, ..Deployment::new() };
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let _provider = cluster.provider(1, &copy).ready();

    let (code, _, refusal) = output(&["store", "adopt", &url]);
    assert!(code == 2 && refusal.contains("is running on this database"), "{refusal}");
    stop(single);
}

/// The other one must not wait as a standby either, since it would take the claim at the owner's next restart.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_serve_gets_a_database_only_by_adoption() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    let site = Site::on(&url);
    let other = ["node.cluster=staging"];
    let assert_refused = || {
        let mut refused = site.serve(&free_addr(), &other, "this database belongs to");
        assert_eq!(refused.end().code(), Some(2));
    };

    let owner = site.serve(&free_addr(), &[], READY);
    assert_refused();
    stop(owner);
    assert_refused();

    let check_finds_owner = |settings: &[&str]| {
        let checked = site.command(&["check-config", "--serve", "--production"], settings).output().unwrap();
        String::from_utf8(checked.stderr).unwrap().contains("database.owner")
    };
    assert!(check_finds_owner(&other) && !check_finds_owner(&[]));

    assert_eq!(output(&["store", "adopt", &url]).0, 0);
    stop(site.serve(&free_addr(), &other, READY));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn standby_on_files_keeps_commits_and_tickets() {
    let site = Site::new();
    let players = free_addr();
    let probes = free_addr();
    let mut first = site.serve(&players, &[], READY);
    let mut standby = site.serve(&players, &[&format!("node.probes={probes}")], STANDBY);
    assert!(get(&probes, "/readyz").await.unwrap().0.contains("503"));

    let used = ticket("ada");
    log_in(&players, &used).await.unwrap();
    let progress = Arc::new(Progress::default());
    let playing = start_pairs(&players, &progress, is_temporary).await;
    progress.wait_for_more(20).await;

    first.kill();
    standby.wait_for(READY);
    assert!(get(&probes, "/readyz").await.unwrap().0.contains("200"));
    assert!(log_in(&players, &used).await.is_err_and(|error| error.to_string().contains("TICKET_REPLAYED")));
    progress.wait_for_more(20).await;
    check_balances(&progress, playing).await;
}

#[test]
fn standby_waits_for_the_ports_of_a_frozen_holder() {
    let server = Server::start(Kind::Postgres).unwrap();
    let site = Site::on(&server.create("bazaar").unwrap());
    let players = free_addr();
    let holder = site.serve(&players, &[], READY);
    let mut standby = site.serve(&players, &[], STANDBY);

    holder.signal("STOP");
    standby.wait_for("waiting for the previous process to exit");
    holder.signal("CONT");
    standby.wait_for(READY);
}

/// A file size limit has the effect of a full disk, on this process alone.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_store_is_left_to_the_standby() {
    let site = Site::new();
    let players = free_addr();
    let mut first = site.serve(&players, &[], READY);
    let mut standby = site.serve(&players, &[], STANDBY);
    let progress = Arc::new(Progress::default());
    let playing = start_pairs(&players, &progress, is_temporary).await;
    progress.wait_for_more(20).await;

    let pid = first.id().to_string();
    assert!(Command::new("prlimit").args(["--fsize=0", "--pid", &pid]).status().unwrap().success());
    first.wait_for("failed to write the records");
    assert_eq!(first.end().code(), Some(1));

    standby.wait_for(READY);
    progress.wait_for_more(20).await;
    check_balances(&progress, playing).await;
}

#[test]
fn standby_creates_no_store_in_place_of_a_moved_one() {
    let site = Site::new();
    let _holder = site.serve(&free_addr(), &[], READY);
    let mut standby = site.serve(&free_addr(), &[], STANDBY);

    let data = site.dir.path().join("data");
    std::fs::rename(&data, site.dir.path().join("moved")).unwrap();
    standby.wait_for("was moved or removed");
    assert_eq!(standby.end().code(), Some(2));
    assert!(!data.exists());
}

#[test]
fn standby_refuses_a_backup_and_obeys_a_stop() {
    let site = Site::new();
    let ops = free_addr();
    let _holder = site.serve(&free_addr(), &[], READY);
    let mut standby = site.serve(&free_addr(), &[&format!("node.ops={ops}")], STANDBY);

    let backup = site.dir.path().join("game.backup");
    let (_, _, err) = output(&["store", "backup", backup.to_str().unwrap(), "--ops", &ops]);
    assert!(err.contains("is a standby"), "{err}");

    let (code, out, err) = output(&["stop", "--all", "--ops", &ops]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(standby.end().success(), "{:#?}", standby.seen);
}

#[test]
fn check_warns_of_missing_tables() {
    let empty = tempfile::tempdir().unwrap();
    let mut check = Command::new(game("cards"));
    check.current_dir(&empty).args(["check-config", "--serve", "--set", "game.data.path=tables"]);
    let text = String::from_utf8(check.output().unwrap().stderr).unwrap();
    assert!(text.contains("game.data.path: tables does not exist"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_ops_port_serves_the_operators_commands() {
    let site = Site::new();
    let players = free_addr();
    let ops = free_addr();
    let mut process = site.serve(&players, &[&format!("node.ops={ops}")], READY);
    let client = log_in(&players, &ticket("ada")).await.unwrap();
    assert!(client.request(Bank::OPEN, Open {}).await.unwrap().fresh);

    let sockets = String::from_utf8(Command::new("ss").arg("-Hltnp").output().unwrap().stdout).unwrap();
    let own = sockets.matches(&format!("pid={},", process.id())).count();
    assert_eq!(own, 3, "only clients, the console and operators have a port: {sockets}");

    let backup = site.dir.path().join("game.backup");
    for (words, printed) in [
        (&["status"][..], "authed"),
        (&["lookup", "ada"], "at serve-linkd"),
        (&["kick", "ada"], "1 sessions ended"),
        (&["store", "backup", backup.to_str().unwrap()], "backed up"),
        (&["stop", "--all"], "bazaar-1 has stopped"),
    ] {
        let (code, out, err) = output(&[words, &["--ops", &ops]].concat());
        assert!(code == 0 && out.contains(printed), "{words:?}: {out}{err}");
    }
    assert!(process.end().success(), "{:#?}", process.seen);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn v3_fixture_opens_and_returns_to_format_1() {
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/compat/v3/claimed-postgres.sql.tar.gz");
    let dump = Command::new("tar").args(["-xzOf", archive]).output().unwrap().stdout;
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    server.sql("bazaar", &String::from_utf8(dump).unwrap()).unwrap();
    let format = || server.sql("bazaar", "select format from linkstead_storage").unwrap();
    assert_eq!(format().trim(), "3");
    let used_tickets =
        || server.sql("bazaar", "select count(*) from linkstead_record where key like 'cticket/%'");

    let site = Site::on(&url);
    let players = free_addr();
    let mut process = site.serve(&players, &[], STANDBY);
    process.wait_for(READY);
    // A load waits until the fixture's commit log is applied.
    assert!(open_with_retry(&log_in(&players, &ticket("ada")).await.unwrap()).await);
    stop(process);

    assert_eq!(format().trim(), "1");
    assert_eq!(used_tickets().unwrap().trim(), "3");
    let books = audit(&Database::open(&DatabaseSettings::new(&url)).await.unwrap()).await.unwrap();
    assert!(books.accounts == 3 && books.wrong.is_empty(), "{books:?}");
}

/// The process cannot distinguish an outage from a partition in which a standby has taken over.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gateway_is_closed_without_the_database() {
    let server = Server::start(Kind::Postgres).unwrap();
    server.create("bazaar").unwrap();
    let proxy = Proxy::start(server.port).unwrap();
    let site = Site::on(&server.url_at(proxy.port, "bazaar"));
    let players = free_addr();
    let _process = site.serve(&players, &[], READY);
    let client = log_in(&players, &ticket("ada")).await.unwrap();
    assert!(open_with_retry(&client).await);

    let events = client.events();
    proxy.set(Way::Partitioned);
    let closed = async { while !matches!(events.next().await, None | Some(client::Event::Closed(_))) {} };
    tokio::time::timeout(PATIENCE, closed).await.expect("the client is disconnected");

    proxy.set(Way::Open);
    let again = Poll::every_ms(100).until("a login", async || log_in(&players, &ticket("ada")).await).await;
    assert!(!open_with_retry(&again).await);
}

#[test]
fn printed_configuration_has_all_parts() {
    let site = Site::on("postgres://game:s3cret@localhost/game");
    let text =
        String::from_utf8(site.command(&["print-config", "--serve"], &[]).output().unwrap().stdout).unwrap();
    for line in ["[linkd.login_queue]", "[control.http]", "save = \"20s\"", "game:***@"] {
        assert!(text.contains(line), "{line}: {text}");
    }
}

/// The rest of a supervisor's time is for closing the console (2 s) and releasing the claim (3 s).
#[test]
fn stop_budgets_fit_the_guide_and_the_supervisors() {
    let printed = Site::new().command(&["print-config", "--serve"], &[]).output().unwrap().stdout;
    let printed = String::from_utf8(printed).unwrap();
    let read =
        |path| std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let number_after = |text: &str, key: &str| -> u64 {
        let rest = text.split_once(key).unwrap().1;
        rest[..rest.find(|letter: char| !letter.is_ascii_digit()).unwrap()].parse().unwrap()
    };

    let promised = number_after(&read("docs/guides/serve.md"), "the running ones finish, for up to ");
    assert_eq!(number_after(&printed, "\ndrain = \""), promised);

    let needed = number_after(&printed, "\ngrace = \"") + 5;
    assert!(number_after(&read("deploy/systemd/linkstead-serve.service"), "TimeoutStopSec=") > needed);
    assert!(number_after(&read("deploy/compose.serve.yaml"), "stop_grace_period: ") > needed);
}

#[test]
fn unsafe_settings_are_refused_by_key() {
    let site = Site::new();
    let refusal = |words: &[&str], setting| {
        let output = site.command(words, &[setting]).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{setting}");
        String::from_utf8(output.stderr).unwrap()
    };

    for (setting, cause) in [
        ("linkd.auth=open", "no open login"),
        ("node.id=serve-linkd", "has this ID"),
        ("control.data_dir=data", "records' directory"),
        ("linkd.auth=module", "no authenticator"),
        ("linkd.listen=0.0.0.0:7710", "linkd.tls"),
        ("provider.records.backend=memory", "lose all records"),
        ("provider.records.url=postgres://db/game", "needs provider.records.backend"),
        ("control.http.listen=127.0.0.1:7710", "also uses port 7710"),
    ] {
        let text = refusal(&["check-config", "--serve"], setting);
        assert!(text.contains(cause), "{setting}: {text}");
    }

    let findings = refusal(&["check-config", "--serve", "--production"], "linkd.frames_per_second=0");
    assert!(
        findings.contains("linkd.frames_per_second") && !findings.contains("node.insecure"),
        "{findings}"
    );
}
