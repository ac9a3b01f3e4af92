//! Offline tools that use `tables` and `store` without a provider.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use base::{Epoch, NodeId, Span};
use linkstead::{Arbiter, BackendKind, Durability, Isolation, RecordsConfig, TxOptions};
use node::config::{Size, Time};
use store::dump::Counted;
use tables::{Db, Local, Settings};

use crate::messages::Stock;

pub fn config(data_dir: PathBuf) -> RecordsConfig {
    RecordsConfig {
        backend: BackendKind::Redb,
        url: String::new(),
        password_file: PathBuf::new(),
        ca_file: PathBuf::new(),
        connections: 4,
        statement_timeout: Time::secs(5),
        data_dir,
        arbiter: Arbiter::Embedded,
        cache_max: Size::mib(64),
        flush_interval: Time(Duration::from_millis(20)),
    }
}

pub fn is_shared(config: &RecordsConfig) -> bool {
    match (config.backend, config.arbiter) {
        (BackendKind::Postgres | BackendKind::Mysql, Arbiter::Directory) => true,
        (BackendKind::Memory | BackendKind::Sled | BackendKind::Redb, _) | (_, Arbiter::Embedded) => false,
    }
}

pub fn isolation_name(level: Isolation) -> &'static str {
    match level {
        Isolation::Serializable => "serializable",
        Isolation::Snapshot => "snapshot",
        Isolation::Dirty => "dirty",
    }
}

pub fn is_persistent(durability: Durability) -> bool {
    match durability {
        Durability::Memory => false,
        Durability::Grouped | Durability::Sync | Durability::Outbox => true,
    }
}

/// Counts the stocks of one guild. The types of `linkstead` and `tables` must be the same types.
pub async fn count_stocks(opened: &store::Opened, guild: u32) -> Result<usize> {
    let settings = Settings::new(NodeId::new("tool-1")?);
    let db: linkstead::Db = Db::embedded(settings, Arc::new(Local::new(opened)?), Epoch(1))?;
    let stocks: tables::Table<(u32, u8), Stock> = db.table()?;
    db.registered().await?;
    db.run(|tx| stocks.put(tx, &(guild, 0), Stock { wood: 1 })).await?;
    let options =
        TxOptions { level: Isolation::Dirty, durability: Durability::Memory, timeout: Span::secs(1) };
    db.run_with(options, |tx: &mut tables::Tx| stocks.contains(tx, &(guild, 0))).await?;
    let rows = stocks.scan_prefix(&(guild,), None, 100).await?;
    db.stop().await;
    Ok(rows.len())
}

/// Marks a store as backed up and exports it. Returns the number of records and bytes.
pub fn back_up(data_dir: &Path, file: &Path) -> Result<(u64, u64), store::StoreError> {
    let options = store::Options { cache_bytes: 1 << 20, open_timeout: Duration::from_secs(10) };
    let opened = store::open(data_dir, store::Kind::Redb, &options)?;
    let mut batch = store::Batch::default();
    batch.put("backup", "done");
    opened.store.write(&batch, store::Durability::Durable)?;
    let Counted { records, bytes } = store::dump::export(&opened, file)?;
    Ok((records, bytes))
}
