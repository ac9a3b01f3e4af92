//! The alert rules against the metrics of a cluster that has just started.

use super::{get, tavern};
use crate::process::{PATIENCE, Process, addr_after, free_addr, linkstead, output};

/// `increase` and `rate` miss the event that creates a series.
#[tokio::test]
async fn counters_of_alerts_exist_before_their_first_event() {
    let rules =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/prometheus/alerts.yml"));
    let rules = rules.unwrap();
    let words = rules.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let mut missing: Vec<_> = words.filter(|word| word.ends_with("_total")).collect();
    assert!(missing.len() > 10);
    let dir = tempfile::tempdir().unwrap();
    let certs = dir.path().join("certs").display().to_string();
    let dev = |name: &str| {
        let mut game = std::process::Command::new(servers::ours::program(name).unwrap());
        game.args(["dev", "--base-port", "0", "--data-dir", name]).current_dir(&dir);
        game
    };
    // The first game has timers and matches, the second a ledger, and the third zones.
    let mut clusters = [dev("race-game"), dev("cards"), dev("village"), tavern(&[])].map(Process::spawn);
    let ports = clusters.each_mut().map(|dev| addr_after(&dev.wait_for("service-manager-1"), "ops "));
    let (_secure, secure_ops) = service_manager_with_certificate(&certs);
    let began = std::time::Instant::now();
    while !missing.is_empty() {
        assert!(began.elapsed() < PATIENCE, "{missing:?} are not exported");
        // Sleep: some counters are exported once a second.
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        for ops in ports.iter().chain([&secure_ops]) {
            let (_, metrics) = get(ops, "/metrics").await;
            missing.retain(|name| !metrics.lines().any(|line| line.starts_with(name)));
        }
    }
}

/// `dev` has no certificates, and so none of their counters. Returns the process and its ops address.
fn service_manager_with_certificate(certs: &str) -> (Process, String) {
    assert_eq!(output(&["cert", "init", "--dir", certs]).0, 0);
    let issue = ["cert", "issue", "--dir", certs, "--role=service-manager", "--node=service-manager-1"];
    assert_eq!(output(&issue).0, 0);

    let ops = free_addr();
    let mut command = linkstead(&["service-manager", "--profile=dev", "--set=service_manager.store=memory"]);
    command.arg("--set=service_manager.listen=127.0.0.1:0");
    command.args([format!("--set=node.tls.dir={certs}"), format!("--set=node.ops={ops}")]);

    let mut process = Process::spawn(command);
    process.wait_for("service-manager ready");
    (process, ops)
}
