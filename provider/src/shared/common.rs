//! What everything in one provider shares.

use std::future::Future;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use base::{Epoch, Generation, Generations, NodeId, ServerId};
use net::{Security, hello};
use node::{Clock, Directory};
use parking_lot::Mutex;
use tables::{Db, Table};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;
use wire::link::message;

use super::config::Config;
use super::descriptor::Descriptor;
use super::metrics::Meters;
use super::overload::Gauge;
use super::stored_result::Done;

/// Who this provider is.
#[derive(Debug, Clone)]
pub(crate) struct Identity {
    pub cluster: String,
    pub node: NodeId,
    pub epoch: Epoch,
    pub server_id: ServerId,
}

/// Identity, configuration, metrics and the worker pool.
pub(crate) struct Common {
    pub identity: Identity,
    /// How this provider proves who it is, and asks linkds to.
    pub security: Security,
    /// Hears of the epochs of linkds that are met.
    pub directory: Option<Directory>,
    pub config: Config,
    pub clock: Clock,
    pub meters: Meters,
    pub gauge: Gauge,
    /// Its records, once a module has asked for a table.
    pub db: OnceLock<Db>,
    pub once: OnceLock<Table<(String, u64), Done>>,
    /// Nothing new is begun.
    pub draining: AtomicBool,
    generations: Mutex<Generations>,
    /// Where handlers go that don't end at once. Bounded by the requests in flight.
    pool: Handle,
    tasks: TaskTracker,
}

impl Common {
    pub fn new(
        identity: Identity,
        security: Security,
        directory: Option<Directory>,
        config: Config,
        pool: Handle,
    ) -> Arc<Self> {
        Arc::new(Self {
            identity,
            security,
            directory,
            gauge: Gauge::new(&config.overload),
            config,
            clock: Clock::start(),
            meters: Meters::new(),
            db: OnceLock::new(),
            once: OnceLock::new(),
            draining: AtomicBool::new(false),
            generations: Mutex::default(),
            pool,
            tasks: TaskTracker::new(),
        })
    }

    pub fn pool(&self) -> &Handle {
        &self.pool
    }

    /// Runs on the pool; a stop waits for it as long as its budget allows.
    pub fn spawn<F>(&self, future: F) -> JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        self.tasks.spawn_on(future, &self.pool)
    }

    /// Waits until every task on the pool has ended.
    pub async fn settled(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }

    pub fn next_generation(&self) -> Generation {
        self.generations.lock().begin()
    }

    /// How we introduce ourselves to worker `worker` of a linkd.
    pub fn ours(&self, worker: u8) -> hello::Ours {
        hello::Ours {
            cluster: self.identity.cluster.clone(),
            node: self.identity.node.clone(),
            role: hello::Role::Provider,
            epoch: self.identity.epoch,
            worker: worker.into(),
        }
    }

    /// A module with what the configuration changes about it.
    pub fn describe(&self, module: &Descriptor) -> message::Module {
        module.message(self.config.modules.get(module.name), self.config.in_flight_max)
    }
}
