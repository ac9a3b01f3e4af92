//! `bazaar dev` conserves coins and items.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use bazaar::audit::{Audit, audit};
use serde_json::Value;
use tables::backend::{self, LocalKind};

use crate::process::{PATIENCE, Process, addr_after, example_dev, output_of};

/// Audits a copy of the records in sled, so that the next cluster finds them as the last one has left them.
pub async fn audit_copy(data: &Path) -> Audit {
    let dir = tempfile::tempdir().unwrap();
    let copy = dir.path().join("records");
    assert!(Command::new("cp").arg("-Rp").arg(data).arg(&copy).status().unwrap().success());

    let books = audit(&*backend::open(LocalKind::Sled, &copy).unwrap()).await.unwrap();
    assert!(books.holds(), "{books}");
    books
}

/// Runs the bots and returns their summary and the audit.
async fn trade(data: &Path, seed: &str) -> (Value, Audit) {
    let flags =
        ["--bots", "50", "--seconds", "3", "--json", "--seed", seed, "--data-dir", data.to_str().unwrap()];
    let (code, out, err) = output_of(example_dev("bazaar", &flags));
    assert_eq!(code, 0, "{out}{err}");
    let summary: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((&summary["errors"], &summary["failed_assertions"]), (&0.into(), &0.into()), "{out}");

    (summary, audit_copy(data).await)
}

fn count(summary: &Value, step: &str) -> u64 {
    summary["steps"][step]["count"].as_u64().unwrap_or_default()
}

#[tokio::test]
async fn trades_across_providers_conserve_goods() {
    let dir = tempfile::tempdir().unwrap();
    let (summary, books) = trade(&dir.path().join("records"), "1").await;
    assert_eq!((&summary["bots"], books.accounts), (&50.into(), 50));
    for step in ["Bank.transfer", "Market.offer", "Market.take", "Market.withdraw"] {
        assert!(count(&summary, step) > 0, "no bot ran {step}: {summary}");
    }
    assert!(summary["pushes"].as_u64().unwrap() > 0, "no sale was pushed: {summary}");
}

/// Started again it has the same accounts, and nothing is granted to them again.
#[tokio::test]
async fn accounts_persist_in_the_data_dir() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("records");
    let (_, first) = trade(&data, "1").await;
    let (_, again) = trade(&data, "2").await;
    assert_eq!((first.accounts, first.coins), (50, 5000));
    assert_eq!((again.accounts, again.coins, again.items), (50, 5000, first.items));

    let flags = ["--data-dir", data.to_str().unwrap()];
    let mut dev = Process::spawn(example_dev("bazaar", &flags));
    dev.wait_for("the cluster is up");
    let (code, _, err) = output_of(example_dev("bazaar", &flags));
    assert!(
        code == 2 && err.contains(flags[1]) && err.contains("in use by another process"),
        "{code}: {err}"
    );

    dev.signal("INT");
    assert!(dev.end().success(), "{:#?}", dev.seen);
    assert_eq!(audit_copy(&data).await.accounts, 50);
}

#[tokio::test]
async fn record_metrics_can_be_scraped() {
    let mut dev = Process::spawn(example_dev("bazaar", &[]));
    let addr = addr_after(&dev.wait_for("linkd-1"), "clients ");
    let ops = addr_after(&dev.wait_for("game-1"), "ops ");
    dev.wait_for("the cluster is up");
    let client = client::Client::connect(client::Options::new(addr.as_str(), "ann").without_reconnect())
        .await
        .unwrap();
    client.request(bazaar::Bank::OPEN, Default::default()).await.unwrap();
    let began = Instant::now();
    loop {
        let text = super::dev_cluster::get(&ops, "/metrics").await.1;
        let value = |name: &str| -> f64 {
            let line = text.lines().find(|line| line.starts_with(&format!("{name} ")));
            line.map_or(-1.0, |line| line.rsplit(' ').next().unwrap().parse().unwrap())
        };
        let is_reported = value("linkstead_records_asked_total") >= 2.0
            && value("linkstead_records_in_memory") >= 2.0
            && value("linkstead_records_bytes") > 0.0
            // Each provider samples its gauges by itself, and the idle one's last sample may be from before its login.
            && value("linkstead_records_without_lease") == 0.0;
        if is_reported {
            assert_eq!(value("linkstead_records_commits_total"), 1.0, "{text}");
            assert!(value("linkstead_records_runs_again_total") >= 1.0, "{text}");
            assert_eq!(value("linkstead_records_lost_commits_total"), 0.0, "{text}");
            return;
        }
        assert!(began.elapsed() < PATIENCE, "{text}");
    }
}
