//! The record type and temporary storages of the records benchmarks.

use std::sync::Arc;

use anyhow::{Context, Result, bail};
use base::{Epoch, NodeId};
use servers::{Kind, Server};
use tables::backend::{self, Database, DatabaseSettings, LocalKind, LocalOptions};
use tables::{Backend, Db, Record, Settings, Table, Tx};
use tempfile::TempDir;

/// A record of two fields, with group commit.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "grouped")]
pub struct Purse {
    #[prost(int64, tag = "1")]
    pub coins: i64,
    #[prost(uint64, tag = "2")]
    pub changes: u64,
}

/// Where the records go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Storage {
    Memory,
    Sled,
    Redb,
    /// redb with its write-ahead journal, as in a new directory.
    Journal,
    /// A private server of Debian's package.
    Postgres,
    /// The same, MariaDB.
    Mysql,
    /// A private sharded cluster, from the `mongod` and `mongos` on the PATH. It needs the feature `mongodb`.
    Mongodb,
}

impl Storage {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Sled => "sled",
            Self::Redb => "redb",
            Self::Journal => "journal",
            Self::Postgres => "postgres",
            Self::Mysql => "mysql",
            Self::Mongodb => "mongodb",
        }
    }

    /// Returns the provider settings that select this storage.
    pub fn settings(self) -> String {
        match self {
            Self::Journal => "provider.records.backend=redb provider.records.journal=true".to_owned(),
            Self::Redb => "provider.records.backend=redb provider.records.journal=false".to_owned(),
            _ => format!("provider.records.backend={}", self.as_str()),
        }
    }

    /// Starts the database server, if this storage needs one.
    pub fn server(self) -> Result<Option<Server>> {
        Ok(match self {
            Self::Memory | Self::Sled | Self::Redb | Self::Journal => None,
            Self::Postgres => Some(Server::start(Kind::Postgres)?),
            Self::Mysql => Some(Server::start(Kind::Mariadb)?),
            Self::Mongodb => Some(Server::start(Kind::SHARDED)?),
        })
    }

    /// Opens an empty local storage in a temporary directory.
    pub fn here(self) -> Result<(Arc<dyn Backend>, TempDir)> {
        let folder = tempfile::tempdir().context("failed to create a directory for the storage")?;
        let kind = match self {
            Self::Memory => LocalKind::Memory,
            Self::Sled => LocalKind::Sled,
            Self::Redb | Self::Journal => LocalKind::Redb,
            Self::Postgres | Self::Mysql | Self::Mongodb => bail!("{} is a server", self.as_str()),
        };
        let mut options = LocalOptions::default();
        options.journal = Some(self == Self::Journal);
        Ok((backend::open_with(kind, &folder.path().join("records"), &options)?, folder))
    }

    /// A new, empty storage; of a server at this URL of an empty database. The folder goes away with it.
    pub async fn open(self, url: Option<&str>) -> Result<(Arc<dyn Backend>, Option<TempDir>)> {
        match url {
            Some(url) => Ok((Arc::new(Database::open(&DatabaseSettings::new(url)).await?), None)),
            None => self.here().map(|(backend, folder)| (backend, Some(folder))),
        }
    }
}

/// Opens a standalone database with an embedded global cache. Lease checks stay enabled.
pub fn alone(backend: Arc<dyn Backend>) -> Result<(Db, Table<u64, Purse>)> {
    let db = Db::embedded(Settings::new(NodeId::new("game-1")?), backend, Epoch(1))?;
    let purses = db.table()?;
    Ok((db, purses))
}

/// The body of every write transaction.
pub fn change(purses: &Table<u64, Purse>, tx: &mut Tx, key: u64) -> Result<(), tables::Error> {
    let purse = purses.get_or_default(tx, &key)?;
    purse.coins += 1;
    purse.changes += 1;
    Ok(())
}
