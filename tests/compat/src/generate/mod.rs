//! Writes the fixtures in the format of the code that this package is built with.

mod fair;
mod live;

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base::{Epoch, Fence, NodeId};
use node::admin::Change;
use servers::program::{find, run};
use service_manager::config::StoreKind;
use tables::backend::{Database, DatabaseSettings, LocalKind, LocalOptions};
use tables::{Backend, Error};
use wire::cache::mode::{MODIFY, SHARE};

use crate::TIMEOUT;
use crate::cache::{self, Provider};
use crate::manager::{Manager, claim};
use crate::records::{Game, Item, Mail, Player, Position, large_value};

/// Writes one archive for each fixture into `output`. `linkstead` is the CLI binary of the same commit.
///
/// # Errors
/// Fails if `output` exists: released fixtures are never overwritten.
pub async fn all(linkstead: &Path, output: &Path) -> Result<()> {
    std::fs::create_dir(output).with_context(|| format!("failed to create {}", output.display()))?;
    let scratch = tempfile::tempdir()?;
    let path = |name: &str| scratch.path().join(name);

    records(tables::backend::open(LocalKind::Sled, &path("records-sled"))?).await?;
    records(tables::backend::open(LocalKind::Redb, &path("records-redb"))?).await?;
    unapplied_journal(&path("records-redb-journal")).await?;
    sql_dump(servers::Kind::Postgres, &path("records-postgres.sql")).await?;
    sql_dump(servers::Kind::Mariadb, &path("records-mariadb.sql")).await?;
    let source = tempfile::tempdir()?;
    records(tables::backend::open(LocalKind::Redb, source.path())?).await?;
    run(Command::new(linkstead).args(["store", "export"]).arg(source.path()).arg(path("records.export")))?;

    service_manager(StoreKind::Sled, &path("service-manager-sled"), None).await?;
    service_manager(StoreKind::Redb, &path("service-manager-redb"), None).await?;
    let backup = path("service-manager.snapshot");
    service_manager(StoreKind::Raft, &path("service-manager-raft"), Some(&backup)).await?;
    global_cache(&path("global-cache-raft")).await?;
    live::all(scratch.path()).await?;
    fair::all(scratch.path()).await?;
    pack(scratch.path(), output)
}

/// Like [`all`], for the `fair-` fixtures alone.
///
/// # Errors
/// Fails if `output` exists.
pub async fn fair(output: &Path) -> Result<()> {
    std::fs::create_dir(output).with_context(|| format!("failed to create {}", output.display()))?;
    let scratch = tempfile::tempdir()?;
    fair::all(scratch.path()).await?;
    pack(scratch.path(), output)
}

fn pack(scratch: &Path, output: &Path) -> Result<()> {
    for entry in std::fs::read_dir(scratch)? {
        let name = entry?.file_name();
        let mut tar = Command::new("tar");
        tar.args(["--sort=name", "--mtime=@0", "--owner=0", "--group=0", "--numeric-owner", "-czf"]);
        tar.arg(output.join(format!("{}.tar.gz", name.display())));
        run(tar.arg("-C").arg(scratch).arg(name))?;
    }
    Ok(())
}

async fn records(backend: Arc<dyn Backend>) -> Result<()> {
    let Game { db, players, items, arena } = Game::open(backend.clone(), 5).await?;
    // Delivery always fails, so the entry stays in the outbox.
    let mail = db.outbox_to("mail", |_, _: Mail| async { Err::<(), _>("recipient unavailable") })?;
    let item_ids = db.auto_key("item");
    let alice = Player {
        coins: 100,
        titles: vec!["founder".to_owned(), "勇者".to_owned()],
        skills: [("archery".to_owned(), 3), ("fishing".to_owned(), 12)].into(),
        position: Some(Position { x: -4, y: 2.5 }),
    };
    db.run(|tx| {
        players.put(tx, &"alice".to_owned(), alice.clone())?;
        for (name, coins) in [("Alice", 0), ("bob", i64::MIN), ("deleted", 1), ("玩家", 7)] {
            players.put(tx, &name.to_owned(), Player { coins, ..Player::default() })?;
        }
        for (slot, data) in [(-1, vec![0, b'\'', b'\\', 0xff]), (0, Vec::new()), (1, large_value())] {
            items.put(tx, &(1, slot), Item { data })?;
        }
        items.put(tx, &(u64::MAX, i32::MIN), Item { data: vec![9] })
    })
    .await?;
    db.run(|tx| {
        players.get_or_default(tx, &"alice".to_owned())?.coins += 50;
        players.remove(tx, &"deleted".to_owned())?;
        players.remove_later(tx, &"bob".to_owned(), Duration::from_secs(365 * 24 * 3_600))?;
        for (name, points) in [("alice", 30), ("bob", -5), ("玩家", 70)] {
            arena.update(tx, &name.to_owned(), points)?;
        }
        item_ids.next(tx)?;
        mail.send(tx, Mail { text: "welcome".to_owned() })?;
        Ok::<_, Error>(())
    })
    .await?;
    db.stop().await;
    Ok(backend.raise_fence(Some(NodeId::new("evicted-1")?), Fence::new(Epoch(50), 3)).await?)
}

/// Copies a store while it is open, so that its records are only in the journal.
async fn unapplied_journal(data_dir: &Path) -> Result<()> {
    let source = tempfile::tempdir()?;
    let mut options = LocalOptions::default();
    options.journal = Some(true);
    let backend = tables::backend::open_with(LocalKind::Redb, source.path(), &options)?;
    records(backend.clone()).await?;
    run(Command::new("cp").arg("-r").arg(source.path()).arg(data_dir)).map(drop)
}

async fn sql_dump(kind: servers::Kind, file: &Path) -> Result<()> {
    let server = servers::Server::start(kind)?;
    let url = server.create("game")?;
    records(Arc::new(Database::open(&DatabaseSettings::new(&url)).await?)).await?;
    dump(kind, &url, file)
}

fn dump(kind: servers::Kind, url: &str, file: &Path) -> Result<()> {
    let dump = match kind {
        servers::Kind::Postgres => run(Command::new(find("pg_dump")?).args(["--no-owner", url]))?,
        servers::Kind::Mongodb(_) => anyhow::bail!("MongoDB has no SQL dump"),
        servers::Kind::Mariadb => {
            let port = url.rsplit([':', '/']).nth(1).context("the database URL has no port")?;
            let mut dump = Command::new(find("mariadb-dump")?);
            dump.args(["--no-defaults", "--hex-blob", "--skip-comments", "-h", "127.0.0.1", "-P", port]);
            run(dump.args(["-u", "root"]).args(url.rsplit('/').next()))?
        }
    };
    // Older clients and servers reject these lines, and they carry no data.
    let unportable = ["\\restrict", "\\unrestrict", "SET transaction_timeout", "/*M!999999", "/*!999999"];
    let lines = dump.lines().filter(|line| !unportable.iter().any(|start| line.starts_with(start)));
    Ok(std::fs::write(file, lines.flat_map(|line| [line, "\n"]).collect::<String>())?)
}

/// With `backup`, takes a Raft snapshot halfway and copies it there.
async fn service_manager(store: StoreKind, data_dir: &Path, backup: Option<&Path>) -> Result<()> {
    let mut manager = Manager::start(store, data_dir, 1_000)?;
    manager.loaded().await?;
    let first = manager.join("game-1")?;
    first.epoch().await?;
    let _timers = first.name_offline("timers");
    ensure!(claim(&first, "ticket/1", "alice").await?, "failed to claim ticket/1: already taken");
    first.allocate_ids("guild", 10, TIMEOUT).await?;
    first.allocate_ids("match", 500, TIMEOUT).await?;
    if let Some(backup) = backup {
        let raft = manager.admin().await?.group(Change::Snapshot).await?;
        std::fs::copy(raft["snapshot_file"].as_str().context("no snapshot was written")?, backup)?;
    }
    let second = manager.join("game-2")?;
    second.epoch().await?;
    ensure!(claim(&second, "ticket/2", "bob").await?, "failed to claim ticket/2: already taken");
    second.allocate_ids("guild", 5, TIMEOUT).await?;
    manager.stop().await
}

async fn global_cache(data_dir: &Path) -> Result<()> {
    let server = cache::start(data_dir, 7).await?;
    let mut first = Provider::login(&server, "game-1", 11).await?;
    first.acquire("role/1", MODIFY).await?;
    first.acquire("role/2", SHARE).await?;
    server.group().context("the global cache has no Raft group")?.operate(Change::Snapshot).await?;
    let mut second = Provider::login(&server, "game-2", 12).await?;
    second.acquire("role/2", SHARE).await?;
    let mut evicted = Provider::login(&server, "game-3", 13).await?;
    evicted.acquire("role/3", MODIFY).await?;
    // A login with a newer epoch evicts the node's previous session.
    let mut restarted = Provider::login(&server, "game-3", 14).await?;
    restarted.acquire("role/4", MODIFY).await?;
    server.stop().await;
    Ok(())
}
