//! Record fixtures: the same data set in each storage backend and in an export file.

use std::sync::Arc;

use anyhow::{Context, Result};
use base::{Epoch, Fence, NodeId};
use linkstead_compat_tests::TIMEOUT;
use linkstead_compat_tests::records::{Game, Item, Mail, NODE, Player, Position, large_value};
use tables::backend::{Batch, Csn, Database, DatabaseSettings, LocalKind};
use tables::{Backend, BackendError, Db, Error, Key, Record, Settings, TableId};

use crate::Fixture;

#[tokio::test]
async fn v1_sled_records_are_readable_and_writable() -> Result<()> {
    let fixture = Fixture::unpack("v1", "records-sled")?;
    check(tables::backend::open(LocalKind::Sled, &fixture.path)?).await
}

#[tokio::test]
async fn v1_redb_records_are_readable_and_writable() -> Result<()> {
    let fixture = Fixture::unpack("v1", "records-redb")?;
    check(tables::backend::open(LocalKind::Redb, &fixture.path)?).await
}

#[tokio::test]
async fn v2_redb_journal_is_applied() -> Result<()> {
    let fixture = Fixture::unpack("v2", "records-redb-journal")?;
    check(tables::backend::open(LocalKind::Redb, &fixture.path)?).await
}

#[tokio::test]
async fn v1_postgres_records_are_readable_and_writable() -> Result<()> {
    check_sql(servers::Kind::Postgres, "records-postgres.sql").await
}

#[tokio::test]
async fn v1_mariadb_records_are_readable_and_writable() -> Result<()> {
    check_sql(servers::Kind::Mariadb, "records-mariadb.sql").await
}

#[tokio::test]
async fn v2_records_are_readable_and_writable_needs_mongodb() -> Result<()> {
    let fixture = Fixture::unpack("v2", "records-mongodb.jsonl")?;
    let server = servers::Server::start(servers::Kind::REPLICA_SET)?;
    for insert in std::fs::read_to_string(&fixture.path)?.lines() {
        server.sql("game", insert)?;
    }
    check(Arc::new(Database::open(&DatabaseSettings::new(&server.url("game"))).await?)).await
}

#[tokio::test]
async fn v1_export_imports_into_sled_and_redb() -> Result<()> {
    let fixture = Fixture::unpack("v1", "records.export")?;
    for (kind, local) in [(store::Kind::Sled, LocalKind::Sled), (store::Kind::Redb, LocalKind::Redb)] {
        let data_dir = fixture.scratch.path().join(kind.as_str());
        store::dump::import(&fixture.path, &data_dir, kind, &store::Options::default())?;
        check(tables::backend::open(local, &data_dir)?).await?;
    }
    Ok(())
}

#[tokio::test]
async fn v2_commit_log_is_applied() -> Result<()> {
    let fixture = Fixture::unpack("v2", "commit-log.export")?;
    let data_dir = fixture.scratch.path().join("redb");
    store::dump::import(&fixture.path, &data_dir, store::Kind::Redb, &store::Options::default())?;
    let backend = tables::backend::open(LocalKind::Redb, &data_dir)?;
    let accounts = || backend.scan(TableId(201), std::ops::Bound::Unbounded, 10);
    assert_eq!(accounts().await?[0].1.value[..], [8, 29]);
    tables::commit_log::apply_all(&*backend).await?;
    assert_eq!(accounts().await?[0].1.value[..], [8, 30]);
    Ok(())
}

async fn check_sql(kind: servers::Kind, name: &str) -> Result<()> {
    let (_server, url) = Fixture::unpack("v1", name)?.restore(kind)?;
    let settings = DatabaseSettings { timeout: TIMEOUT, ..DatabaseSettings::new(&url) };
    check(Arc::new(Database::open(&settings).await?)).await
}

async fn check(backend: Arc<dyn Backend>) -> Result<()> {
    check_metadata(&*backend).await?;
    check_schema(backend.clone()).await?;
    let game = Game::open(backend.clone(), 7).await?;
    check_values(&game).await?;
    check_pending_work(&game).await?;
    let alice = "alice".to_owned();
    run(&game.db, |tx| game.players.get_or_default(tx, &alice).map(|player| player.coins += 1)).await?;
    game.db.stop().await;

    let game = Game::open(backend, 8).await?;
    let player = run(&game.db, |tx| game.players.get(tx, &alice)).await?;
    assert_eq!(player.map(|player| player.coins), Some(151));
    game.db.stop().await;
    Ok(())
}

/// Runs a transaction with a timeout that a busy machine does not reach.
async fn run<T>(db: &Db, code: impl FnMut(&mut tables::Tx) -> Result<T, Error>) -> Result<T, Error> {
    db.run_with(tables::Options { timeout: TIMEOUT.into(), ..tables::Options::default() }, code).await
}

/// Checks a record's version, the writer's commit watermark and the fencing token of an evicted node.
async fn check_metadata(backend: &dyn Backend) -> Result<()> {
    let rows = backend.scan(TableId(1), std::ops::Bound::Unbounded, 10).await?;
    let versions: Vec<_> = rows.iter().map(|(_, row)| (row.granted.epoch.0, row.version)).collect();
    assert_eq!(versions, [(5, 1), (5, 2), (5, 1), (5, 1)]);
    let (fence, csn) = backend.durable(NodeId::new(NODE)?).await?.context("the watermark is missing")?;
    assert_eq!(fence, Fence::new(Epoch(5), 1));
    assert!(csn >= Csn(2), "{csn:?}");

    let (node, fence) = (NodeId::new("evicted-1")?, Fence::new(Epoch(50), 2));
    let late = backend.apply(Batch { node, fence, first: Csn(1), last: Csn(1), changes: Vec::new() }).await;
    let minimum = Fence::new(Epoch(50), 3);
    assert!(matches!(late, Err(BackendError::Fenced { below, .. }) if below == minimum), "{late:?}");
    Ok(())
}

/// Checks that the stored schema is still enforced: a field cannot change its type.
async fn check_schema(backend: Arc<dyn Backend>) -> Result<()> {
    #[derive(Clone, PartialEq, prost::Message, Record)]
    #[record(crate = "tables", table = "player", id = 1, key = String, durability = "sync")]
    struct Incompatible {
        #[prost(string, tag = "1")]
        coins: String,
    }

    let db = Db::embedded(Settings::new(NodeId::new(NODE)?), backend, Epoch(6))?;
    let _players = db.table::<String, Incompatible>()?;
    let registered = db.registered().await;
    assert!(matches!(&registered, Err(Error::Schema(why)) if why.contains("coins")), "{registered:?}");
    db.stop().await;
    Ok(())
}

async fn check_values(game: &Game) -> Result<()> {
    let alice = Player {
        coins: 150,
        titles: vec!["founder".to_owned(), "勇者".to_owned()],
        skills: [("archery".to_owned(), 3), ("fishing".to_owned(), 12)].into(),
        position: Some(Position { x: -4, y: 2.5 }),
    };
    let with_coins = |coins| Player { coins, ..Player::default() };
    let players =
        [("Alice", with_coins(0)), ("alice", alice), ("bob", with_coins(i64::MIN)), ("玩家", with_coins(7))];
    check_table(&game.db, &game.players, players.map(|(name, player)| (name.to_owned(), player))).await?;

    let items = [
        ((1, -1), vec![0, b'\'', b'\\', 0xff]),
        ((1, 0), Vec::new()),
        ((1, 1), large_value()),
        ((u64::MAX, i32::MIN), vec![9]),
    ];
    check_table(&game.db, &game.items, items.map(|(key, data)| (key, Item { data }))).await?;

    let top = game.arena.top(10).await?.entries;
    let top: Vec<_> = top.iter().map(|entry| (entry.member.as_str(), entry.score.points)).collect();
    assert_eq!(top, [("玩家", 70), ("alice", 30), ("bob", -5)]);
    // A lookup by member also checks the hash that assigns members to leaderboard partitions.
    for (name, points) in top {
        let score = run(&game.db, |tx| game.arena.score(tx, &name.to_owned())).await?;
        assert_eq!(score, tables::rank::Scored::Is(points.into()));
    }
    Ok(())
}

/// Reads a table by scan, which decodes the stored keys, and by lookup, which encodes them.
async fn check_table<K: Key + PartialEq + std::fmt::Debug, V: Record<Key = K>>(
    db: &Db,
    table: &tables::Table<K, V>,
    expected: impl IntoIterator<Item = (K, V)>,
) -> Result<()> {
    let expected: Vec<_> = expected.into_iter().map(|(key, value)| (key, Arc::new(value))).collect();
    assert!(table.scan(.., 100).await? == expected, "scan of table {} returned other rows", V::TABLE);
    for (key, value) in expected {
        assert!(run(db, |tx| table.get(tx, &key)).await? == Some(value), "{} {key:?} differs", V::TABLE);
    }
    Ok(())
}

/// Checks the ID counter, the delayed removal and the undelivered outbox entry.
async fn check_pending_work(game: &Game) -> Result<()> {
    let item_ids = game.db.auto_key("item");
    assert_eq!(run(&game.db, |tx| item_ids.next(tx)).await?, 17);
    assert!(run(&game.db, |tx| game.players.cancel_removal(tx, &"bob".to_owned())).await?);
    assert!(!run(&game.db, |tx| game.players.cancel_removal(tx, &"alice".to_owned())).await?);

    let (sender, mut delivered) = tokio::sync::mpsc::channel(8);
    let _outbox = game
        .db
        .outbox_to("mail", move |id, mail: Mail| std::future::ready(sender.try_send((id.0, mail.text))))?;
    assert_eq!(tokio::time::timeout(TIMEOUT, delivered.recv()).await?, Some((1, "welcome".to_owned())));
    Ok(())
}
