//! An example's `dev` as a newcomer uses it, and the operators' commands at its cluster.

mod alerts;
pub mod dev;
mod game_page;

use std::process::Command;

use serde_json::Value;

use crate::process::{Process, addr_after, example_dev, linkstead, output, output_of};

fn tavern(flags: &[&str]) -> Command {
    example_dev("tavern", flags)
}

/// The tiers come up in the documented order and stop in its reverse.
///
/// Holds: Z-66, G-08, G-10.
#[test]
fn it_starts_in_order_and_stops_in_order_on_one_signal() {
    for signal in ["INT", "TERM"] {
        let mut cluster = Process::spawn(tavern(&[]));
        cluster.wait_for("the cluster is up");
        cluster.signal(signal);
        let status = cluster.end();
        assert!(status.success(), "{signal}: {status}, {:#?}", cluster.seen);
        let order: Vec<_> = cluster
            .seen
            .iter()
            .filter(|line| line.contains(" ready ") || line.ends_with(" stopped"))
            .filter_map(|line| line.split_whitespace().next())
            .collect();
        let ups = ["service-manager-1", "global-cache-1", "linkd-1", "linkd-2", "game-1", "game-2"];
        let downs = ["game-1", "game-2", "linkd-1", "linkd-2", "global-cache-1", "service-manager-1"];
        assert_eq!(order, [ups, downs].concat(), "{:#?}", cluster.seen);
    }
}

#[test]
fn it_exits_after_stop_all() {
    for more in [&["--controls", "1"][..], &["--service-managers", "3"]] {
        let mut cluster = Process::spawn(tavern(more));
        cluster.wait_for("the cluster is up");
        // Only the leader has the node list, and any member may have won the election.
        let members = cluster.seen.iter().filter(|line| line.starts_with("service-manager-"));
        let mut addresses = members.map(|line| addr_after(line, "ops "));
        let ops = addresses.find(|ops| output(&["topology", "--ops", ops]).0 == 0).unwrap();
        let (code, _, err) = output(&["stop", "--all", "--ops", &ops]);
        assert_eq!(code, 0, "{err}");
        assert!(cluster.end().success(), "{:#?}", cluster.seen);
    }
}

#[test]
fn status_topology_and_kick_find_every_node() {
    let mut cluster = Process::spawn(tavern(&[]));
    let line = cluster.wait_for("service-manager-1");
    let ops = addr_after(&line, "ops ");
    cluster.wait_for("the cluster is up");
    let (code, out, err) = output(&["status", "--json", "--ops", &ops]);
    assert_eq!(code, 0, "{err}");
    let status: Value = serde_json::from_str(&out).unwrap();
    for node in ["service-manager-1", "global-cache-1", "linkd-1", "linkd-2", "game-1", "game-2"] {
        assert!(status.get(node).is_some_and(|s| s.get("error").is_none()), "{node}: {out}");
    }
    let (code, out, _) = output(&["topology", "--json", "--ops", &ops]);
    let nodes: Vec<Value> = serde_json::from_str(&out).unwrap();
    assert!(code == 0 && nodes.iter().filter(|n| n["role"] == "linkd").count() == 2, "{out}");
    let (code, out, _) = output(&["kick", "nobody", "--json", "--ops", &ops]);
    assert_eq!((code, out.trim()), (0, r#"{"kicked":0,"linkds":2}"#));
    assert_eq!(output(&["status", "--ops", &ops]).0, 0);
    let other = tempfile::tempdir().unwrap();
    std::fs::write(other.path().join("game.toml"), "name = 'other'").unwrap();
    for command in [["kick", "nobody"], ["stop", "--all"]] {
        let done = linkstead(&command).args(["--ops", &ops]).current_dir(other.path()).output().unwrap();
        assert!(String::from_utf8_lossy(&done.stderr).contains("this folder has \"other\""), "{done:?}");
    }
    let (code, out, err) = output(&["locks", "top", "--json", "--ops", &ops]);
    assert_eq!(code, 0, "{err}");
    let locks: Vec<Value> = serde_json::from_str(&out).unwrap();
    assert!(locks.iter().all(|lock| lock["table_name"] == "_table_jobs"), "{out}");
    let (code, out, err) = output(&["lookup", "record", "7", "role/1", "--ops", &ops]);
    assert_eq!((code, out.trim()), (0, "7 role/1  no holders, reported by global-cache-1"), "{err}");
}

/// Without the name, the command cannot know whether the cluster is this folder's.
#[test]
fn broken_game_file_refuses_a_command() {
    let mut cluster = Process::spawn(tavern(&[]));
    let ops = addr_after(&cluster.wait_for("service-manager-1"), "ops ");
    cluster.wait_for("the cluster is up");

    let folder = tempfile::tempdir().unwrap();
    let run = |text: &str, command: [&str; 2]| {
        std::fs::write(folder.path().join("game.toml"), text).unwrap();
        let done = linkstead(&command).args(["--ops", &ops]).current_dir(folder.path()).output().unwrap();
        (done.status.code(), String::from_utf8_lossy(&done.stderr).into_owned())
    };

    for text in ["name = 'other'\nparts = [", "name = 7"] {
        for command in [["kick", "nobody"], ["stop", "--all"]] {
            let (code, err) = run(text, command);
            assert!(code == Some(2) && err.contains("correct game.toml"), "{text}: {code:?}: {err}");
        }
    }

    let (code, err) = run("[provider]\nserver_id = 1", ["kick", "nobody"]);
    assert_eq!(code, Some(0), "a configuration is no project: {err}");
}

/// Every command reports the same mesh state.
///
/// Holds: C-43.
#[test]
fn mesh_state_is_consistent_across_commands() {
    let mut cluster = Process::spawn(tavern(&[]));
    let ops = addr_after(&cluster.wait_for("service-manager-1"), "ops ");
    let lines = ["game-1", "game-2"].map(|name| cluster.wait_for(name));
    let mesh = lines.map(|line| addr_after(&line, "mesh "));
    cluster.wait_for("the cluster is up");
    let (code, out, err) = output(&["call", "linkd-1:room", "x", "--ops", &ops]);
    assert!(code == 2 && err.contains("no provider is called linkd-1"), "{code}: {out}{err}");
    let begun = std::time::Instant::now();
    // Each look is a process of its own and takes its time.
    let both = loop {
        let (code, out, err) = output(&["status", "--json", "--ops", &ops]);
        assert_eq!(code, 0, "{err}");
        let status: Value = serde_json::from_str(&out).unwrap();
        let both = ["game-1", "game-2"].map(|name| status[name]["mesh"].clone());
        if both.iter().all(|mesh| mesh["nodes"][0]["state"] == "online") {
            break both;
        }
        assert!(begun.elapsed() < crate::process::PATIENCE, "{out}");
    };
    for (index, shown) in both.iter().enumerate() {
        let other = ["game-2", "game-1"][index];
        assert_eq!(shown["listen"], mesh[index].as_str());
        assert_eq!((&shown["nodes"][0]["node"], &shown["not_online"]), (&other.into(), &0.into()), "{shown}");
    }
    let (_, out, _) = output(&["status", "--ops", &ops]);
    assert_eq!(out.matches("mesh 1 of 1 online").count(), 2, "{out}");
    let (_, out, _) = output(&["topology", "--ops", &ops]);
    assert!(mesh.iter().all(|addr| out.contains(addr.as_str())), "{mesh:?}: {out}");
}

/// Holds: Z-33.
#[test]
fn a_provider_is_closed_and_opened_and_every_linkd_knows() {
    let mut cluster = Process::spawn(tavern(&[]));
    let line = cluster.wait_for("service-manager-1");
    let ops = addr_after(&line, "ops ");
    cluster.wait_for("the cluster is up");
    let json = |args: &[&str]| -> Value {
        let (code, out, err) = output(&[args, &["--json", "--ops", &ops]].concat());
        assert_eq!(code, 0, "{out}{err}");
        serde_json::from_str(&out).unwrap()
    };
    for (verb, closed) in [("drain", true), ("undrain", false)] {
        let reply = json(&[verb, "game-1"]);
        assert_eq!((&reply["closed"], &reply["failed"]), (&closed.into(), &Value::Array(vec![])));
        // Both linkds, each of its workers.
        assert!(reply["acknowledged"].as_u64().unwrap() >= 2, "{reply}");
        assert_eq!(json(&["status"])["game-1"]["disabled"], closed);
    }
    assert_eq!(json(&["lookup", "nobody"]), Value::Array(vec![]));
    let (code, _, err) = output(&["drain", "linkd-1", "--ops", &ops]);
    assert!(code == 3 && err.contains("only a provider"), "{code}: {err}");
    let (code, _, err) = output(&["drain", "game-9", "--ops", &ops]);
    assert!(code == 2 && err.contains("game-1"), "{code}: {err}");
}

/// One gateway of `dev` stops alone, as one of many processes does.
#[test]
fn one_node_stops_and_the_others_go_on() {
    let mut cluster = Process::spawn(tavern(&[]));
    let line = cluster.wait_for("service-manager-1");
    let ops = addr_after(&line, "ops ");
    cluster.wait_for("the cluster is up");
    let (code, out, err) = output(&["stop", "linkd-2", "--json", "--ops", &ops]);
    assert_eq!((code, out.trim()), (0, r#"{"stopped":["linkd-2"]}"#), "{err}");
    let (_, out, _) = output(&["topology", "--json", "--ops", &ops]);
    let nodes: Vec<Value> = serde_json::from_str(&out).unwrap();
    let linkds: Vec<_> = nodes.iter().filter(|n| n["role"] == "linkd").map(|n| &n["node"]).collect();
    assert_eq!(linkds, ["linkd-1"], "{out}");
    cluster.signal("INT");
    assert!(cluster.end().success(), "{:#?}", cluster.seen);
}

#[test]
fn nodes_dial_only_their_own_service_manager() {
    let (code, out, err) = output_of(tavern(&["--bots", "1", "--seconds", "1"]));
    assert_eq!(code, 0, "{out}{err}");
    assert!(!err.contains("127.0.0.1:7720"), "{err}");
}

#[test]
fn bots_play_and_one_summary_comes_out() {
    let (code, out, err) = output_of(tavern(&["--bots", "20", "--seconds", "2", "--json"]));
    assert_eq!(code, 0, "{out}{err}");
    let summary: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(
        (&summary["bots"], &summary["errors"], &summary["failed_assertions"]),
        (&20.into(), &0.into(), &0.into())
    );
    for figure in ["logins", "requests", "pushes", "p50_us", "p99_us"] {
        assert!(summary[figure].as_u64().unwrap() > 0, "{figure}: {out}");
    }
}

/// Holds: BI-110.
#[test]
fn a_port_that_is_taken_is_named() {
    let mut cluster = Process::spawn(tavern(&["--base-port", "27700"]));
    cluster.wait_for("the cluster is up");
    let (code, _, err) = output_of(tavern(&["--base-port", "27700"]));
    assert!(code == 2 && err.contains("127.0.0.1:27720"), "{code}: {err}");
}

/// Nothing runs degraded: without its mesh a provider does not start.
///
/// Holds: C-03.
#[tokio::test]
async fn a_mesh_port_that_is_taken_is_named_by_its_setting() {
    let _taken = net::Tcp::listen(([127, 0, 0, 1], 28_740).into());
    let (code, _, err) = output_of(tavern(&["--base-port", "28700", "--web", "off"]));
    assert!(code == 2 && err.contains("provider.mesh.listen: "), "{code}: {err}");
    assert!(err.contains("127.0.0.1:28740"), "{err}");
}

#[test]
fn bots_that_are_interrupted_are_no_success() {
    let mut cluster = Process::spawn(tavern(&["--bots", "5", "--seconds", "60"]));
    cluster.wait_for("the cluster is up");
    cluster.signal("INT");
    assert_eq!(cluster.end().code(), Some(1), "{:#?}", cluster.seen);
}

pub async fn get(addr: &str, path: &str) -> (String, String) {
    servers::cluster::get(addr, path).await.unwrap()
}

/// Every file is there, may load nothing from elsewhere, and names the gateways in their order.
#[tokio::test]
async fn the_page_is_served_with_the_addresses_of_the_gateways() {
    let mut cluster = Process::spawn(tavern(&[]));
    let gateways =
        ["linkd-1", "linkd-2"].map(|name| format!("ws://{}", addr_after(&cluster.wait_for(name), " ws ")));
    let page = addr_after(&cluster.wait_for("game-1"), " http ");
    let playground = addr_after(&cluster.wait_for("playground:"), "http://");
    let (head, body) = get(&page, "/config.json").await;
    assert!(head.starts_with("http/1.1 200"), "{head}");
    let config: Value = serde_json::from_str(&body).unwrap();
    assert_eq!(config, serde_json::json!({ "gateways": gateways }));
    for file in tavern::web::FILES {
        let (head, body) = get(&page, &format!("/{}", file.path)).await;
        assert!(
            head.contains(&format!("content-type: {}", file.content_type)) && body == file.text,
            "{head}"
        );
        let policy = head.lines().find(|line| line.starts_with("content-security-policy: ")).unwrap();
        assert!(policy.contains("default-src 'none'") && policy.contains(&gateways.join(" ")), "{policy}");
        assert!(!policy.contains("unsafe") && head.contains("x-content-type-options: nosniff"), "{head}");
    }
    for missing in ["/gone.js", "/../Cargo.toml", "/%2e%2e/Cargo.toml", "/web/app.js"] {
        assert!(get(&page, missing).await.0.starts_with("http/1.1 404"), "{missing}");
    }
    let (code, _, err) = output_of(tavern(&["--web", &playground]));
    assert!(code == 2 && err.contains(&playground) && err.contains("--web"), "{code}: {err}");
}

#[test]
fn playground_can_be_left_out_and_stays_on_loopback() {
    let mut cluster = Process::spawn(tavern(&["--web", "off"]));
    cluster.wait_for("stop:");
    assert!(!cluster.seen.iter().any(|line| line.contains("playground:")), "{:#?}", cluster.seen);
    let (code, _, err) = output_of(tavern(&["--web", "0.0.0.0:7780"]));
    assert!(code == 2 && err.contains("not loopback"), "{code}: {err}");
}
