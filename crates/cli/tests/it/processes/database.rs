//! A game's database settings on the command line: passwords are masked, and mistakes exit with 2.

use std::process::Command;

use servers::{Kind, Server};

use super::world::game;
use crate::process::{Process, free_addr, linkstead};

/// Runs a subcommand of the bazaar, and returns its exit code and all its output.
fn bazaar(subcommand: &str, sets: &[&str]) -> (i32, String) {
    let mut command = Command::new(game("bazaar"));
    command.args([subcommand, "--profile", "dev", "--set", "node.insecure=true"]);
    for set in ["backend=postgres", "arbiter=directory"].iter().chain(sets) {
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
        command.args(common).args(["--set", &format!("node.directory=[{address:?}]")]);
        for set in ["records.backend=postgres", "records.arbiter=directory", &format!("server_id={number}")] {
            command.args(["--set", &format!("provider.{set}")]);
        }
        command.env("LINKSTEAD_PROVIDER__RECORDS__URL", url);
        let mut provider = Process::spawn_with_log(command);
        provider.wait_for(words);
        assert_eq!(provider.end().code(), Some(2));
        assert!(!provider.seen.concat().contains("plum"), "{:#?}", provider.seen);
    }
}
