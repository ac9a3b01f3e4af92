//! The alert rules against the metrics of a cluster that has just started.

use super::{FREE, get};
use crate::process::{PATIENCE, Process, addr_after, linkstead};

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
    let up = linkstead(&[&FREE[..], &["--certs", &certs]].concat());
    let mut clusters = [dev("race-game"), dev("cards"), dev("village"), up].map(Process::spawn);
    let ports = clusters.each_mut().map(|up| addr_after(&up.wait_for("service-manager-1"), "ops "));
    let began = std::time::Instant::now();
    while !missing.is_empty() {
        assert!(began.elapsed() < PATIENCE, "{missing:?} are not exported");
        // Sleep: some counters are exported once a second.
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        for ops in &ports {
            let (_, metrics) = get(ops, "/metrics").await;
            missing.retain(|name| !metrics.lines().any(|line| line.starts_with(name)));
        }
    }
}
