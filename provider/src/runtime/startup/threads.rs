//! A provider's threads: the I/O workers, which read from linkds and run handlers inline, and the worker
//! pool.

use std::io;
use std::sync::Arc;

use net::dial::Backoff;
use net::inbox::SharedScratch;
use node::Placement;
use node::watchdog::{self, Runs, Watched};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::dispatch::table::Table;
use crate::gateway::dial_plan::Key;
use crate::gateway::state::Gateways;
use crate::runtime::serving::dial::{self, Target};

/// Capacity for targets sent to a worker. When it is full the supervisor thread waits; dialling is not a hot
/// path.
const TARGETS_MAX: usize = 256;

/// The pool for handlers that do not finish immediately.
pub(crate) struct Pool {
    pub handle: Handle,
    own: Option<Runtime>,
    _watched: Vec<Watched>,
}

impl Pool {
    /// `workers` threads, or the caller's runtime.
    pub fn new(home: Placement, workers: usize) -> io::Result<Self> {
        Self::named("linkstead-pool", home, workers)
    }

    pub fn named(name: &str, home: Placement, workers: usize) -> io::Result<Self> {
        if home == Placement::Here {
            return Ok(Self { handle: Handle::current(), own: None, _watched: Vec::new() });
        }
        let runtime =
            Builder::new_multi_thread().worker_threads(workers).thread_name(name).enable_all().build()?;
        let _watched = watchdog::watch_pool(name, Runs::GameCode, runtime.handle());
        Ok(Self { handle: runtime.handle().clone(), own: Some(runtime), _watched })
    }

    pub fn end(self) {
        drop(self);
    }
}

impl Drop for Pool {
    /// Shuts down in the background, because a runtime cannot be dropped inside another, as it is when a start
    /// is abandoned.
    fn drop(&mut self) {
        if let Some(runtime) = self.own.take() {
            runtime.shutdown_background();
        }
    }
}

/// The dependencies of an I/O worker.
#[derive(Clone)]
pub(crate) struct Io {
    pub gateways: Arc<Gateways>,
    pub table: Arc<Table>,
    pub backoff: Backoff,
    /// Receives each target whose last connection has ended.
    pub ended: mpsc::Sender<Key>,
}

/// Starts an I/O worker that dials the targets sent to it. It ends when the sender is dropped and all its
/// connections have closed.
pub(crate) fn io_worker(home: Placement, index: usize, io: Io) -> io::Result<mpsc::Sender<Target>> {
    let (sender, targets) = mpsc::channel(TARGETS_MAX);
    home.run_watched(&format!("linkstead-io-{index}"), Runs::GameCode, move || work(targets, io), |()| {})?;
    Ok(sender)
}

async fn work(mut targets: mpsc::Receiver<Target>, Io { gateways, table, backoff, ended }: Io) {
    let scratch = SharedScratch::default();
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            Some(target) = targets.recv() => {
                let (gateways, table, scratch) = (gateways.clone(), table.clone(), scratch.clone());
                let (backoff, ended) = (backoff.clone(), ended.clone());
                tasks.spawn_local(async move {
                    let key = target.key.clone();
                    dial::keep(target, gateways, table, scratch, backoff).await;
                    // The supervisor thread is gone only when everything ends.
                    let _ = ended.send(key).await;
                });
            }
            Some(joined) = tasks.join_next() => {
                if let Err(error) = joined {
                    tracing::error!(%error, "a linkd connection task panicked");
                }
            }
            else => return,
        }
    }
}
