//! Each role as a separate process, with varied start orders and kills.

use std::process::Command;

use crate::process::{Process, addr_after, free_addr, linkstead, output};

fn service_manager(port: &str) -> Process {
    let set = format!("service_manager.listen={port}");
    let mut process = Process::spawn(linkstead(&[
        "service-manager",
        "--profile",
        "dev",
        "--set",
        &set,
        "--set",
        "node.ops=127.0.0.1:0",
        "--set",
        "node.insecure=true",
    ]));
    process.wait_for("service-manager ready");
    process
}

fn linkd_args(service_manager: &str) -> Vec<String> {
    let mut args = vec!["linkd".into(), "--profile".into(), "dev".into()];
    for set in [
        "linkd.auth=open",
        "linkd.listen=127.0.0.1:0",
        "linkd.ws_listen=127.0.0.1:0",
        "linkd.provider_listen=127.0.0.1:0",
        "node.ops=127.0.0.1:0",
        "node.insecure=true",
    ] {
        args.extend(["--set".into(), set.to_string()]);
    }
    args.extend(["--set".into(), format!("node.service_manager=[\"{service_manager}\"]")]);
    args
}

fn global_cache(service_manager: &str) -> Process {
    let service_manager = format!("node.service_manager=[\"{service_manager}\"]");
    let sets =
        ["global_cache.listen=127.0.0.1:0", "node.ops=127.0.0.1:0", "node.insecure=true", &service_manager];
    let mut args = vec!["global-cache", "--profile", "dev"];
    sets.iter().for_each(|set| args.extend(["--set", set]));
    Process::spawn(linkstead(&args))
}

fn linkd(service_manager: &str) -> Process {
    let args = linkd_args(service_manager);
    Process::spawn(linkstead(&args.iter().map(String::as_str).collect::<Vec<_>>()))
}

/// A linkd started before the service manager waits for it, and both stop cleanly on SIGTERM.
///
/// Holds: Z-66, Z-01, G-09, H-13.
#[tokio::test]
async fn linkd_waits_for_the_service_manager() {
    let addr = free_addr();
    let mut linkd = linkd(&addr);
    let mut service_manager = service_manager(&addr);
    linkd.wait_for("linkd ready");
    linkd.signal("TERM");
    assert!(linkd.end().success(), "{:#?}", linkd.seen);
    service_manager.signal("TERM");
    assert!(service_manager.end().success(), "{:#?}", service_manager.seen);
}

/// The second linkd with the same name is refused while the first one lives, and admitted at once when it was killed.
///
/// Holds: H-10, BI-112.
#[tokio::test]
async fn a_node_name_has_one_living_process() {
    let addr = free_addr();
    let _service_manager = service_manager(&addr);
    let mut first = linkd(&addr);
    let line = first.wait_for("linkd ready");
    assert!(addr_after(&line, "clients on ").starts_with("127.0.0.1:"));
    let mut second = linkd(&addr);
    let status = second.end();
    assert_eq!(status.code(), Some(1), "{:#?}", second.seen);
    first.signal("KILL");
    assert!(!first.end().success());
    let mut third = linkd(&addr);
    third.wait_for("linkd ready");
}

/// Stops one node by name, then the rest in order with the service manager last. Each exits as on a signal.
///
/// Holds: Z-66.
#[tokio::test]
async fn a_node_is_stopped_and_then_the_whole_cluster_in_order() {
    let (addr, ops) = (free_addr(), free_addr());
    let set = [format!("service_manager.listen={addr}"), format!("node.ops={ops}")];
    let mut service_manager = Process::spawn(linkstead(&[
        "service-manager",
        "--profile",
        "dev",
        "--set",
        &set[0],
        "--set",
        &set[1],
        "--set",
        "node.insecure=true",
        "--set=node.stop.propagation=2s",
    ]));
    service_manager.wait_for("service-manager ready");
    let mut linkds = ["linkd-1", "linkd-2"].map(|name| {
        let mut args = linkd_args(&addr);
        args.extend(["--set".into(), format!("node.id={name}")]);
        Process::spawn(linkstead(&args.iter().map(String::as_str).collect::<Vec<_>>()))
    });
    linkds.iter_mut().for_each(|linkd| drop(linkd.wait_for("linkd ready")));
    let mut global_cache = global_cache(&addr);
    // The `dev` profile has no grace period.
    let line = global_cache.wait_for("global-cache ready");
    assert!(!line.contains("grants in"), "{line}");
    let (code, out, err) = output(&["stop", "linkd-2", "--json", "--ops", &ops]);
    assert_eq!((code, out.trim()), (0, r#"{"stopped":["linkd-2"]}"#), "{err}");
    assert!(linkds[1].end().success());
    let (code, out, err) = output(&["stop", "--all", "--json", "--ops", &ops]);
    assert_eq!(
        (code, out.trim()),
        (0, r#"{"stopped":["linkd-1","global-cache-1","service-manager-1"]}"#),
        "{err}"
    );
    assert_ne!(output(&["status", "--ops", &ops]).0, 0, "the service manager still responds");
    assert!(linkds[0].end().success() && global_cache.end().success() && service_manager.end().success());
}

/// The command is frozen during the restart, so each of its polls finds the node's name.
#[tokio::test]
async fn stop_does_not_wait_for_a_successor() {
    let addr = free_addr();
    let ops = free_addr();
    let mut command = linkstead(&["service-manager", "--profile=dev", "--set=node.insecure=true"]);
    command.args([format!("--set=service_manager.listen={addr}"), format!("--set=node.ops={ops}")]);
    let _service_manager = Process::spawn(command);

    let mut command = linkstead(&[]);
    command.args(linkd_args(&addr)).args(["--set=node.stop.propagation=5s", "--set=node.log.level=info"]);
    let mut first = Process::spawn_with_log(command);
    first.wait_for("linkd ready");

    let mut stop = Process::spawn(linkstead(&["stop", "linkd-1", "--timeout=10", "--ops", &ops]));
    first.wait_for("stop: readiness off");
    // Sleep: the command must have its reply, and be polling.
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    stop.signal("STOP");

    first.kill();
    let mut second = linkd(&addr);
    second.wait_for("linkd ready");
    stop.signal("CONT");
    assert!(stop.end().success(), "{:#?}", stop.seen);
}

/// It raises its descriptor limit and warns if that is too low for `connections_max`.
#[test]
fn a_linkd_with_few_files_takes_all_and_warns() {
    let args = linkd_args("127.0.0.1:1");
    let inner = linkstead(&args.iter().map(String::as_str).collect::<Vec<_>>());
    let mut shell = Command::new("bash");
    shell.args(["-c", "set -e; ulimit -Sn 100; ulimit -Hn 700; exec \"$0\" \"$@\" 2>&1"]);
    shell.arg(inner.get_program()).args(inner.get_args());
    let mut linkd = Process::spawn(shell);
    let line = linkd.wait_for("linkd.connections_max");
    assert!(line.contains("WARN") && line.contains("700 files") && line.contains("about 444"), "{line}");
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", linkd.id())).unwrap();
    let files = limits.lines().find(|line| line.starts_with("Max open files")).unwrap();
    assert_eq!(files.split_whitespace().skip(3).take(2).collect::<Vec<_>>(), ["700", "700"], "{files}");
    linkd.signal("TERM");
    assert!(linkd.end().success(), "{:#?}", linkd.seen);
}
