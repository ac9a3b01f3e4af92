//! `leaderboard dev`: the final ranking matches the submissions and survives regrouping.

use std::path::Path;

use linkstead::ranks::LeaderboardConfig;
use serde_json::Value;
use servers::{Kind, Server};
use store::Options;
use tables::rank::Leaderboard;
use tables::{Backend, Db, Local, Settings};

use crate::process::{example_dev, output, output_of};

/// Bots submit scores and check the ranking against their own records.
fn play(more: &[&str]) -> (i32, String) {
    let flags = [&["--bots", "40", "--seconds", "2", "--json"], more].concat();
    let (code, out, err) = output_of(example_dev("leaderboard", &flags));
    (code, if code == 0 { out } else { format!("{out}{err}") })
}

/// Holds: Z-44.
#[test]
fn the_list_is_what_was_submitted_at_two_providers() {
    let (code, out) = play(&[]);
    assert_eq!(code, 0, "{out}");
    let summary: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((&summary["errors"], &summary["failed_assertions"]), (&0.into(), &0.into()), "{out}");
    for step in ["Arena.submit", "Arena.top", "Arena.mine"] {
        assert!(summary["steps"][step]["count"].as_u64().unwrap() >= 40, "{out}");
    }
}

/// Reads the ranking from a data directory with this many groups.
async fn list(dir: &Path, groups: u32) -> Vec<(String, i64)> {
    let opened = store::open(dir, store::Kind::Sled, &Options::default()).unwrap();
    let backend: std::sync::Arc<dyn Backend> = std::sync::Arc::new(Local::new(&opened).unwrap());
    let settings = Settings::new(base::NodeId::new("reader").unwrap());
    let db = Db::embedded(settings, backend, base::Epoch(1)).unwrap();
    let config = LeaderboardConfig { groups, ..LeaderboardConfig::default() };
    let board: Leaderboard<String> = db.leaderboard("arena", config).unwrap();
    db.registered().await.unwrap();
    let top = board.top(100).await.unwrap();
    assert_eq!(top.certain, top.entries.len());
    db.stop().await;
    top.entries.into_iter().map(|one| (one.member, one.score.points)).collect()
}

/// Holds: Z-45.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn regroup_preserves_scores_in_a_data_dir() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("records");
    let data_dir = data.to_str().unwrap();
    let (code, out) = play(&["--data-dir", data_dir]);
    assert_eq!(code, 0, "{out}");
    let before = list(&data, 128).await;
    assert_eq!(before.len(), 40);
    let regroup = |name: &str, groups: &str, more: &[&str]| {
        let args = ["regroup", "--store", data_dir, "--name", name, "--groups", groups];
        let (code, out, err) = output(&[&args[..], more].concat());
        (code, format!("{out}{err}"))
    };
    assert_eq!(regroup("Arena", "64", &[]).0, 2);
    assert_eq!(regroup("arena", "0", &[]).0, 2);
    {
        let _used = store::open(&data, store::Kind::Sled, &Options::default()).unwrap();
        let (code, text) = regroup("arena", "48", &[]);
        assert!(code == 2 && text.contains("in use by another process"), "{code}: {text}");
    }
    let (code, text) = regroup("arena", "48", &[]);
    assert_eq!((code, text.trim()), (0, "arena: 48 groups, 128 before; 1 periods, 40 members"));
    assert_eq!(list(&data, 48).await, before);
    // The game declares 128 groups, so it reports the mismatch and does not start.
    let (code, text) = play(&["--data-dir", data_dir]);
    assert!(
        code == 2 && text.contains("`arena` is registered with 48 groups but declared with 128"),
        "{code}: {text}"
    );
    let (code, text) = regroup("arena", "128", &["--json"]);
    let said: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(
        (code, &said["before"], &said["after"], &said["members"]),
        (0, &48.into(), &128.into(), &40.into())
    );
    assert_eq!(list(&data, 128).await, before);
    let (code, out) = play(&["--data-dir", data_dir, "--seed", "2"]);
    assert_eq!(code, 0, "{out}");
}

/// A database's users cannot be detected, so the operator must confirm that there are none.
/// Holds: Z-45.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn regroup_of_a_database_requires_offline() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("game").unwrap();
    let settings = tables::backend::DatabaseSettings::new(&url);
    let backend: std::sync::Arc<dyn Backend> =
        std::sync::Arc::new(tables::backend::Database::open(&settings).await.unwrap());
    let board = |db: &Db, groups| -> Leaderboard<u64> {
        db.leaderboard("arena", LeaderboardConfig { groups, ..LeaderboardConfig::default() }).unwrap()
    };
    let open = |epoch| {
        let node = base::NodeId::new("game-1").unwrap();
        Db::embedded(Settings::new(node), backend.clone(), base::Epoch(epoch)).unwrap()
    };
    let db = open(1);
    let arena = board(&db, 8);
    db.run(|tx| (0..50).try_for_each(|member| arena.update(tx, &member, 1_000 - member as i64)))
        .await
        .unwrap();
    let before = arena.top(50).await.unwrap();
    db.stop().await;
    let args = ["regroup", "--store", &url, "--name", "arena", "--groups", "16"];
    let (code, out, err) = output(&args);
    assert!(code == 2 && err.contains("--offline"), "{code}: {out}{err}");
    let (code, out, err) = output(&[&args[..], &["--offline"]].concat());
    assert_eq!(code, 0, "{out}{err}");
    let db = open(2);
    let arena = board(&db, 16);
    assert_eq!(arena.top(50).await.unwrap(), before);
    db.stop().await;
}
