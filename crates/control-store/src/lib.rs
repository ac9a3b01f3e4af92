//! The store that control instances share: JSON values in key order, changed by compare-and-set. The registry,
//! tasks, operators and the audit log are built on it. It has no clock, so it expires nothing.
//!
//! | module | purpose |
//! |---|---|
//! | `write` | one atomic change |
//! | `records` | memory, redb, PostgreSQL, MariaDB, MySQL and MongoDB, through the backends of `storage` |
//! | `redis` | Redis, with its replicas and Sentinels |
//!
//! All pass the same suite, `tests/contract.rs`.

mod records;
#[cfg(feature = "redis")]
mod redis;
mod write;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
pub use storage::DatabaseSettings;
use storage::{Backend, Database, LocalError, LocalKind, StoreError};

pub use write::{KEY_BYTES_MAX, VALUE_BYTES_MAX, Write, ascending, descending};

/// The time limit of one operation.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of rows of one query.
const PAGE_ROWS_MAX: usize = 500;
/// Maximum number of rows that [`Store::scan_all`] returns.
pub const SCAN_ROWS_MAX: usize = 100_000;
/// Maximum number of attempts of [`Store::update`].
const ATTEMPTS_MAX: u32 = 40;
/// The format of the keys and values. A store with a later one is rejected.
const FORMAT: u32 = 1;

/// A store error. After `Unavailable`, a write may or may not have been applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error("the control store is unavailable: {0}")]
    Unavailable(String),
    /// The settings are invalid, or the store rejects them.
    #[error("failed to open the control store: {0}")]
    Setting(String),
    #[error("failed to write to the control store: {0}")]
    Limit(String),
    #[error("failed to decode {key:?} in the control store: {cause}")]
    Damaged { key: String, cause: String },
}

/// A stored value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row<T> {
    pub key: String,
    /// Differs after each write of the key, and is never 0. Only equality has a meaning.
    pub version: u64,
    pub value: T,
}

/// The decision of an [`update`](Store::update).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Update<T> {
    Keep,
    Put(T),
    Delete,
}

/// The settings of a replicated Redis.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct RedisOptions {
    /// The number of replicas that must have a write before it is acknowledged. `None`: 1 with Sentinel or once the
    /// store has had a replica, and otherwise 0.
    pub replicas: Option<u8>,
    /// The password of the Sentinels. `None`: one that demands a login gets that of the data servers.
    pub sentinel_password: Option<String>,
}

/// A connection to a store. Clones share it.
#[derive(Clone)]
pub struct Store(Engine);

#[derive(Clone)]
enum Engine {
    Records(Arc<dyn Backend>),
    #[cfg(feature = "redis")]
    Redis(Arc<redis::Redis>),
}

impl Store {
    /// Returns an empty store that ends with the process.
    ///
    /// # Errors
    ///
    /// Its thread cannot be spawned.
    pub fn memory() -> Result<Self, Error> {
        Self::local(LocalKind::Memory, Path::new(""))
    }

    /// Opens or creates a redb store in `dir`, which one process can use at a time. Only its owner can read a new directory.
    ///
    /// # Errors
    ///
    /// The directory is in use, is not writable, or holds another kind of store.
    pub async fn embedded(dir: &Path) -> Result<Self, Error> {
        // It will hold password hashes. If this fails, opening the store reports the cause.
        let _ = platform::files::private_dirs().recursive(true).create(dir);
        Self::local(LocalKind::Redb, dir)?.checked().await
    }

    /// Connects to PostgreSQL, MariaDB, MySQL or MongoDB, and creates missing tables.
    ///
    /// # Errors
    ///
    /// The settings are invalid, or the server is unavailable.
    pub async fn database(settings: &DatabaseSettings) -> Result<Self, Error> {
        let database = Database::open(settings).await.map_err(records::open_error)?;
        Self::over(Arc::new(database)).checked().await
    }

    /// Connects to Redis. `prefix` begins the names of the three keys that the store uses.
    ///
    /// # Errors
    ///
    /// The settings are invalid, the server is unavailable, or the feature `redis` is off.
    pub async fn redis(settings: &DatabaseSettings, prefix: &str) -> Result<Self, Error> {
        Self::redis_with(settings, prefix, &RedisOptions::default()).await
    }

    /// Like [`redis`](Self::redis), with settings for replication.
    ///
    /// # Errors
    ///
    /// As [`redis`](Self::redis).
    #[cfg_attr(not(feature = "redis"), allow(unused_variables, reason = "only Redis has options"))]
    pub async fn redis_with(
        settings: &DatabaseSettings,
        prefix: &str,
        options: &RedisOptions,
    ) -> Result<Self, Error> {
        #[cfg(feature = "redis")]
        return Self(Engine::Redis(Arc::new(redis::Redis::open(settings, prefix, options).await?)))
            .checked()
            .await;
        #[cfg(not(feature = "redis"))]
        Err(Error::Setting(format!(
            "this program was built without Redis support ({settings:?}, prefix {prefix:?})"
        )))
    }

    /// Validates the settings of [`redis`](Self::redis) without connecting.
    ///
    /// # Errors
    ///
    /// Returns the cause.
    pub fn check_redis(settings: &DatabaseSettings) -> Result<(), String> {
        #[cfg(feature = "redis")]
        return redis::Primary::new(settings, &RedisOptions::default())
            .map(drop)
            .map_err(|error| format!("is not a valid Redis URL: {error}"));
        #[cfg(not(feature = "redis"))]
        Err(format!("this program was built without Redis support ({settings:?})"))
    }

    /// Returns the `HOST:PORT` addresses of a Redis URL that are reached over TCP without TLS. A URL that
    /// [`check_redis`](Self::check_redis) refuses has none.
    #[cfg_attr(not(feature = "redis"), allow(unused_variables, reason = "every URL is refused"))]
    pub fn plaintext_redis_addresses(url: &str) -> Vec<String> {
        #[cfg(feature = "redis")]
        return redis::Primary::new(&DatabaseSettings::new(url), &RedisOptions::default())
            .map(|primary| primary.plaintext_addresses())
            .unwrap_or_default();
        #[cfg(not(feature = "redis"))]
        Vec::new()
    }

    /// Returns a store in any record storage.
    pub fn over(backend: Arc<dyn Backend>) -> Self {
        Self(Engine::Records(backend))
    }

    /// Returns whether the store is in a record storage that has no other user.
    pub fn is_exclusive(&self) -> bool {
        matches!(&self.0, Engine::Records(backend) if backend.is_exclusive())
    }

    /// Returns the chunks of an online backup, or `None` if the store is on a server.
    pub fn backup(&self) -> Option<storage::BackupSource> {
        match &self.0 {
            Engine::Records(backend) => backend.backup(),
            #[cfg(feature = "redis")]
            Engine::Redis(_) => None,
        }
    }

    /// Returns the server settings that put acknowledged writes at risk.
    pub fn warnings(&self) -> Vec<String> {
        match &self.0 {
            Engine::Records(_) => Vec::new(),
            #[cfg(feature = "redis")]
            Engine::Redis(redis) => redis.warnings.clone(),
        }
    }

    /// # Errors
    ///
    /// The store is unavailable, or the value is not a `T`.
    pub async fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<Row<T>>, Error> {
        self.load(key).await?.map(decode).transpose()
    }

    /// Returns up to `count` rows whose keys begin with `prefix` and follow the key `after`, in ascending order.
    ///
    /// # Errors
    ///
    /// As [`get`](Self::get).
    pub async fn scan<T: DeserializeOwned>(
        &self,
        prefix: &str,
        after: Option<&str>,
        count: usize,
    ) -> Result<Vec<Row<T>>, Error> {
        let mut rows: Vec<Row<T>> = Vec::new();
        // The backends of `storage` read past the prefix, so the first page is small.
        let mut page_rows = if count <= PAGE_ROWS_MAX { count } else { 16 };
        while rows.len() < count {
            let after = rows.last().map(|row| row.key.as_str()).or(after).filter(|after| *after >= prefix);
            let wanted = page_rows.min(count - rows.len());
            let page = match &self.0 {
                Engine::Records(backend) => timed(records::scan(&**backend, prefix, after, wanted)).await?,
                #[cfg(feature = "redis")]
                Engine::Redis(redis) => timed(redis.scan(prefix, after, wanted)).await?,
            };
            let is_last = page.len() < wanted;
            for row in page {
                rows.push(decode(row)?);
            }
            if is_last {
                break;
            }
            page_rows = (page_rows * 4).min(PAGE_ROWS_MAX);
        }
        Ok(rows)
    }

    /// Returns the rows whose keys begin with `prefix`, at most [`SCAN_ROWS_MAX`].
    ///
    /// # Errors
    ///
    /// As [`get`](Self::get).
    pub async fn scan_all<T: DeserializeOwned>(&self, prefix: &str) -> Result<Vec<Row<T>>, Error> {
        self.scan(prefix, None, SCAN_ROWS_MAX).await
    }

    /// Applies a write atomically and durably. Returns false, and changes nothing, if its guard has another version
    /// than expected or another writer has locked it.
    ///
    /// # Errors
    ///
    /// The write exceeds a limit, or the store is unavailable.
    pub async fn commit(&self, write: Write) -> Result<bool, Error> {
        let version = write.validate()?;
        let applied = match &self.0 {
            Engine::Records(backend) => timed(records::commit(&**backend, &write, version)).await?,
            #[cfg(feature = "redis")]
            Engine::Redis(redis) => timed(redis.commit(&write, version)).await?,
        };
        // A write that was resent after a lost reply fails against its own first attempt. Both engines confirm
        // a resent write with the replicas.
        Ok(applied || self.load(&write.guard.key).await?.is_some_and(|row| row.version == version))
    }

    /// Rewrites a row with the same bytes, so that the write that created it is durable. A write that is found after
    /// its commit returned an error may be missing on the replicas. Returns false if the row has changed.
    ///
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn confirm(&self, key: &str, version: u64) -> Result<bool, Error> {
        let Some(Row { key, value, .. }) = self.load(key).await? else { return Ok(false) };
        let guard = write::Change { key, value: Some(value) };
        self.commit(Write { guard, expected: version, others: Vec::new() }).await
    }

    /// Reads `key`, and applies the decision of `decide` if the key is unchanged; otherwise it starts again.
    ///
    /// # Errors
    ///
    /// As [`get`](Self::get) and [`commit`](Self::commit).
    pub async fn update<T: Serialize + DeserializeOwned, R>(
        &self,
        key: &str,
        mut decide: impl FnMut(Option<T>) -> (Update<T>, R),
    ) -> Result<R, Error> {
        let began = tokio::time::Instant::now();
        for attempt in 0..ATTEMPTS_MAX {
            let row = self.get(key).await?;
            let version = row.as_ref().map_or(0, |row| row.version);
            let (write, result) = match decide(row.map(|row| row.value)) {
                (Update::Put(value), result) => (Write::put(key, version, &value), result),
                (Update::Delete, result) if version != 0 => (Write::delete(key, version), result),
                (Update::Keep | Update::Delete, result) => return Ok(result),
            };
            if self.commit(write).await? {
                return Ok(result);
            }
            if attempt > 0 {
                // The elapsed time serves as jitter. Unlike a random number, it repeats in a simulation.
                let jitter = u64::from(began.elapsed().subsec_nanos()) * 7_919;
                tokio::time::sleep(Duration::from_micros(jitter % (1_009 << attempt.min(7)))).await;
            }
        }
        Err(Error::Unavailable(format!(
            "{ATTEMPTS_MAX} attempts to write {key:?} conflicted with other writers"
        )))
    }

    fn local(kind: LocalKind, dir: &Path) -> Result<Self, Error> {
        storage::open(kind, dir).map(Self::over).map_err(|error| match error {
            // A supervisor must keep restarting the instance until the disk has room.
            LocalError::Store(StoreError::Full { .. }) => Error::Unavailable(error.to_string()),
            _ => Error::Setting(error.to_string()),
        })
    }

    /// Records the format in a new store, and rejects a later one. Only [`over`](Self::over) needs this call.
    ///
    /// # Errors
    ///
    /// The store is unavailable, or has a later format.
    pub async fn checked(self) -> Result<Self, Error> {
        let stamp =
            |found: Option<u32>| found.map_or((Update::Put(FORMAT), FORMAT), |found| (Update::Keep, found));
        match self.update("format", stamp).await? {
            ..=FORMAT => Ok(self),
            later => Err(Error::Setting(format!(
                "it has format {later}, and this release reads {FORMAT}; upgrade it"
            ))),
        }
    }

    async fn load(&self, key: &str) -> Result<Option<Row<Bytes>>, Error> {
        if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
            return Ok(None);
        }
        match &self.0 {
            Engine::Records(backend) => timed(records::load(&**backend, key)).await,
            #[cfg(feature = "redis")]
            Engine::Redis(redis) => timed(redis.load(key)).await,
        }
    }
}

async fn timed<T>(operation: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let result = tokio::time::timeout(TIMEOUT, operation).await;
    let result = result.unwrap_or_else(|_| Err(Error::Unavailable(format!("no reply within {TIMEOUT:?}"))));
    result.inspect_err(|_| metrics::counter!("linkstead_control_store_errors_total").increment(1))
}

fn decode<T: DeserializeOwned>(Row { key, version, value }: Row<Bytes>) -> Result<Row<T>, Error> {
    match serde_json::from_slice(&value) {
        Ok(value) => Ok(Row { key, version, value }),
        Err(error) => Err(Error::Damaged { key, cause: error.to_string() }),
    }
}
