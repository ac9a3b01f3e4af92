//! A match's host is killed or frozen.

use client::arena::message::{Input, Protocols};
use linkstead::arena::Match;
use prost::Message;
use servers::Kind;
use servers::mongodb::{Fault, Layout};
use skirmish::Skirmish;

use super::checker::assert_detects_forgeries;
use super::players::Players;
use super::site::{POLL, SHORT_LEASE, Site};
use crate::process::PATIENCE;
use crate::processes::deployment::patience_after;

async fn other_provider_takes_over(kind: Kind, settings: &[&str]) {
    let mut site = Site::shared(kind, settings).await;
    let mut players = Players::seat(&site).await;
    let (owner, other) = site.owner(players.id);
    players.hit().await;
    site.game(owner).kill();
    players.play_on().await;
    assert_eq!(site.owner(players.id).0, other);
    players.finish(&site, 2).await;
}

/// Holds: M-29, M-39, M-48, M-49, M-50.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_kill_on_postgres() {
    other_provider_takes_over(Kind::Postgres, &[SHORT_LEASE, "provider.exit_watcher.enabled=false"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_with_bounded_loss_survives_kill() {
    other_provider_takes_over(
        Kind::Postgres,
        &[SHORT_LEASE, "provider.matches.types.Skirmish.commit=every_n"],
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_kill_on_mariadb() {
    other_provider_takes_over(Kind::Mariadb, &[SHORT_LEASE]).await;
}

/// Only the report of the exit can end this lease in time.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_of_a_killed_host_moves_before_its_lease_ends() {
    other_provider_takes_over(Kind::Postgres, &["provider.matches.lease=60s"]).await;
}

/// The provider is killed twice, each time right after a hit.
async fn restart_resumes(backend: &str) {
    let mut site = Site::single(backend, &[]);
    let mut players = Players::seat(&site).await;
    for _ in 0..2 {
        players.hit().await;
        site.game("game-1").kill();
        site.start("game-1");
        players.play_on().await;
    }
    assert_detects_forgeries(&players.finish(&site, 3).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_kill_and_restart_on_redb() {
    restart_resumes("redb").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_kill_and_restart_on_sled() {
    restart_resumes("sled").await;
}

/// The provider's disk is lost right after a backup.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_continues_from_a_backup() {
    let mut site = Site::single("redb", &[]);
    let [file, records] = ["backup", "records"].map(|name| format!("{}/{name}", site.dir.path().display()));
    let mut players = Players::seat(&site).await;
    players.hit().await;
    site.json(&["store", "backup", &file]);
    let id = players.id;
    drop(players);
    site.game("game-1").kill();
    std::fs::remove_dir_all(&records).unwrap();
    assert_eq!(crate::process::output(&["store", "restore", &file, &records]).0, 0);
    site.start("game-1");
    let has_new_owner = async || (site.show(id)["head"]["epoch"] == 2).then_some(());
    POLL.until("the restored provider recovers the match", has_new_owner).await;
}

/// An input reaches the frozen owner and is never resent. The checker also finds it absent from the result.
/// Holds: M-01, M-24, M-34.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frozen_owner_acknowledges_nothing_after_it_wakes() {
    freeze_owner(Kind::Postgres).await;
}

async fn freeze_owner(kind: Kind) {
    let mut site = Site::shared(kind, &[SHORT_LEASE]).await;
    let mut players = Players::start(&site).await;
    let (owner, other) = site.owner(players.id);
    site.game(owner).process.signal("STOP");
    let (client, game) = players.idlers[0].clone();
    let body = skirmish::messages::Input::shoot(1, 0).encode_to_vec().into();
    let input =
        Input { match_id: players.id, session: game.session(), sequence: 1, body, ..Input::default() };
    let stale =
        tokio::spawn(async move { client.request(Protocols::of(Skirmish::MODULE).input, input).await });
    players.play_on().await;

    site.game(owner).process.signal("CONT");
    let old = &site.games[owner];
    POLL.until("the old owner drops the match", async || {
        (old.status().await["matches"][0]["matches"] == 0).then_some(())
    })
    .await;
    let reply = stale.await.unwrap();
    assert!(reply.is_err(), "{reply:?}");
    players.play_on().await;
    assert_eq!(site.owner(players.id).0, other);
    players.finish(&site, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_kill_and_freeze_needs_mongodb() {
    other_provider_takes_over(Kind::SHARDED, &[SHORT_LEASE]).await;
    freeze_owner(Kind::SHARDED).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_cluster_faults_needs_mongodb() {
    let mut site = Site::shared(Kind::Mongodb(Layout::Redundant), &[]).await;
    let mut players = Players::start(&site).await;
    let cluster = site.server.as_mut().unwrap().mongodb.as_mut().unwrap();
    for fault in Fault::ALL {
        println!("{fault:?}");
        cluster.inject(fault, "skirmish").unwrap();
        players.patience = patience_after(fault);
        players.play_on().await;

        cluster.heal().unwrap();
        players.patience = PATIENCE;
        players.play_on().await;
    }
    players.finish(&site, 1).await;
}
