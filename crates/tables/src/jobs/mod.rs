//! Table jobs: passes over a table beside live traffic, which build and remove indexes and run migrations.
//!
//! | module | purpose |
//! |---|---|
//! | `status` | the progress that operators see |
//! | `agreement` | changes the schema's lists, and waits for all providers |
//! | `walk` | visits a table in batches, with a stored cursor |
//!
//! Every provider that declares a job drives it. Each step is a transaction that checks the stored state, so two
//! providers that work at once only waste effort.

mod agreement;
mod status;
pub(crate) mod walk;

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use net::InOrder;
use node::lock::Mutex;
use storage::{Backend, BackendError};
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::AbortHandle;

pub use self::status::{Duplicate, JobKind, JobState, JobStatus};
use self::walk::Progress;
use crate::error::Error;
use crate::lock_order;
use crate::schema::logs::Document;
use crate::table::catalog::CatalogEntry;
use crate::table::{Registrar, Table};
use crate::tx::{Attempt, CacheHandle, Options, Tx, in_background};

/// The longest time between two reads of a job that waits or that another provider runs.
const POLL: Duration = Duration::from_secs(1);

/// Why a step failed. It is tried again later.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("{0}")]
    Db(#[from] Error),
    #[error("{0}")]
    Record(String),
}

impl From<BackendError> for Failure {
    fn from(error: BackendError) -> Self {
        Self::Db(error.into())
    }
}

/// Checks in a transaction that a step is still due.
pub(crate) type Guard<'a> = &'a (dyn Fn(&mut Tx) -> Result<bool, Error> + Send + Sync);

/// When the next step of a job runs.
pub(crate) enum Next {
    Now,
    Soon,
    Later,
    Never,
}

/// The table jobs of one database. They have their own thread, because they call functions of the game.
pub(crate) struct Jobs {
    pub cache: CacheHandle,
    /// The database owns it.
    backend: Weak<dyn Backend>,
    pub progress: Table<(u32, String), Progress>,
    /// The time between two steps of an idle job.
    interval: Duration,
    runtime: Handle,
    wakeups: watch::Sender<()>,
    statuses: Mutex<Vec<Weak<Mutex<JobStatus>>>, { lock_order::JOB_STATUSES }>,
}

/// Ends the thread of the jobs when it is dropped.
pub(crate) struct JobThread {
    stop: oneshot::Sender<()>,
    ended: oneshot::Receiver<()>,
}

impl JobThread {
    /// Waits until the thread has released the storage.
    pub async fn stop(self) {
        drop(self.stop);
        // The thread drops the sender.
        let _ = self.ended.await;
    }
}

/// Starts a runtime that ends when `stopped` does, and then drops `running`.
fn start_thread(
    stopped: oneshot::Receiver<()>,
    running: oneshot::Sender<()>,
) -> std::io::Result<tokio::runtime::Handle> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let handle = runtime.handle().clone();

    std::thread::Builder::new().name("table-jobs".into()).spawn(move || {
        let _ = runtime.block_on(node::watchdog::watch_thread(
            "table-jobs",
            node::watchdog::Runs::GameCode,
            stopped,
        ));
        drop(runtime);
        drop(running);
    })?;
    Ok(handle)
}

impl Jobs {
    pub fn start(
        cache: CacheHandle,
        backend: Weak<dyn Backend>,
        registrar: &Registrar,
        interval: Duration,
    ) -> std::io::Result<(Arc<Self>, JobThread)> {
        let (stop, stopped) = oneshot::channel::<()>();
        let (running, ended) = oneshot::channel::<()>();
        let handle = match node::Placement::current() {
            node::Placement::Threads => start_thread(stopped, running)?,
            node::Placement::Here => tokio::runtime::Handle::current(),
        };
        let jobs = Self {
            cache,
            backend,
            progress: registrar.table(),
            interval,
            runtime: handle,
            wakeups: watch::Sender::default(),
            statuses: Mutex::default(),
        };
        Ok((Arc::new(jobs), JobThread { stop, ended }))
    }

    pub fn spawn(&self, task: BoxFuture<'static, ()>) -> AbortHandle {
        self.runtime.spawn(task).abort_handle()
    }

    pub async fn read_schema(&self) -> Result<(u64, Document), Failure> {
        let backend = self.backend.upgrade().ok_or(Error::Stopping)?;
        let (revision, bytes) = backend.schema().await?;
        Ok((revision, Document::read(&bytes)?))
    }

    pub fn poll_interval(&self) -> Duration {
        self.interval.min(POLL)
    }

    /// Makes idle jobs read their state now.
    pub fn wake(&self) {
        self.wakeups.send_replace(());
    }

    pub fn statuses(&self) -> Vec<JobStatus> {
        self.statuses.lock().iter().filter_map(Weak::upgrade).map(|status| status.lock().clone()).collect()
    }
}

/// One job on one table.
pub(crate) struct Job {
    pub jobs: Arc<Jobs>,
    pub table: Arc<CatalogEntry>,
    /// The key of its progress record.
    pub key: (u32, String),
    pub status: Arc<Mutex<JobStatus>>,
}

impl Job {
    pub fn new(jobs: &Arc<Jobs>, table: Arc<CatalogEntry>, kind: JobKind, name: &str) -> Self {
        let status = Arc::new(Mutex::new(JobStatus::new(table.info.name, kind, name)));
        let mut statuses = jobs.statuses.lock();
        statuses.retain(|status| status.strong_count() > 0);
        statuses.push(Arc::downgrade(&status));
        Self { jobs: jobs.clone(), key: (table.info.id.0, format!("{} {name}", kind.name())), table, status }
    }

    /// Runs steps until one returns [`Next::Never`].
    pub async fn repeat<'a>(&self, mut step: impl FnMut() -> BoxFuture<'a, Result<Next, Failure>>) {
        let mut wakeups = self.jobs.wakeups.subscribe();
        loop {
            let pause = match step().await {
                Ok(Next::Never) | Err(Failure::Db(Error::Stopping)) => return,
                Ok(Next::Now) => continue,
                Ok(Next::Soon) => self.jobs.poll_interval(),
                Ok(Next::Later) => self.jobs.interval,
                Err(failure) => {
                    self.report_failure(&failure);
                    self.jobs.poll_interval()
                }
            };
            // A timeout and a wake-up are handled alike.
            let _ = tokio::time::timeout(pause, wakeups.changed().in_order()).await;
        }
    }

    fn report_failure(&self, failure: &Failure) {
        let error = failure.to_string();
        let mut status = self.status.lock();
        // Outages of the storage and of the global cache have their own log lines.
        if status.error.replace(error.clone()).is_none() && matches!(failure, Failure::Record(_)) {
            tracing::error!(table = status.table, job = self.key.1, error, "a table job failed; retrying");
        }
    }

    pub fn set_state(&self, state: JobState) {
        let mut status = self.status.lock();
        if std::mem::replace(&mut status.state, state) != state && status.records > 0 {
            let records = status.records;
            tracing::info!(
                table = status.table,
                job = self.key.1,
                records,
                "a table job is now {}",
                state.name()
            );
        }
        if matches!(state, JobState::Waiting | JobState::Removed) {
            status.records = 0;
            status.changed = 0;
        }
        status.error = None;
        status.waiting_for = None;
        if state != JobState::Duplicates {
            status.duplicates.clear();
        }
    }

    pub async fn transaction<T, E: From<Error>>(
        &self,
        code: impl FnMut(&mut Tx) -> Result<T, E>,
    ) -> Result<T, E> {
        Attempt::new(self.jobs.cache.clone(), Options::default()).run(in_background(code)).await
    }
}

/// Runs a transaction, and then evicts the records that it had to load.
pub(crate) async fn run_uncached<T, E: From<Error>>(
    cache: &CacheHandle,
    mut code: impl FnMut(&mut Tx) -> Result<T, E>,
) -> Result<T, E> {
    let mut loaded = Vec::new();
    let mut attempt = Attempt::new(cache.clone(), Options::default());
    let running = attempt.run(|tx| {
        let result = code(tx);
        loaded.extend(tx.wants.iter().map(|(cell, _)| cell.clone()));
        result
    });
    let result = running.await;

    // The attempt may still pin the records.
    drop(attempt);
    if !loaded.is_empty() {
        cache.evict_recent(&loaded);
    }
    result
}
