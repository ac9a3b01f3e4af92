//! A backend over a database server that processes share: PostgreSQL, MariaDB, MySQL.
//!
//! | module | is |
//! |---|---|
//! | [`settings`] | where it is |
//! | [`driver`] | what one kind of server is to the rest |
//! | [`transfer`] | all of it, to and from a file |
//! | [`apply`] | a batch, begun again while others are in the way |
//! | [`work`] | connections that work off what is asked, and come back when they break |
//! | `postgres`, `mysql` | the kinds |
//!
//! A thread of its own drives all connections, so that they outlive whoever asks. Loads that wait together are one question.
//! Batches go through one connection, one after another; each is one transaction with the checks of its writer and of each
//! record. A transaction that its client has left open ends by the server's own clock, so that nobody who was frozen in the
//! middle of one keeps others from fencing him.

mod apply;
pub(crate) mod driver;
#[cfg(feature = "mysql")]
mod mysql;
#[cfg(feature = "postgres")]
mod postgres;
pub(crate) mod settings;
pub(crate) mod transfer;
mod work;

use std::ops::Bound;
use std::time::Duration;

use base::{Fence, NodeId};
use bytes::Bytes;
use store::StoreId;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};

use super::error::Trouble;
use super::{Answer, Applied, Backend, BackendError, Batch, Csn, Stored, TableId, Then};
use driver::{Driver, Writer};
use settings::{DatabaseKind, DatabaseSettings};
use work::Ask;

/// Questions that wait; further ones are refused with [`BackendError::Busy`]. A load waits for each record that somebody
/// wants and that is not in memory.
const READS_MAX: usize = 65_536;
/// Batches that wait.
const WRITES_MAX: usize = 256;

/// How long a statement waits for what another transaction holds.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long the server keeps a transaction whose client says nothing: less than an arbiter takes to evict who is frozen.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// Keeps records in a database.
pub struct Database {
    name: &'static str,
    id: StoreId,
    reads: mpsc::Sender<Ask>,
    writes: mpsc::Sender<work::Write>,
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Database").field("name", &self.name).field("id", &self.id).finish_non_exhaustive()
    }
}

impl Database {
    /// Connects, and makes the tables if there are none.
    ///
    /// Errors: [`Database`](BackendError::Database): [`Setting`](Trouble::Setting) and [`Denied`](Trouble::Denied) are the
    /// operator's to mend; with others the database may answer later.
    pub async fn open(settings: &DatabaseSettings) -> Result<Self, BackendError> {
        match settings.kind()? {
            #[cfg(feature = "postgres")]
            DatabaseKind::Postgres => Self::over(postgres::Postgres::new(settings)?, settings).await,
            #[cfg(feature = "mysql")]
            DatabaseKind::Mysql => Self::over(mysql::Mysql::new(settings)?, settings).await,
            #[cfg(not(all(feature = "postgres", feature = "mysql")))]
            other => {
                let why = format!("this program was built without the feature `{}`", other.as_str());
                Err(settings::bad(&settings.url, why))
            }
        }
    }

    async fn over<D: Driver>(driver: D, settings: &DatabaseSettings) -> Result<Self, BackendError> {
        let (reads, asked) = mpsc::channel(READS_MAX);
        let (writes, written) = mpsc::channel(WRITES_MAX);
        let (opened, opening) = oneshot::channel();
        let connections = settings.connections.max(1);
        let thread = move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => {
                let all = tokio::task::LocalSet::new();
                all.block_on(&runtime, work::run(driver, connections, asked, written, opened));
            }
            // Whoever waits hears that nobody answers.
            Err(error) => tracing::error!(%error, "the system gives no means to reach the database"),
        };
        let no_thread = |error: std::io::Error| other(format!("its thread could not be started: {error}"));
        std::thread::Builder::new().name(D::NAME.into()).spawn(thread).map_err(no_thread)?;
        let id = opening.await.unwrap_or_else(|_| Err(ended()))?;
        Ok(Self { name: D::NAME, id, reads, writes })
    }

    fn ask<T: Send + 'static>(&self, ask: impl FnOnce(work::Reply<T>) -> Ask) -> Answer<'_, T> {
        let (reply, answer) = oneshot::channel();
        let sent = sent(self.reads.try_send(ask(reply)), READS_MAX);
        Box::pin(async move {
            sent?;
            answer.await.unwrap_or_else(|_| Err(ended()))
        })
    }

    /// Everybody who has written or was fenced.
    pub async fn writers(&self) -> Result<Vec<Writer>, BackendError> {
        self.ask(|reply| Ask::Writers { only: None, reply }).await
    }

    /// The tables that hold records.
    pub async fn tables(&self) -> Result<Vec<TableId>, BackendError> {
        self.ask(|reply| Ask::Tables { reply }).await
    }
}

fn sent<T>(sent: Result<(), TrySendError<T>>, max: usize) -> Result<(), BackendError> {
    sent.map_err(|error| match error {
        TrySendError::Full(_) => BackendError::Busy { waiting: max },
        TrySendError::Closed(_) => ended(),
    })
}

/// For a database that has no id yet.
#[cfg(any(feature = "postgres", feature = "mysql"))]
fn fresh_id() -> Result<StoreId, BackendError> {
    StoreId::fresh().map_err(|error| other(format!("it can't be given an id: {error}")))
}

fn ended() -> BackendError {
    other("its thread has ended".to_owned())
}

fn other(text: String) -> BackendError {
    BackendError::Database { trouble: Trouble::Other, text }
}

impl Backend for Database {
    fn name(&self) -> &'static str {
        self.name
    }

    /// Processes share it; whoever is in the same cluster has the same one.
    fn id(&self) -> Option<StoreId> {
        Some(self.id)
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        let key = Bytes::copy_from_slice(key);
        self.ask(|reply| {
            // Who waits no longer needs no answer.
            let then = Box::new(|loaded| drop(reply.send(loaded)));
            Ask::Load { table, key, then: work::Loading(Some(then)) }
        })
    }

    fn load_then(&self, table: TableId, key: Bytes, then: Then) -> Result<(), Then> {
        let ask = Ask::Load { table, key, then: work::Loading(Some(then)) };
        let Err(TrySendError::Full(ask) | TrySendError::Closed(ask)) = self.reads.try_send(ask) else {
            return Ok(());
        };
        match ask {
            Ask::Load { mut then, .. } => then.0.take().map_or(Ok(()), Err),
            _ => Ok(()),
        }
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        if let Err(error) = batch.check() {
            return Box::pin(async move { Err(error) });
        }
        let (reply, answer) = oneshot::channel();
        let sent = sent(self.writes.try_send(work::Write { batch, reply }), WRITES_MAX);
        Box::pin(async move {
            sent?;
            answer.await.unwrap_or_else(|_| Err(ended()))
        })
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.ask(|reply| Ask::Raise { node, below, reply })
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        let only = Some(node.clone());
        let found = self.ask(|reply| Ask::Writers { only, reply });
        Box::pin(async move {
            let mut found = found.await?.into_iter();
            Ok(found.find(|writer| writer.node.as_ref() == Some(&node)).and_then(|writer| writer.durable))
        })
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.ask(|reply| Ask::Schema { reply })
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.ask(|reply| Ask::Register { before, schema, reply })
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        let from = from.map(Bytes::copy_from_slice);
        self.ask(|reply| Ask::Scan { table, from, count, reply })
    }
}
