//! Operators read and write records, and see tables, keys, modules and refusals by name.

use std::io::Write;
use std::sync::Arc;
use std::time::Instant;

use linkstead::embedding::{Env, Linkds};
use node::admin::{Client, Operate, RecordOperation, RecordRequest};
use node::lifecycle::Budgets;
use node::ops::{self, Ops, Readiness};
use node::{Clock, Shutdown};
use serde_json::{Value, json};
use servers::{Capture, Launcher};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::cluster::{ANY, Directory, join_with_ops, within};
use crate::process::{PATIENCE, Process, addr_after, example_dev, linkstead, output};

/// The bazaar on two providers.
struct Bazaar {
    dev: Process,
    ops: String,
}

impl Bazaar {
    fn start() -> Self {
        let mut dev = Process::spawn_with_log(example_dev("bazaar", &[]));
        let ops = addr_after(&dev.wait_for("service-manager-1 ready"), "ops ");
        dev.wait_for("the cluster is up");
        Self { dev, ops }
    }

    /// Runs a command line whose arguments have no spaces.
    fn run(&self, line: &str) -> (i32, String, String) {
        output(&line.split(' ').chain(["--ops", &self.ops]).collect::<Vec<_>>())
    }

    fn text(&self, line: &str) -> String {
        let (code, out, err) = self.run(line);
        assert_eq!(code, 0, "{line}: {err}");
        out.trim_end().to_owned()
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.text(&format!("{line} --json"))).unwrap()
    }
}

#[test]
fn record_is_written_read_listed_and_deleted() {
    let mut bazaar = Bazaar::start();
    let created = bazaar
        .text(r#"record set visits ann {"count":18446744073709551615} --reason ticket-7 --node game-1"#);
    assert_eq!(created, "created visits ann\n  now {\"count\":\"18446744073709551615\"}");
    let logged = bazaar.dev.wait_for("an operator wrote a record");
    assert!(["visits", "ann", "ticket-7", "127.0.0.1"].iter().all(|part| logged.contains(part)), "{logged}");
    assert_eq!(bazaar.text("record get visits ann --node game-2"), r#"{"count":"18446744073709551615"}"#);
    bazaar.text("record set visits bob {} --reason new");
    let first = bazaar.text("record scan visits --count 1");
    assert!(first.starts_with("ann ") && first.ends_with("continue with --after ann"), "{first}");
    let rest =
        json!({ "table": "visits", "records": [{ "key": "bob", "value": { "count": "0" } }], "next": null });
    assert_eq!(bazaar.json("record scan visits --after ann"), rest);
    assert_eq!(
        bazaar.json("record delete visits ann --reason cheat")["before"]["count"],
        u64::MAX.to_string()
    );
    let (code, out, err) = bazaar.run("record get visits ann");
    assert_eq!((code, out.as_str(), err.trim()), (1, "", "table visits has no record ann"));
    let history = bazaar.json("record history visits ann --since 1h");
    let reasons: Vec<_> =
        history["changes"].as_array().unwrap().iter().map(|change| &change["reason"]).collect();
    assert_eq!(reasons, ["ticket-7", "cheat"]);
    let latest = bazaar.text("record history visits ann --count 1");
    assert!(latest.contains("operator 127.0.0.1: \"cheat\"  deleted\n1 change; 1 earlier"), "{latest}");
}

#[test]
fn value_comes_from_a_file_or_standard_input() {
    let (bazaar, dir) = (Bazaar::start(), tempfile::tempdir().unwrap());
    let file = dir.path().join("offer.json");
    std::fs::write(&file, "\u{feff}{\r\n\"kind\": \"玉\", \"price\": 3}\r\n").unwrap();
    bazaar.text(&format!(r#"record set offer ["ann",7] --file {} --reason r"#, file.display()));
    let mut set = linkstead(&["record", "set", "offer", r#"["ann","7"]"#, "-", "--merge", "--reason", "r"]);
    let mut set =
        Launcher::new(Capture::Stdout).with_input().start(set.args(["--ops", &bazaar.ops])).unwrap();
    set.input.take().unwrap().write_all("\u{feff}{\"price\":4}".as_bytes()).unwrap();
    assert!(set.wait().unwrap().success());
    let offer = &bazaar.json("record scan offer --prefix ann")["records"][0];
    assert_eq!(offer["key"], json!(["ann", "7"]));
    assert_eq!((&offer["value"]["kind"], &offer["value"]["price"]), (&json!("玉"), &json!("4")));
}

#[test]
fn bad_input_exits_2_and_changes_nothing() {
    let bazaar = Bazaar::start();
    for (line, cause) in [
        ("record set account ann {}", "--reason"),
        ("record delete account ann --reason=", "needs a reason"),
        ("record set acount ann {} --reason r", "known tables: account, bag,"),
        (r#"record set account ann {"coins":"many"} --reason r"#, "field `coins`"),
        ("record set account ann --file /nonexistent/ann.json --reason r", "ann.json can't be read"),
        ("record set offer ann {} --reason r", "key type (text,u64)"),
        ("record get account ann --node game-9", "known providers: game-1, game-2"),
        ("lookup record acount ann", "known tables: account, bag,"),
        ("lookup record offer ann", "key type (text,u64)"),
    ] {
        let (code, out, err) = bazaar.run(line);
        assert!(code == 2 && out.is_empty() && err.contains(cause), "{line}: {code}: {err}");
    }
    assert_eq!(bazaar.text("record scan account"), "0 records");
}

#[test]
fn held_records_are_found_and_shown_by_name() {
    let bazaar = Bazaar::start();
    for (table, id, key, shown) in
        [("account", 201, "ann", "ann"), ("offer", 203, r#"["ann",7]"#, r#"["ann","7"]"#)]
    {
        // The second write waits for the first provider, so the record counts as contended.
        for node in ["game-1", "game-2"] {
            bazaar.text(&format!("record set {table} {key} {{}} --reason r --node {node}"));
        }
        let found = bazaar.text(&format!("lookup record {id} {key}"));
        assert!(found.starts_with(&format!("{table} {shown}  modify at game-2")), "{found}");
        let top = bazaar.text("locks top");
        assert!(top.contains(&format!("/s  {table} {shown} ")), "{top}");
    }
    let found = bazaar.json("lookup record account 0x616e6e0001");
    let fields =
        ["table", "key", "table_name", "decoded_key", "holders_count"].map(|name| found[name].clone());
    assert_eq!(json!(fields), json!([201, "0x616e6e0001", "account", "ann", 1]));
    let topology = bazaar.text("topology");
    assert!(topology.lines().any(|line| line.contains("module/") && line.ends_with(" Bank")), "{topology}");
}

fn serve_ops(listener: TcpListener, shutdown: Shutdown, operator: impl Operate, cancel: CancellationToken) {
    let shown = Ops { shutdown, readiness: Readiness::new(&[]), metrics: None };
    tokio::spawn(ops::serve(listener, shown, Arc::new(operator), cancel));
}

/// Two providers have the same server id.
#[tokio::test(flavor = "multi_thread")]
async fn status_shows_a_refused_provider() {
    let service_manager = Directory::start();
    let join = |name, role| {
        let listener = net::Tcp::listen(ANY).unwrap();
        let ops = listener.local_addr().unwrap().to_string();
        (listener, ops.clone(), join_with_ops(service_manager.addr, name, role, ops))
    };
    let (listener, ops, (node, service_manager, cancel)) = join("linkd-1", "linkd");
    let ws_listen = linkd::config::Listen::Off;
    let auth = Some(linkd::config::Auth::Open);
    let config = linkd::Config {
        auth,
        listen: ANY,
        provider_listen: ANY,
        ws_listen,
        workers: 1,
        ..Default::default()
    };
    let env = linkd::Env::insecure("test", node, service_manager.clone());
    let linkd = Arc::new(within(linkd::start(&config, env)).await.unwrap());
    let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).unwrap();
    serve_ops(
        listener,
        shutdown.clone(),
        linkd::Operator { linkd, directory: service_manager, shutdown },
        cancel,
    );
    let mut providers = Vec::new();
    for name in ["game-1", "game-2"] {
        let (listener, _, (node, service_manager, cancel)) = join(name, "provider");
        let env = Env::new("test", node, Linkds::Directory(service_manager.clone()));
        let running =
            within(tavern::provider().start(Default::default(), env, cancel.clone())).await.unwrap();
        if providers.is_empty() {
            within(running.ready()).await;
        }
        let operator =
            linkstead::embedding::Operator { status: running.reader(), directory: service_manager };
        serve_ops(listener, running.shutdown().clone(), operator, cancel);
        providers.push(running);
    }
    let check = move || {
        let (began, refused) = (Instant::now(), "refused by linkd-1: DUPLICATE_SERVER_ID: game-1 already");
        let line_of =
            |out: &str, node| out.lines().find(|line| line.starts_with(node)).unwrap_or("").to_owned();
        // The linkd publishes its status on a timer.
        while !line_of(&output(&["status", "--ops", &ops]).1, "game-2").contains(refused) {
            assert!(began.elapsed() < PATIENCE, "{:?}", output(&["status", "--ops", &ops]));
        }
        let status: Value = serde_json::from_str(&output(&["status", "--json", "--ops", &ops]).1).unwrap();
        assert_eq!(status["game-2"]["refused_by"][0]["code"], "DUPLICATE_SERVER_ID");
        assert_eq!(status["game-1"].get("refused_by"), None);
    };
    tokio::task::spawn_blocking(check).await.unwrap();
}

/// An older node's gRPC server does not have the method.
#[tokio::test]
async fn older_node_is_reported_as_such() {
    let listener = net::Tcp::listen(ANY).unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let server = tonic::transport::Server::builder().add_routes(tonic::service::Routes::default());
    tokio::spawn(server.serve_with_incoming(tokio_stream::wrappers::TcpListenerStream::new(listener)));
    let mut client = Client::connect(&addr).await.unwrap();
    let error = client.table(RecordRequest::new(RecordOperation::Scan, "account")).await.unwrap_err();
    assert!(error.to_string().contains("does not have this operation"), "{error}");
}
