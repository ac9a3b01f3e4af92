//! A backend on a shared database server: PostgreSQL, MariaDB, MySQL or MongoDB.
//!
//! | module | purpose |
//! |---|---|
//! | `settings` | connection settings |
//! | `url`, `tls` | the parts of a URL, and its TLS parameters |
//! | `hosts` | failover between the hosts of a URL |
//! | `driver` | the interface that each database implements |
//! | `transfer` | export and import |
//! | `apply` | applying a batch, and confirming results that are found in the database |
//! | `claim`, `users` | one process as the database's only user |
//! | `risks` | warnings about unsafe servers |
//! | `work` | the connection pool, with reconnects |
//! | `postgres`, `mysql`, `mongodb` | the drivers |
//!
//! A dedicated thread drives all connections, so they are independent of their callers. Queued loads are
//! batched into one query. Write batches go sequentially through one connection, each as one transaction that
//! checks the writer's fence and each record's grant. Idle transactions are aborted, so a client
//! frozen mid-transaction cannot prevent others from fencing it. Background batches have a connection of their
//! own, which the first of them opens.

mod apply;
pub(crate) mod claim;
pub(crate) mod driver;
#[cfg(any(feature = "postgres", feature = "mysql"))]
mod hosts;
#[cfg(feature = "mongodb")]
mod mongodb;
#[cfg(feature = "mysql")]
mod mysql;
#[cfg(feature = "postgres")]
mod postgres;
mod risks;
pub(crate) mod settings;
#[cfg(any(feature = "postgres", feature = "mysql", feature = "mongodb"))]
mod tls;
pub(crate) mod transfer;
#[cfg(any(feature = "postgres", feature = "mysql", feature = "mongodb"))]
mod url;
pub(crate) mod users;
mod work;

use std::ops::{Bound, Range};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use store::StoreId;
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};

use super::error::FailureKind;
use super::{
    Answer, Applied, Backend, BackendError, Batch, ConditionalWrite, Csn, Order, Stored, TableId, Then,
    conditional,
};
use crate::LOG_TARGET;
use driver::{Driver, Writer};
use settings::{DatabaseKind, DatabaseSettings};
use users::Purpose;
use work::{BackgroundWrite, Request, Write};

/// Maximum number of queued reads; further ones fail with [`BackendError::Busy`]. Each cache miss queues one
/// load.
const READS_MAX: usize = 65_536;
/// Maximum number of queued batches.
const WRITES_MAX: usize = 256;

/// Lock wait timeout of a statement.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(2);
/// Server-side timeout for idle transactions. It is shorter than the global cache's eviction time.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// Keeps records in a database.
pub struct Database {
    name: &'static str,
    batch_time: Option<Duration>,
    statement_timeout: Duration,
    id: StoreId,
    reads: mpsc::Sender<Request>,
    writes: mpsc::Sender<Write>,
    background: mpsc::Sender<BackgroundWrite>,
    write_connections: Arc<AtomicU64>,
    runtime: Handle,
    /// The epoch of this process's claim, or 0.
    claim_epoch: AtomicU64,
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Database").field("name", &self.name).field("id", &self.id).finish_non_exhaustive()
    }
}

impl Database {
    /// Connects, and creates the tables if they do not exist.
    ///
    /// # Errors
    ///
    /// [`Database`](BackendError::Database). `Setting` and `Denied`
    /// need operator action; other kinds may be transient.
    pub fn open(settings: &DatabaseSettings) -> Answer<'_, Self> {
        Self::open_for(settings, Purpose::Share)
    }

    /// Like [`open`](Self::open), which is for [`Purpose::Share`].
    ///
    /// # Errors
    ///
    /// As [`open`](Self::open).
    pub fn open_for(settings: &DatabaseSettings, purpose: Purpose) -> Answer<'_, Self> {
        // Boxed, so that the drivers are compiled here and not in each crate that opens a database.
        Box::pin(Self::open_by_kind(settings, purpose))
    }

    #[cfg_attr(
        not(any(feature = "postgres", feature = "mysql", feature = "mongodb")),
        expect(unused_variables, reason = "only a driver needs the purpose")
    )]
    async fn open_by_kind(settings: &DatabaseSettings, purpose: Purpose) -> Result<Self, BackendError> {
        if settings.is_mongodb() {
            #[cfg(not(feature = "mongodb"))]
            return Err(settings.not_built("mongodb"));
            #[cfg(feature = "mongodb")]
            return Self::over(mongodb::Mongodb::new(settings)?, settings, purpose).await;
        }
        match settings.kind()? {
            #[cfg(feature = "postgres")]
            DatabaseKind::Postgres => Self::over(postgres::Postgres::new(settings)?, settings, purpose).await,
            #[cfg(feature = "mysql")]
            DatabaseKind::Mysql => Self::over(mysql::Mysql::new(settings)?, settings, purpose).await,
            #[cfg(not(all(feature = "postgres", feature = "mysql")))]
            other => Err(settings.not_built(other.as_str())),
        }
    }

    async fn over<D: Driver>(
        driver: D,
        settings: &DatabaseSettings,
        purpose: Purpose,
    ) -> Result<Self, BackendError> {
        let (reads, asked) = mpsc::channel(READS_MAX);
        let (writes, written) = mpsc::channel(WRITES_MAX);
        let (background, in_background) = mpsc::channel(WRITES_MAX);
        let (opened, opening) = oneshot::channel();
        let connections = settings.connections.max(1);
        let write_connections = Arc::new(AtomicU64::new(0));
        let written = (written, write_connections.clone());
        let thread = move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => {
                let all = tokio::task::LocalSet::new();
                let work = work::run(driver, purpose, connections, asked, written, in_background, opened);
                all.block_on(
                    &runtime,
                    node::watchdog::watch_thread(D::NAME, node::watchdog::Runs::Framework, work),
                );
            }
            // The caller sees the closed channel.
            Err(error) => {
                tracing::error!(target: LOG_TARGET, %error, "failed to create the database runtime")
            }
        };
        let no_thread =
            |error: std::io::Error| other(format!("failed to spawn the database thread: {error}"));
        std::thread::Builder::new().name(D::NAME.into()).spawn(thread).map_err(no_thread)?;
        let (id, runtime) = opening.await.unwrap_or_else(|_| Err(ended()))?;
        let database = Self {
            name: D::NAME,
            batch_time: D::BATCH_TIME,
            statement_timeout: settings.timeout,
            id,
            reads,
            writes,
            background,
            write_connections,
            runtime,
            claim_epoch: AtomicU64::new(0),
        };
        // A server that hides its variables is still usable.
        for warning in database.warnings().await.unwrap_or_default() {
            tracing::warn!(target: LOG_TARGET, "{warning}");
        }
        Ok(database)
    }

    fn ask<T: Send + 'static>(&self, ask: impl FnOnce(work::Reply<T>) -> Request) -> Answer<'_, T> {
        let (reply, answer) = oneshot::channel();
        let sent = sent(self.reads.try_send(ask(reply)), READS_MAX);
        Box::pin(async move {
            sent?;
            answer.await.unwrap_or_else(|_| Err(ended()))
        })
    }

    /// Queues a write unless it is invalid.
    fn write<T: Send + 'static>(
        &self,
        checked: Result<(), BackendError>,
        write: impl FnOnce(work::Reply<T>) -> Write,
    ) -> Answer<'_, T> {
        let (reply, answer) = oneshot::channel();
        let sent = checked.and_then(|()| sent(self.writes.try_send(write(reply)), WRITES_MAX));
        Box::pin(async move {
            sent?;
            answer.await.unwrap_or_else(|_| Err(ended()))
        })
    }

    /// Lists the nodes that have written or were fenced.
    pub async fn writers(&self) -> Result<Vec<Writer>, BackendError> {
        self.ask(|reply| Request::Writers { only: None, reply }).await
    }

    /// Returns the known risks of this server and its settings. [`open`](Self::open) logs them.
    pub async fn warnings(&self) -> Result<Vec<&'static str>, BackendError> {
        let variables = self.ask(|reply| Request::Variables { reply }).await?;
        Ok(variables.iter().filter_map(|(name, value)| risks::warning(name, value)).collect())
    }

    /// Returns the risk of a server without a synchronous standby. [`open`](Self::open) does not log it, because
    /// that is normal in development, and a hosted server may replicate its disk instead.
    pub async fn standby_warning(&self) -> Result<Option<&'static str>, BackendError> {
        Ok(risks::standby(&self.ask(|reply| Request::Variables { reply }).await?))
    }

    /// The tables that hold records.
    pub async fn tables(&self) -> Result<Vec<TableId>, BackendError> {
        let mut tables = self.ask(|reply| Request::Tables { reply }).await?;
        // The claim is not data: an export must not carry it into another database.
        tables.retain(|table| *table != claim::TABLE);
        Ok(tables)
    }
}

fn sent<T>(sent: Result<(), TrySendError<T>>, max: usize) -> Result<(), BackendError> {
    sent.map_err(|error| match error {
        TrySendError::Full(_) => BackendError::Busy { waiting: max },
        TrySendError::Closed(_) => ended(),
    })
}

/// For a database that has no id yet.
#[cfg(any(feature = "postgres", feature = "mysql", feature = "mongodb"))]
fn fresh_id() -> Result<StoreId, BackendError> {
    StoreId::fresh().map_err(|error| other(format!("failed to generate a storage id: {error}")))
}

fn ended() -> BackendError {
    other("the database thread has exited".to_owned())
}

fn other(text: String) -> BackendError {
    BackendError::Database { trouble: FailureKind::Other, text }
}

impl Backend for Database {
    fn name(&self) -> &'static str {
        self.name
    }

    /// The same for all processes of a cluster, since they share the database.
    fn id(&self) -> Option<StoreId> {
        Some(self.id)
    }

    fn is_exclusive(&self) -> bool {
        self.claim_epoch.load(Ordering::Acquire) > 0
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        let key = Bytes::copy_from_slice(key);
        self.ask(|reply| {
            // The caller may have stopped waiting.
            let then = Box::new(|loaded| drop(reply.send(loaded)));
            Request::Load { table, key, then: work::Loading(Some(then)) }
        })
    }

    fn load_then(&self, table: TableId, key: Bytes, then: Then) -> Result<(), Then> {
        let ask = Request::Load { table, key, then: work::Loading(Some(then)) };
        let Err(TrySendError::Full(ask) | TrySendError::Closed(ask)) = self.reads.try_send(ask) else {
            return Ok(());
        };
        match ask {
            Request::Load { mut then, .. } => then.0.take().map_or(Ok(()), Err),
            _ => Ok(()),
        }
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.write(batch.check(), |reply| Write::Batch(batch, reply))
    }

    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        Box::pin(async move {
            batch.check()?;
            let (reply, answer) = oneshot::channel();
            sent(self.background.try_send(BackgroundWrite { batch, reply }), WRITES_MAX)?;
            answer.await.unwrap_or_else(|_| Err(ended()))
        })
    }

    fn supports_write_back(&self) -> bool {
        true
    }

    fn batch_time(&self) -> Option<Duration> {
        self.batch_time
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        let claim =
            Some(Epoch(self.claim_epoch.load(Ordering::Acquire))).filter(|epoch| *epoch != Epoch::NONE);
        self.write(conditional::check(&writes), |reply| Write::Conditional(writes, claim, reply))
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.ask(|reply| Request::Raise { node, below, reply })
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        let only = Some(node.clone());
        let found = self.ask(|reply| Request::Writers { only, reply });
        Box::pin(async move {
            let mut found = found.await?.into_iter();
            Ok(found.find(|writer| writer.node.as_ref() == Some(&node)).and_then(|writer| writer.durable))
        })
    }

    fn newest_epoch(&self) -> Answer<'_, Option<Epoch>> {
        Box::pin(async {
            let newest =
                |writer: &Writer| writer.durable.map_or(writer.below, |(fence, _)| fence.max(writer.below));
            Ok(Some(self.writers().await?.iter().map(newest).max().unwrap_or_default().epoch))
        })
    }

    fn write_connections(&self) -> u64 {
        self.write_connections.load(Ordering::Acquire)
    }

    fn runtime(&self) -> Option<Handle> {
        Some(self.runtime.clone())
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.ask(|reply| Request::Schema { confirmed: true, reply })
    }

    fn peek_schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.ask(|reply| Request::Schema { confirmed: false, reply })
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.ask(|reply| Request::Register { before, schema, reply })
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        let from = from.map(Bytes::copy_from_slice);
        self.ask(|reply| Request::Scan { table, from, order: Order::Ascending, count, reply })
    }

    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        let from = from.map(Bytes::copy_from_slice);
        self.ask(|reply| Request::Scan { table, from, order: Order::Descending, count, reply })
    }

    fn count_keys(&self, table: TableId, keys: Range<Bytes>, count_max: usize) -> Answer<'_, usize> {
        let counting = self.ask(|reply| Request::Count { table, keys: keys.clone(), count_max, reply });
        Box::pin(async move {
            match counting.await? {
                Some(count) => Ok(count),
                None => crate::count::by_scans(self, table, keys, count_max).await,
            }
        })
    }
}
