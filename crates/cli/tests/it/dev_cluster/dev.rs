//! A game's own program as a whole cluster, and a game that joins another's cluster.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use bazaar::Bank;
use bazaar::messages::Open;
use client::{Client, Options};
use serde_json::Value;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use crate::process::{Process, addr_after, free_addr, linkstead, output};

/// The tests share their machine, and not all bots retry a request that was shed.
pub const DEV: [&str; 4] = ["dev", "--base-port", "0", "--set=provider.overload.threshold=2s"];

pub fn game(name: &str, dir: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(servers::ours::program(name).unwrap());
    command.current_dir(dir).args(args);
    command
}

/// Returns the exit code, standard output and standard error.
fn run(name: &str, dir: &Path, args: &[&str]) -> (i32, String, String) {
    let output = game(name, dir, args).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

fn fields(json: &str) -> Vec<String> {
    serde_json::from_str::<Value>(json).unwrap().as_object().unwrap().keys().cloned().collect()
}

/// The first request is sent without a retry, after a graceful stop and after a kill.
#[tokio::test]
async fn records_persist_and_the_first_request_succeeds() {
    let dir = tempfile::tempdir().unwrap();
    for (fresh, signal) in [(true, "KILL"), (false, "INT"), (false, "TERM")] {
        let mut dev = Process::spawn(game("bazaar", dir.path(), &[&DEV[..], &["--providers", "2"]].concat()));
        let addr = addr_after(&dev.wait_for("the cluster is up"), "connect to ");
        let ann = Client::connect(Options::new(&addr, "ann").without_reconnect()).await.unwrap();
        assert_eq!(ann.request(Bank::OPEN, Open {}).await.unwrap().fresh, fresh);
        assert!(dev.seen.iter().any(|line| line.starts_with("game-2 ")), "{:#?}", dev.seen);
        dev.signal(signal);
        assert_eq!(dev.end().success(), signal != "KILL", "{:#?}", dev.seen);
    }
    assert!(dir.path().join("data/dev/JOURNAL-0").exists());
}

/// Earlier releases kept the records of `dev` directly in `./data`.
#[tokio::test]
async fn records_of_an_earlier_dev_still_open() {
    let dir = tempfile::tempdir().unwrap();
    for (flags, is_fresh) in [(&["--data-dir=data"][..], true), (&[], false)] {
        let mut dev = Process::spawn(game("bazaar", dir.path(), &[&DEV[..], flags].concat()));
        let addr = addr_after(&dev.wait_for("the cluster is up"), "connect to ");
        let ann = Client::connect(Options::new(&addr, "ann").without_reconnect()).await.unwrap();
        assert_eq!(ann.request(Bank::OPEN, Open {}).await.unwrap().fresh, is_fresh);

        dev.signal("TERM");
        assert!(dev.end().success(), "{:#?}", dev.seen);
    }
}

/// The gateway prints its address before the records are open and the provider has started.
#[tokio::test]
async fn early_client_waits_for_the_provider() {
    let dir = tempfile::tempdir().unwrap();
    let mut dev = Process::spawn(game("bazaar", dir.path(), &DEV));
    let addr = addr_after(&dev.wait_for("ready   clients"), "clients ");

    let ann = Client::connect(Options::new(&addr, "ann").without_reconnect()).await.unwrap();
    assert!(ann.request(Bank::OPEN, Open {}).await.unwrap().fresh);
}

#[test]
fn plain_redb_gains_a_journal_only_on_request() {
    let dir = tempfile::tempdir().unwrap();
    for (args, has_journal) in [
        (&["--set", "provider.records.journal=false"][..], false),
        (&[], false),
        (&["--set", "provider.records.journal=true"], true),
    ] {
        let mut dev = Process::spawn(game("bazaar", dir.path(), &[&DEV[..], args].concat()));
        dev.wait_for("the cluster is up");
        assert_eq!(dir.path().join("data/dev/JOURNAL-0").exists(), has_journal, "{args:?}");
        dev.signal("TERM");
        assert!(dev.end().success(), "{:#?}", dev.seen);
    }
}

#[test]
fn bots_print_one_json_summary() {
    let (dir, bots) = (tempfile::tempdir().unwrap(), ["--bots", "5", "--seconds", "1", "--json"]);
    let (code, own, err) = run("hello", dir.path(), &[&DEV[..], &bots].concat());
    assert_eq!((code, err.as_str()), (0, ""), "{own}");
    assert!(serde_json::from_str::<Value>(&own).unwrap()["requests"].as_u64().unwrap() >= 5, "{own}");
    for field in ["bots", "logins", "pushes", "errors", "failed_assertions", "p50_us", "p99_us", "steps"] {
        assert!(fields(&own).iter().any(|name| name == field), "{field}: {own}");
    }
}

#[test]
fn mistakes_exit_with_2_and_change_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let taken: SocketAddr = free_addr().parse().unwrap();
    let _listener = std::net::TcpListener::bind(taken).unwrap();
    let (addr, listen) = (taken.to_string(), format!("linkd.listen={taken}"));
    for (args, cause) in [
        (&["--web", &addr][..], addr.as_str()),
        (&["--set", &listen], addr.as_str()),
        (&["--bots", "1", "--scenario", "Nobody"], "it has Visitor"),
        (&["--set", "provider.worker=1"], "did you mean provider.workers?"),
        (&["--set", "provider.records.backend=memory", "--data-dir", "x"], "stores no files"),
        (&["--providers", "0"], "--providers"),
        (&["--linkds", "0"], "--linkds"),
    ] {
        let (code, _, err) = run("hello", dir.path(), &[&DEV[..], args].concat());
        assert!(code == 2 && err.contains(cause), "{args:?}: {code} {err}");
        assert_eq!(dir.path().read_dir().unwrap().count(), 0, "{args:?}");
    }
}

#[test]
fn second_cluster_on_the_same_records_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut first = Process::spawn(game("bazaar", dir.path(), &DEV));
    first.wait_for("the cluster is up");
    let (code, _, err) = run("bazaar", dir.path(), &DEV);
    assert!(code == 2 && err.contains("in use by another process"), "{code}: {err}");
}

#[test]
fn dev_reads_the_file_in_its_directory() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("linkstead.toml"), "[game]\nno_such_rule = 1\n").unwrap();
    let (code, _, err) = run("bazaar", dir.path(), &DEV);
    assert!(code == 2 && err.contains("linkstead.toml:2: game.no_such_rule: unknown key"), "{code}: {err}");
    // Other roles ignore the section, and a game without settings warns.
    let file = dir.path().join("linkstead.toml");
    let check = ["check-config", "--set", "node.insecure=true", "--config", file.to_str().unwrap()];
    assert_eq!(output(&check).0, 0);
    let (code, _, err) = run("hello", dir.path(), &check);
    assert!(code == 0 && err.contains("this game declares no settings"), "{code}: {err}");
}

/// A gateway of a cluster needs the project's `linkd.auth` and origins, as `serve` does.
#[test]
fn services_read_the_projects_production_profile() {
    let dir = tempfile::tempdir().unwrap();
    let text = "[profile.development.node]\nid = 'of-dev'\n[profile.production.node]\ncluster = 'live'\n";
    std::fs::write(dir.path().join("linkstead.toml"), text).unwrap();

    let printed = linkstead(&["print-config"]).current_dir(dir.path()).output().unwrap().stdout;
    let printed = String::from_utf8(printed).unwrap();
    assert!(printed.contains("cluster = \"live\"") && !printed.contains("of-dev"), "{printed}");
}

#[test]
fn dev_and_simulate_refuse_the_production_profile() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("linkstead.toml"), "[profile.production]\n").unwrap();

    for command in [&DEV[..], &["simulate", "--seed", "1"]] {
        let (code, _, err) = run("bazaar", dir.path(), &[command, &["--profile", "production"]].concat());
        assert!(code == 2 && err.contains("refused the profile \"production\""), "{code}: {err}");
    }
}

#[test]
fn out_writes_what_the_command_prints() {
    let dir = tempfile::tempdir().unwrap();
    let file = "my game/游戏.txt";
    for command in [&["protocols"][..], &["types", "js"]] {
        let printed = run("bazaar", dir.path(), command).1;
        let (code, out, err) = run("bazaar", dir.path(), &[command, &["--out", file]].concat());
        assert_eq!((code, out.as_str()), (0, ""), "{err}");
        assert_eq!(std::fs::read_to_string(dir.path().join(file)).unwrap(), printed);

        let (code, _, err) = run("bazaar", dir.path(), &[command, &["--out", "my game"]].concat());
        assert!(
            code == 1 && err.contains("failed to write my game: it is not a regular file"),
            "{code}: {err}"
        );
    }
}

#[test]
fn game_settings_are_printed_and_read_back() {
    let dir = tempfile::tempdir().unwrap();
    let mut print = game("bazaar", dir.path(), &["print-config"]);
    let printed = print.env("LINKSTEAD_GAME__PARCEL_RETENTION", "90s").output().unwrap().stdout;
    let printed = String::from_utf8(printed).unwrap();
    assert!(printed.contains("[game]\nparcel_retention = \"1m 30s\"\n"), "{printed}");
    std::fs::write(dir.path().join("all.toml"), &printed).unwrap();
    assert_eq!(run("bazaar", dir.path(), &["print-config", "--config", "all.toml"]).1, printed);
}

#[test]
fn game_joins_a_dev_cluster_and_its_bots_play() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Process::spawn(super::tavern(&["--linkds", "1"]));
    let service_manager = addr_after(&cluster.wait_for("service-manager-1"), "ready   ");
    let addr = addr_after(&cluster.wait_for("the cluster is up"), "connect to ");
    let join = format!("--set=node.service_manager={service_manager}");
    let ops = format!("--set=node.ops={}", free_addr());
    let args = ["--set=node.insecure=true", "--set=provider.server_id=9", &join, &ops];
    let mut provider = Process::spawn(game("hello", dir.path(), &args));
    provider.wait_for("hello-9 ready");
    let (code, out, err) =
        run("hello", dir.path(), &["bots", "--addrs", &addr, "--bots", "3", "--seconds", "1"]);
    assert!(code == 0 && out.starts_with("3 bots, 3 logins"), "{code}: {out}{err}");
}

#[test]
fn flags_apply_before_and_after_the_subcommand() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("linkstead.toml"), "[node]\ncluster = \"of-the-file\"\n").unwrap();
    let args =
        ["--set", "game.parcel_retention=7s", "--set", "node.id=a", "print-config", "--set", "node.id=b"];
    let (_, out, err) = run("bazaar", dir.path(), &args);
    assert!(out.contains("parcel_retention = \"7s\"") && out.contains("id = \"b\""), "{out}");
    assert!(out.contains("cluster = \"of-the-file\""), "{out}{err}");
}

#[test]
fn file_backend_needs_no_directory_setting() {
    let dir = tempfile::tempdir().unwrap();
    for (flags, created) in [(&[][..], "data/dev"), (&["--data-dir", "other"], "other")] {
        let args = [&DEV[..], &["--set", "provider.records.backend=sled"], flags].concat();
        Process::spawn(game("bazaar", dir.path(), &args)).wait_for("the cluster is up");
        assert!(dir.path().join(created).is_dir(), "{created}");
    }
}

#[tokio::test]
async fn refused_origin_is_logged() {
    let dir = tempfile::tempdir().unwrap();
    let mut dev = Process::spawn_with_log(game("bazaar", dir.path(), &DEV));
    let addr = addr_after(&dev.wait_for("  ws "), "  ws ");

    let mut request = format!("ws://{addr}/").into_client_request().unwrap();
    request.headers_mut().insert("Origin", "https://game.example".parse().unwrap());
    tokio_tungstenite::client_async(request, net::Tcp::dial(&addr).await.unwrap()).await.unwrap_err();
    dev.wait_for("\"https://game.example\" may not connect");
}

/// `script` provides the terminal, and closes it by its exit.
#[cfg(target_os = "linux")]
#[test]
fn hangup_stops_it_only_after_its_terminal_has_closed() {
    let dir = tempfile::tempdir().unwrap();
    let program = servers::ours::program("bazaar").unwrap();
    let line = format!("echo $$ > pid; exec '{}' {} > log 2>&1", program.display(), DEV.join(" "));
    let mut script = Command::new("script");
    script.current_dir(dir.path()).env("SHELL", "/bin/sh").args(["-qc", &line, "/dev/null"]);
    let mut terminal = Process::spawn(script);

    let read = |name| std::fs::read_to_string(dir.path().join(name)).unwrap_or_default();
    let logged = |words: &str| {
        let find =
            || read("log").lines().find(|line| line.contains(words)).map(str::to_owned).ok_or(read("log"));
        servers::Poll::every_ms(50).blocking_until(words, find)
    };
    let ops = addr_after(&logged("linkstead status"), "--ops ");
    servers::process::signal(read("pid").trim(), "HUP").unwrap();
    assert_eq!(output(&["status", "--ops", &ops]).0, 0);
    assert!(!read("log").contains("stopped"));

    terminal.kill();
    servers::Poll::every_ms(50).blocking_until("a graceful stop", || read("log").ends_with("\nstopped\n"));
}
