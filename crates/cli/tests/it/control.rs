//! `control` and `audit` as processes, and the console of `dev`.

use std::io::{Read, Write};
use std::path::Path;

use serde_json::{Value, json};

use crate::process::{Process, addr_after, example_dev, linkstead, output};

const PASSWORD: &str = "correct horse battery";

/// A logged-in operator's headers.
struct Session(String);

/// Returns the head and the body of the response.
fn request(addr: &str, line: &str, headers: &str, body: &Value) -> (String, Value) {
    let (mut stream, body) = (std::net::TcpStream::connect(addr).unwrap(), body.to_string());
    let length = body.len();
    let head =
        format!("{line} HTTP/1.0\r\n{headers}content-type: application/json\r\ncontent-length: {length}");
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    assert!(head.contains(" 200 "), "{line}: {response}");
    (head.to_owned(), body.parse().unwrap_or_default())
}

impl Session {
    /// Uses the set-up link in a line of output.
    fn set_up(addr: &str, line: &str) -> Self {
        let setup = json!({ "token": addr_after(line, "#setup="), "name": "ann", "password": PASSWORD });
        let (head, session) = request(addr, "POST /api/v1/setup", "", &setup);
        let cookie = addr_after(&head, "set-cookie: ");
        Self(format!("cookie: {cookie}\r\nx-csrf-token: {}\r\n", session["csrf"].as_str().unwrap()))
    }

    fn send(&self, addr: &str, method: &str, path: &str) -> Value {
        request(addr, &format!("{method} /api/v1{path}"), &self.0, &json!({})).1
    }
}

/// Writes the configuration of a single instance, and returns its path.
fn config(dir: &Path) -> String {
    let (path, any) = (dir.join("control.toml"), "\"127.0.0.1:0\"");
    let text = format!(
        "[node]\ninsecure = true\nservice_manager = []\nprofile = \"dev\"\nops = {any}\n\
         [control]\nagents = {any}\ndata_dir = {:?}\nhttp.listen = {any}\n",
        dir.join("data")
    );
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

/// Returns the process and its HTTP address.
fn start(config: &str, flags: &[&str]) -> (Process, String) {
    let mut process = Process::spawn_with_log(linkstead(&[&["control", "--config", config], flags].concat()));
    let addr = addr_after(&process.wait_for("control ready"), "http://");
    (process, addr)
}

fn link(process: &mut Process) -> Option<String> {
    process.output().iter().find(|line| line.contains("#setup=")).cloned()
}

/// Holds: H-50.
#[test]
fn single_instance_persists_and_can_be_recovered() {
    let dir = tempfile::tempdir().unwrap();
    let config = config(dir.path());
    let (mut first, addr) = start(&config, &[]);
    let session = Session::set_up(&addr, &link(&mut first).unwrap());
    let id = session.send(&addr, "GET", "/session")["instance"].take();
    first.signal("KILL");
    first.end();
    assert!(first.seen.iter().any(|line| line.contains("one instance only")), "{:#?}", first.seen);

    let (mut second, addr) = start(&config, &[]);
    assert_eq!(link(&mut second), None);
    assert_ne!(session.send(&addr, "GET", "/session")["instance"], id);
    let (code, _, err) = output(&["control", "--config", &config]);
    assert!(code == 2 && err.contains("in use"), "{code}: {err}");
    second.signal("TERM");
    assert!(second.end().success(), "{:#?}", second.seen);

    let (mut third, addr) = start(&config, &["--recover"]);
    Session::set_up(&addr, &link(&mut third).unwrap()).send(&addr, "GET", "/operators");
}

#[test]
fn operators_are_restored_from_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let [file, live, restored] =
        ["backup", "live", "restored"].map(|name| format!("{}/{name}", dir.path().display()));
    let start_dev = |data: &str| {
        let mut dev = Process::spawn(example_dev("bazaar", &["--controls", "1", "--data-dir", data]));
        dev.wait_for("console:");
        let line = |node: &str| {
            dev.seen.iter().find(|line| line.starts_with(node) && line.contains("ops ")).unwrap()
        };
        let ops = ["service-manager", "control"].map(|node| addr_after(line(node), "ops "));
        (addr_after(line("control"), "http "), ops, dev)
    };
    let (http, [ops, control], mut original) = start_dev(&live);
    let session = Session::set_up(&http, &original.wait_for("#setup="));
    let (code, _, err) = output(&["store", "backup", &file, "--ops", &ops]);
    assert!(code == 2 && err.contains("--control") && err.contains("--no-control"), "{code}: {err}");
    let (code, out, err) = output(&["store", "backup", &file, "--ops", &ops, "--control", &control]);
    assert!(code == 0 && out.contains("control plane"), "{code}: {out}{err}");
    original.kill();

    assert_eq!(output(&["store", "restore", &file, &restored]).0, 0);
    let (http, _, _copy) = start_dev(&restored);
    assert!(session.send(&http, "GET", "/operators").to_string().contains("ann"));
}

#[test]
fn audit_verifies_the_store_and_its_export() {
    let dir = tempfile::tempdir().unwrap();
    let config = config(dir.path());
    let audit = |args: &[&str]| output(&[&["audit"], args, &["--config", &config]].concat());
    assert_eq!((audit(&["verify"]).0, dir.path().join("data").exists()), (2, false));
    let (mut process, addr) = start(&config, &[]);
    Session::set_up(&addr, &link(&mut process).unwrap()).send(&addr, "POST", "/logout");
    assert!(audit(&["verify"]).2.contains("/api/v1/audit/verify"));
    process.signal("TERM");
    process.end();

    let (code, out, err) = audit(&["verify"]);
    assert!(code == 0 && out.starts_with("the audit log is intact: 3 entries"), "{code}: {out}{err}");
    assert_eq!(audit(&["export", "--format", "csv", "--actor", "ann", "--since", "1h"]).1.lines().count(), 4);
    assert_eq!(audit(&["export", "--actor", "bob"]).1, "[\n]\n");
    let (export, file) = (audit(&["export"]).1, dir.path().join("audit.json"));
    let verify = |text: String| {
        std::fs::write(&file, text).unwrap();
        output(&["audit", "verify", "--file", file.to_str().unwrap(), "--head", &addr_after(&out, "head ")])
    };
    let (code, _, err) = verify(export.replace("logout", "login"));
    assert!(code == 1 && err.contains("entry 3 was changed"), "{code}: {err}");
    assert_eq!(verify(format!("\u{feff}{export}")).1, out);
    assert_eq!(verify(export.clone()).1, out);

    let saved = dir.path().join("exports/audit.json");
    assert_eq!(audit(&["export", "--out", saved.to_str().unwrap()]).1, "");
    assert_eq!(std::fs::read_to_string(saved).unwrap(), export);
}

/// Holds: H-50, BI-107.
#[test]
fn check_config_names_the_bad_setting() {
    let dir = tempfile::tempdir().unwrap();
    let config = config(dir.path());
    let check = |settings: &[&str]| {
        let settings = settings.iter().flat_map(|setting| ["--set", setting]);
        output(
            &["check-config", "--role", "control", "--config", &config]
                .into_iter()
                .chain(settings)
                .collect::<Vec<_>>(),
        )
    };
    for (setting, cause) in [
        ("control.http.listen=0.0.0.0:0", "behind_proxy"),
        ("control.agents=0.0.0.0:0", "mutual TLS"),
        ("control.registry.store=db", "provider.records.url"),
        ("control.access.sesion_lifetime=1h", "did you mean control.access.session_lifetime?"),
    ] {
        let (code, _, err) = check(&[setting]);
        assert!(code == 2 && err.contains(cause), "{setting}: {code}: {err}");
    }
    let records = ["provider.records.url=postgres://game@localhost/game", "control.registry.store=db"];
    assert_eq!(check(&records).0, 0, "{:?}", check(&records));
    let url = "control.registry.url=redis://:s3cret@localhost";
    let (_, out, _) = output(&["print-config", "--set", "control.registry.store=redis", "--set", url]);
    assert!(out.contains("[control.http]") && !out.contains("s3cret"), "{out}");
}

#[test]
fn dev_spreads_providers_over_its_consoles() {
    let mut dev = Process::spawn(example_dev("bazaar", &["--controls", "2", "--service-managers", "3"]));
    let addrs = ["control-1 ", "control-2 "].map(|name| addr_after(&dev.wait_for(name), "http "));
    let session = Session::set_up(&addrs[1], &dev.wait_for("set-up:"));
    let status =
        session.send(&addrs[0], "POST", "/scopes/bazaar/linkstead/functions/provider.status/broadcast");
    let owners: Vec<_> = status["replies"].as_array().unwrap().iter().map(|reply| &reply["owner"]).collect();
    assert_eq!(owners, ["control-1", "control-2"], "{status}");
    let nodes = session.send(&addrs[1], "GET", "/scopes/bazaar/linkstead/nodes");
    for role in ["directory", "arbiter", "linkd", "provider"] {
        let is_shown = |node: &Value| node["role"] == role && node["status"]["role"] == role;
        assert!(nodes["nodes"].as_array().unwrap().iter().any(is_shown), "{role}: {nodes}");
    }
    assert_eq!(nodes["nodes"][2]["node"], "service-manager-3");
    assert_eq!(nodes["nodes"][2]["raft"]["group"], "directory");
    assert_eq!(session.send(&addrs[1], "GET", "/scopes/bazaar/linkstead/locks")["errors"], json!([]));
    dev.signal("INT");
    assert!(dev.end().success(), "{:#?}", dev.seen);
}

#[test]
fn dev_keeps_its_operators_across_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let start = || {
        let mut command = std::process::Command::new(servers::ours::program("bazaar").unwrap());
        command.current_dir(dir.path()).args(["dev", "--base-port", "0"]);
        let mut dev = Process::spawn(command);
        let addr = addr_after(&dev.wait_for("console:"), "http://");
        dev.wait_for("stop:");
        (dev, addr)
    };
    let (mut first, addr) = start();
    let session = Session::set_up(&addr, &link(&mut first).unwrap());
    drop(first);
    let (mut second, addr) = start();
    assert_eq!(link(&mut second), None);
    let reply = session.send(&addr, "POST", "/scopes/bazaar/linkstead/functions/record.tables/invoke");
    assert_eq!(reply["agent"], "game-1");
}
