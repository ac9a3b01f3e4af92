//! A game's database settings on the command line: passwords are masked, and mistakes exit with 2.

use std::io::Write;
use std::process::Command;

use servers::process::{Capture, Launcher};
use servers::{Kind, Server};

use super::world::game;
use crate::process::{Process, free_addr, linkstead};

/// Runs a subcommand of the bazaar, and returns its exit code and all its output.
fn bazaar(subcommand: &str, sets: &[&str]) -> (i32, String) {
    let mut command = Command::new(game("bazaar"));
    command.args([subcommand, "--profile", "dev", "--set", "node.insecure=true"]);
    for set in ["backend=postgres", "global_cache=service_manager"].iter().chain(sets) {
        command.args(["--set", &format!("provider.records.{set}")]);
    }
    let output = command.output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn database_password_is_never_printed() {
    let cases = [
        ("url=postgres://game:a/b@c#d?e%plum@db/game", 0),
        ("url=POSTGRESQL://game@db/game?password=plum&sslmode=require", 0),
        ("url=postgres://game:plum@db/game?sslpassword=plum", 2),
        ("url=postgres://game:plum@db:port/game", 2),
        ("url=host=db password=plum", 2),
        ("uri=postgres://game:plum@db/game", 2),
        ("backend=postgres://game:plum@db/game", 2),
    ];
    for (set, wanted) in cases {
        for subcommand in ["print-config", "check-config"] {
            let (code, text) = bazaar(subcommand, &[set]);
            assert!(code == wanted && !text.contains("plum"), "{subcommand} {set}: {code}: {text}");
        }
    }
}

#[test]
fn check_config_reads_the_database_files() {
    for (set, words) in [
        ("password_file=not-there", "password_file: not-there"),
        ("ca_file=not-there", "ca_file: not-there"),
        ("url=postgres://game@db/game?sslrootcert=not-there", "sslrootcert not-there"),
    ] {
        let (code, text) = bazaar("check-config", &["url=postgres://game@db/game", set]);
        assert!(code == 2 && text.contains(words), "{set}: {code}: {text}");
    }
}

#[test]
fn framework_table_cannot_be_deferred() {
    for (table, wanted) in [("_once", 0), ("_timers", 2)] {
        let (code, text) =
            bazaar("check-config", &["url=postgres://game@db/game", &format!("write_back=[{table:?}]")]);
        assert_eq!(code, wanted, "{text}");
    }
}

#[test]
fn permanent_database_mistake_exits_with_2() {
    let (server, address) = (Server::start(Kind::Postgres).unwrap(), free_addr());
    let common = ["--profile", "dev", "--set", "node.insecure=true", "--set", "node.ops=127.0.0.1:0"];
    let listen = format!("service_manager.listen={address}");
    let mut manager =
        Process::spawn_with_log(linkstead(&[&["service-manager", "--set", &listen], &common[..]].concat()));
    manager.wait_for("service-manager ready");
    let cases = [("missing", "does not exist"), ("postgres?sslmode=require", "does not offer TLS")];
    for (number, (path, words)) in (1..).zip(cases) {
        let url = server.url(path).replace('@', ":plum@");
        let mut command = Command::new(game("bazaar"));
        command.args(common).args(["--set", &format!("node.service_manager=[{address:?}]")]);
        for set in [
            "records.backend=postgres",
            "records.global_cache=service_manager",
            &format!("server_id={number}"),
        ] {
            command.args(["--set", &format!("provider.{set}")]);
        }
        command.env("LINKSTEAD_PROVIDER__RECORDS__URL", url);
        let mut provider = Process::spawn_with_log(command);
        provider.wait_for(words);
        assert_eq!(provider.end().code(), Some(2));
        assert!(!provider.seen.concat().contains("plum"), "{:#?}", provider.seen);
    }
}

/// Runs a command whose standard input is a pipe with this text, and returns its exit code and all its output.
fn piped(mut command: Command, text: &str) -> (Option<i32>, String) {
    let mut process = Launcher::new(Capture::Both).with_input().start(&mut command).unwrap();
    process.input.take().unwrap().write_all(text.as_bytes()).unwrap();
    (process.end().code(), process.seen.join("\n"))
}

/// The checks of `[provider]` and of `[control]`, and the connection, all need the password.
#[test]
fn piped_password_opens_the_database() {
    let mut server = Server::start(Kind::Postgres).unwrap();
    server.add_user("postgres", "player", "plum").unwrap();
    let url = server.url("postgres").replace("linkstead@", "player@");
    let mut check =
        linkstead(&["check-config", "--role=provider", "--production", "--set=node.insecure=true"]);
    for set in [
        "backend=postgres",
        "global_cache=service_manager",
        "password_file=/dev/stdin",
        &format!("url={url}"),
    ] {
        check.arg(format!("--set=provider.records.{set}"));
    }
    check.args([
        "--set=control.registry.store=db",
        "--allow=node",
        "--allow=sysctl",
        "--allow=database.settings",
        "--allow=database.standby",
    ]);

    let (code, text) = piped(check, "plum\n");
    assert_eq!(code, Some(0), "{text}");
}

#[test]
fn piped_configuration_is_read_once() {
    let mut command = Command::new(game("cards"));
    command.args(["check-config", "--serve", "--config=/dev/stdin"]);
    let (code, text) = piped(command, "[provider.records]\nbackend = \"sled\"\n");
    assert_eq!(code, Some(0), "{text}");
}
