//! State that all parts of a provider share.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use base::{Epoch, Generation, Generations, NodeId, ServerId};
use net::{Security, hello};
use node::lock::Mutex;
use node::{Clock, Directory};
use tables::{Db, GameClock, OpenError, Record, Table};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;
use wire::link::message;

use super::ban::Bans;
use super::config::Config;
use super::descriptor::Descriptor;
use super::game_codes::AllCodes;
use super::metrics::Metrics;
use super::overload::Gauge;
use super::overload::scheduler::Scheduler;
use super::settings::GameSettings;
use super::stored_result::Results;
use super::wake_queue::{Time, WakeQueue};
use crate::shared::lock_order;

/// Views per second that run again because their moment has come.
const VIEW_REFRESH_RATE_MAX: u32 = 2_500;
/// Views per second that run again to poll an index. Each reads the storage.
const VIEW_POLL_RATE_MAX: u32 = 500;

/// The identity of this provider.
#[derive(Debug, Clone)]
pub(crate) struct Identity {
    pub cluster: String,
    pub node: NodeId,
    pub epoch: Epoch,
    pub server_id: ServerId,
}

/// The inputs of a game's rules that come from outside its modules.
#[derive(Clone, Default)]
#[doc(hidden)]
pub struct GameInputs {
    pub clock: GameClock,
    pub settings: GameSettings,
    pub codes: AllCodes,
    pub storage: StorageChoices,
    /// Only `serve` on a database server has one.
    pub claim: Option<Arc<tables::backend::Claim>>,
    /// Only `serve` has them, since its only gateway is in its process.
    pub shortcuts: Option<net::shortcuts::Shortcuts>,
    pub is_development: bool,
    /// Only `dev --test-kit-port` has one.
    pub test_kit_port: Option<u16>,
    /// Only `dev --inspect` has one.
    pub inspect_port: Option<u16>,
    /// Only a simulation of bots has one.
    pub audit: Option<arena::host::Audit>,
}

/// The game's choices of how records are stored. They belong to its version, not to its configuration.
#[derive(Debug, Clone, Copy, Default)]
#[doc(hidden)]
pub struct StorageChoices {
    /// Set by the game, or at the start for a storage that needs no switch.
    pub has_dependents: bool,
    pub reply_age_max: Option<std::time::Duration>,
}

/// Identity, configuration, metrics and the worker pool.
pub(crate) struct Common {
    pub identity: Identity,
    /// How this provider and linkds authenticate each other.
    pub security: Security,
    /// The service-manager client, which is notified of the epochs of connected linkds.
    pub service_manager: Option<Directory>,
    pub config: Config,
    pub game: GameInputs,
    pub clock: Clock,
    pub metrics: Metrics,
    pub gauge: Gauge,
    pub scheduler: Scheduler,
    /// The database, set when a module first requests a table.
    pub db: OnceLock<Db>,
    pub once: OnceLock<Results>,
    /// Set before anything is served, if this provider has records.
    pub bans: OnceLock<Bans>,
    /// The tags of `route_by` fields that are given by name, by module and protocol id.
    pub route_tags: OnceLock<BTreeMap<(i32, i32), u32>>,
    /// Set when the port of the HTTP routes has opened.
    pub http_addr: OnceLock<std::net::SocketAddr>,
    /// No new work is accepted.
    pub draining: AtomicBool,
    /// The views that have read the time. Their subscribers may be behind without any change of a record.
    pub timed_views: Mutex<BTreeSet<&'static str>>,
    /// The views that have named a moment of the game time.
    pub view_refreshes: Arc<WakeQueue>,
    /// The views that have read a page of an index.
    pub view_polls: Arc<WakeQueue>,
    /// The open tables, one per record type.
    tables: Mutex<Vec<Box<dyn Any + Send>>, { lock_order::DECLARATIONS }>,
    generations: Mutex<Generations>,
    /// Runs handlers that do not finish immediately. Bounded by the in-flight requests.
    pool: Handle,
    tasks: TaskTracker,
}

impl Common {
    pub fn new(
        identity: Identity,
        security: Security,
        service_manager: Option<Directory>,
        config: Config,
        game: GameInputs,
        pool: Handle,
    ) -> Arc<Self> {
        let thresholds = config.overload.thresholds();
        let clock = Clock::start();
        Arc::new(Self {
            identity,
            security,
            service_manager,
            gauge: Gauge::default(),
            scheduler: Scheduler::new(thresholds, config.worker_count()),
            view_refreshes: WakeQueue::new(Time::Game(game.clock.clone()), VIEW_REFRESH_RATE_MAX),
            view_polls: WakeQueue::new(Time::Monotonic(clock), VIEW_POLL_RATE_MAX),
            config,
            game,
            timed_views: Mutex::default(),
            clock,
            metrics: Metrics::new(),
            db: OnceLock::new(),
            once: OnceLock::new(),
            bans: OnceLock::new(),
            http_addr: OnceLock::new(),
            route_tags: OnceLock::new(),
            draining: AtomicBool::new(false),
            tables: Mutex::default(),
            generations: Mutex::default(),
            pool,
            tasks: TaskTracker::new(),
        })
    }

    /// Returns the time until the slow tick that idle loops share. It comes less often if no other provider can exist.
    pub fn until_idle_tick(&self) -> std::time::Duration {
        let seconds = if self.db.get().is_some_and(Db::is_exclusive) { 2 } else { 1 };
        self.clock.until_multiple(std::time::Duration::from_secs(seconds))
    }

    pub fn pool(&self) -> &Handle {
        &self.pool
    }

    /// Spawns a task on the pool. A shutdown waits for it within its budget.
    pub fn spawn<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.spawn_unboxed(node::task::boxed(future))
    }

    /// Like [`spawn`](Self::spawn), for a request's path: it saves an allocation and costs compile time.
    pub fn spawn_unboxed<F>(&self, future: F) -> JoinHandle<F::Output>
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

    /// Opens a table of `db`, or returns it if it is already open.
    pub fn table<V: Record>(&self, db: &Db) -> Result<Table<V::Key, V>, OpenError> {
        let mut tables = self.tables.lock();
        if let Some(table) = tables.iter().find_map(|table| table.downcast_ref::<Table<V::Key, V>>()) {
            return Ok(table.clone());
        }
        let table = db.table::<V::Key, V>()?;
        tables.push(Box::new(table.clone()));
        Ok(table)
    }

    pub fn next_generation(&self) -> Generation {
        self.generations.lock().begin()
    }

    /// Returns the hello for worker `worker` of a linkd.
    pub fn ours(&self, worker: u8) -> hello::LocalIdentity {
        hello::LocalIdentity {
            cluster: self.identity.cluster.clone(),
            node: self.identity.node.clone(),
            role: hello::Role::Provider,
            epoch: self.identity.epoch,
            worker: worker.into(),
        }
    }

    /// Returns a module's description with its configuration overrides applied.
    pub fn describe(&self, module: &Descriptor) -> message::Module {
        let choice = self.config.modules.get(module.name).and_then(|config| config.choice);
        let mut message = module.message(choice.map(|choice| choice.as_str()), self.config.in_flight_max);
        for protocol in &mut message.protocols {
            if let Some(tag) = self.route_tags.get().and_then(|tags| tags.get(&(module.id, protocol.id))) {
                protocol.route_by = *tag;
            }
        }
        message
    }
}
