//! Starts a provider from its modules, configuration and environment.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;
use base::{Epoch, NodeId};
use client_types::shapes::PluginMessages;
use match_commands::DeclaredMatch;
use net::Security;
use net::dial::Backoff;
use node::discovery::JoinError;
use node::lifecycle::Budgets;
use node::watchdog::Runs;
use node::{Clock, Directory, Placement, Service, Shutdown};
use tables::Backend;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::prepare::{Make, MakeInterceptor, Plan, prepare};
use super::rehearsal::source::About;
use super::threads::{self, Io, Pool};
use crate::dispatch::module::Module;
use crate::gateway::dial_plan::Linkd;
use crate::records;
use crate::records::ownership::Keeper;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::program::ProgramParts;
use crate::runtime::building::setup::Setup;
use crate::runtime::features::presence::{self, BuildHooks, MakeHooks};
use crate::runtime::serving::discovery;
use crate::runtime::serving::handle::{Running, Status};
use crate::runtime::serving::supervisor::{self, Supervisor};
use crate::shared::common::{Common, GameInputs, Identity};
use crate::shared::config::Config;
use crate::shared::descriptor::{Descriptor, ModuleDetails};
use crate::shared::error::{Error, Result};
use crate::shared::records_config::GlobalCache;
use crate::shared::start_error::StartError;

/// Capacity for connection-end notices to the supervisor thread. When it is full, diallers wait, which is
/// harmless.
const ENDED_MAX: usize = 256;

/// Where linkds are found.
#[derive(Debug, Clone)]
pub enum Linkds {
    /// Through the service manager, which also assigns this provider's epoch.
    Directory(Directory),
    /// From a given list, with an epoch chosen by the caller.
    Fixed {
        /// This provider's epoch.
        epoch: Epoch,
        /// The linkds to dial.
        linkds: watch::Receiver<Arc<Vec<Linkd>>>,
    },
}

impl Linkds {
    /// Waits for the epoch. Also returns the service-manager client or the fixed list.
    async fn found(self) -> Result<(Option<Directory>, Epoch, Option<LinkdList>), JoinError> {
        Ok(match self {
            Linkds::Directory(service_manager) => {
                let epoch = service_manager.epoch().await?;
                (Some(service_manager), epoch, None)
            }
            Linkds::Fixed { epoch, linkds } => (None, epoch, Some(linkds)),
        })
    }
}

type LinkdList = watch::Receiver<Arc<Vec<Linkd>>>;

/// The environment of a provider that is embedded in another program.
#[derive(Debug, Clone)]
pub struct Env {
    /// The cluster name, which must match the linkds'.
    pub cluster: String,
    /// This node's name, unique in the cluster.
    pub node: NodeId,
    /// Where linkds are found.
    pub linkds: Linkds,
    /// Time limits of the shutdown stages.
    pub budgets: Budgets,
    /// Backoff between attempts to connect to a linkd.
    pub reconnect: Backoff,
    /// How this provider and the linkds authenticate each other.
    pub security: Security,
    /// An open storage shared with other providers of the process; overrides the configured one.
    pub storage: Option<Arc<dyn Backend>>,
}

impl Env {
    /// Creates an environment for a single machine: no shutdown waiting periods, a backoff of 50 ms to 1 s,
    /// no TLS.
    pub fn new(cluster: &str, node: NodeId, linkds: Linkds) -> Self {
        let seed = base::hash::bytes(node.as_str().as_bytes());
        let millis = std::time::Duration::from_millis;
        let reconnect = Backoff::new(millis(50), millis(1_000), seed);
        let (budgets, security) = (Budgets::NONE, Security::Insecure);
        Self { cluster: cluster.to_owned(), node, linkds, budgets, reconnect, security, storage: None }
    }
}

/// A provider whose modules have yet to be built.
pub(crate) struct Assembled {
    pub parts: Arc<Parts>,
    pub plan: Plan,
    pub pool: Pool,
    scope: Option<agent::protocol::Scope>,
    linkds: Option<LinkdList>,
    keeper: Option<Keeper>,
}

/// Builds a provider. Create it with [`provider`](crate::provider).
///
/// Each part is built from a [`Setup`], which offers the same tables, arenas and sessions in any order of the
/// calls.
pub struct Builder {
    #[doc(hidden)]
    pub name: String,
    pub(crate) makes: Vec<Make>,
    #[doc(hidden)]
    pub game: GameInputs,
    #[doc(hidden)]
    pub program: ProgramParts,
    #[doc(hidden)]
    pub modules: Vec<Descriptor>,
    /// One per entry of `modules`.
    #[doc(hidden)]
    pub details: Vec<ModuleDetails>,
    /// The ids of the movable modules.
    pub(crate) movable: Vec<i32>,
    pub(crate) interceptors: Vec<MakeInterceptor>,
    /// The message descriptors, for the `types` subcommand.
    pub(crate) descriptors: Option<&'static [u8]>,
    pub(crate) plugins: Vec<PluginMessages>,
    /// The name of each push of a raw module, with the full name of its message.
    pub(crate) push_messages: BTreeMap<&'static str, &'static str>,
    pub(crate) authenticator: Option<Make>,
    /// Set if the game enables cluster-wide sessions.
    pub(crate) sessions: Option<MakeHooks>,
    /// The session hooks that run before those of `sessions`.
    pub(crate) session_hooks: Vec<BuildHooks>,
    /// Each is also in `modules`.
    #[doc(hidden)]
    pub match_types: Vec<DeclaredMatch>,
}

impl Builder {
    pub(crate) fn new(name: &str) -> Self {
        // For a game. Our own programs have set theirs.
        node::telemetry::set_commit(redirect_macros::library_commit!());

        Self {
            name: name.to_owned(),
            makes: Vec::new(),
            game: GameInputs::default(),
            program: ProgramParts::default(),
            modules: Vec::new(),
            details: Vec::new(),
            movable: Vec::new(),
            interceptors: Vec::new(),
            descriptors: None,
            plugins: Vec::new(),
            push_messages: BTreeMap::new(),
            authenticator: None,
            sessions: None,
            session_hooks: Vec::new(),
            match_types: Vec::new(),
        }
    }

    /// Adds a module, built once at the start. An error of `make` fails the start. `check-config` and `check-release`
    /// call `make` too, so an effect outside the process belongs in an `#[on_start]` hook.
    pub fn module<M: Module>(mut self, make: impl FnOnce(&Setup) -> Result<M> + Send + 'static) -> Self {
        self.modules.push(M::DESCRIPTOR);
        self.movable.extend((M::MOVABLE && !M::DESCRIPTOR.dynamic).then_some(M::DESCRIPTOR.id));
        self.details.push(ModuleDetails {
            id: M::DESCRIPTOR.id,
            codes: M::ERROR_CODES,
            fields: M::request_fields(),
            views: M::VIEWS,
            comments: M::COMMENTS,
        });
        self.makes.push(Box::new(move |setup, table| {
            let name = M::DESCRIPTOR.name;
            let module = make(setup).map_err(|error| StartError::Module { name, why: error.to_string() })?;
            table.add(module)
        }));
        self
    }

    /// Starts the provider in the caller's process. Waits for an epoch from the service manager, but not for
    /// linkds. `cancel` stops it immediately; [`Running::stop`] stops it gracefully.
    ///
    /// ```no_run
    /// # async fn example(service_manager: linkstead::embedding::Directory) -> linkstead::Result<()> {
    /// use linkstead::embedding::{Config, Env, Linkds};
    /// use linkstead::identifiers::NodeId;
    ///
    /// let node = NodeId::new("game-1").expect("a plain name");
    /// let env = Env::new("test", node, Linkds::Directory(service_manager));
    /// # struct Empty;
    /// # #[linkstead::module(id = 1)] impl Empty {}
    /// let running = linkstead::provider("game")
    ///     .module(|_| Ok(Empty))
    ///     .start(Config::default(), env, Default::default())
    ///     .await?;
    /// running.ready().await;
    /// running.stop().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn start(self, config: Config, env: Env, cancel: CancellationToken) -> Result<Running> {
        let shutdown = Shutdown::new(env.budgets, Clock::start()).map_err(StartError::from)?;
        self.begin_boxed(config, env, shutdown, cancel).await.map_err(Error::from)
    }

    /// Starts the provider on the caller's current-thread runtime, inside its `LocalSet`. Spawns no thread,
    /// so a game runs deterministically on a simulated network.
    #[inline(never)]
    pub fn start_here(
        self,
        config: Config,
        env: Env,
        cancel: CancellationToken,
    ) -> Pin<Box<dyn Future<Output = Result<Running>>>> {
        Box::pin(async move {
            let shutdown = Shutdown::new(env.budgets, Clock::start()).map_err(StartError::from)?;
            self.begin(Placement::Here, config, env, shutdown, cancel).await.map_err(Error::from)
        })
    }

    /// Boxed and never inlined, so that the provider is compiled once, in this crate, and not in every game.
    #[inline(never)]
    #[doc(hidden)]
    pub fn begin_boxed(
        self,
        config: Config,
        env: Env,
        shutdown: Shutdown,
        cancel: CancellationToken,
    ) -> Pin<Box<dyn Future<Output = Result<Running, StartError>> + Send>> {
        Box::pin(self.begin(Placement::current(), config, env, shutdown, cancel))
    }

    /// Applies the declarations that depend on all calls of the builder.
    fn complete(&mut self) {
        self.makes.extend(self.authenticator.take());
        let codes = self.details.iter().map(|module| (module.id, module.codes)).collect();
        self.game.codes.listed = Arc::new(ArcSwap::from_pointee(codes));
        #[cfg(feature = "data")]
        self.share_data_declarations();
    }

    /// A provider without matches may share its file with one that has them.
    pub(crate) fn check_match_settings(&self, config: &Config) -> Result<(), StartError> {
        let types: Vec<_> = self.match_types.iter().map(|it| it.game).collect();
        if types.is_empty() {
            return Ok(());
        }
        Ok(arena::host::MatchType::check_settings(&types, &config.matches)?)
    }

    fn check_game(&self, config: &Config) -> Result<(), StartError> {
        self.program.check_file()?;
        self.check_match_settings(config)?;
        if self.makes.is_empty() { Err(StartError::NoModules) } else { Ok(()) }
    }

    /// Opens the storage, and completes the declarations. No module is built yet.
    pub(crate) async fn assemble(
        mut self,
        home: Placement,
        config: Config,
        env: Env,
        cancel: &CancellationToken,
    ) -> Result<Assembled, StartError> {
        let config = checked(config, &env)?;
        self.check_game(&config)?;
        let Env { cluster, node, budgets, security, linkds, storage, .. } = env;
        let scope = config.control.scope(&self.name, &cluster)?;
        let mut about = About::of(&self);

        let (service_manager, epoch, linkds) = linkds.found().await?;
        Self::check_match_peers(&self.match_types, service_manager.as_ref(), &node, &config).await?;
        let session_hooks = self.take_session_hooks(&config, storage.is_some());
        if session_hooks.is_some() {
            presence::check_peers(service_manager.as_ref(), &node, &config).await?;
        }

        let is_given = storage.is_some();
        let storage = records::shared(storage, &config.records, &cluster).await?;
        let mut keeper = None;
        if let Some(database) = storage.as_ref().filter(|_| !is_given) {
            let in_production = service_manager.as_ref().filter(|_| !self.game.is_development);
            keeper = Box::pin(records::ownership::take(database, in_production, &self.name)).await?;
        }

        let mut storage =
            records::apply_defaults(storage, &config.records, &cluster, &mut self.game, cancel).await?;
        if !self.program.retired_types.is_empty() {
            let open = storage.take().map_or_else(|| records::own(&config.records, &cluster), Ok)?;
            self = Box::pin(self.add_retired_types(&*open, cancel)).await?;
            storage = Some(open);
        }

        let mut opens = Vec::new();
        if let Some(hooks) = session_hooks {
            opens.push(presence::open(&config, &self.modules, &self.game.codes.plugin_modules));
            self.makes.insert(0, hooks);
        }
        let build = self.describe_build();
        self.complete();
        #[cfg(feature = "data")]
        self.forget_description();
        about.modules = self.modules.iter().map(|module| module.id).collect();
        opens.push(self.open_matches(home));

        let identity = Identity { cluster, node, epoch, server_id: config.server_id() };
        let pool = Pool::new(home, config.worker_count())?;
        let common = Common::new(identity, security, service_manager, config, self.game, pool.handle.clone());
        let parts = Parts::new(common, self.movable, about);
        self.program.starting.get_or_init(|| parts.clone());

        // Half of the save budget; the rest is for leaving the service manager.
        let settle = std::time::Duration::from(budgets.save) / 2;
        let plan = Plan {
            build,
            opens,
            makes: self.makes,
            interceptors: self.interceptors,
            #[cfg(feature = "data")]
            binding: self.program.binding,
            storage,
            settle,
        };
        Ok(Assembled { parts, plan, pool, scope, linkds, keeper })
    }

    /// `shutdown` was made with the budgets of `env`.
    pub(crate) async fn begin(
        self,
        home: Placement,
        config: Config,
        env: Env,
        shutdown: Shutdown,
        cancel: CancellationToken,
    ) -> Result<Running, StartError> {
        let reconnect = env.reconnect.clone();
        let Assembled { parts, plan, pool, scope, linkds, keeper } =
            Box::pin(self.assemble(home, config, env, &cancel)).await?;
        if let Some(keeper) = keeper {
            pool.handle.spawn(stop_without_database(keeper, Arc::downgrade(&parts), shutdown.clone()));
        }

        let service_manager = parts.common.service_manager.clone();
        let settle = plan.settle;
        let table = Arc::new(prepare(home, plan, &parts, &cancel).await?);

        let mut services = discovery::services(&parts.common.config, &table.modules);
        table.presence.iter().for_each(|service| presence::start(service, &parts, &mut services, &shutdown));
        crate::runtime::serving::turns::follow(&parts, &services);
        let linkds = list(&parts, &services, linkds);

        let (ended, ended_receiver) = mpsc::channel(ENDED_MAX);
        let io = Io { gateways: parts.gateways.clone(), table: table.clone(), backoff: reconnect, ended };
        let worker = move |index| threads::io_worker(home, index, io.clone());
        let workers = (0..parts.common.config.io_workers).map(worker).collect::<std::io::Result<Vec<_>>>()?;

        // No shutdown has started yet, so this succeeds.
        let pass = shutdown.hold().map_err(|refused| StartError::Threads(refused.to_string()))?;
        let (wanted, wanted_receiver) = watch::channel(BTreeSet::new());
        let (stopped, stopped_receiver) = watch::channel(None);
        let supervisor = Supervisor {
            status: Status { parts: parts.clone(), table: table.clone(), shutdown: shutdown.clone() },
            scope,
            services,
            linkds,
            workers,
            ended: ended_receiver,
            wanted,
            pass,
            service_manager,
            settle,
            cancel,
        };
        let after = move |outcome| {
            stopped.send_replace(Some(outcome));
            pool.end();
        };
        home.run_watched("linkstead-control", Runs::Framework, move || supervisor::run(supervisor), after)?;
        Ok(Running::new(parts, table, shutdown, wanted_receiver, stopped_receiver))
    }
}

/// Stops the provider if its database gets another owner.
async fn stop_without_database(keeper: Keeper, parts: Weak<Parts>, shutdown: Shutdown) {
    let Some(error) = keeper.run().await else { return };
    tracing::error!(%error, "failed to join the cluster's storage; stopping");
    if let Some(parts) = parts.upgrade() {
        parts.fatal.get_or_init(|| error);
    }
    shutdown.hurry();
}

/// Validates the settings, and selects the embedded global cache for a storage's only user. The check refuses that one
/// for a database, because it does not know of a claim.
fn checked(mut config: Config, env: &Env) -> Result<Config, StartError> {
    config.check()?;
    if env.storage.as_ref().is_some_and(|storage| storage.is_exclusive()) {
        config.records.global_cache = GlobalCache::Embedded;
    }
    Ok(config)
}

/// Registers with the service manager, if there is one, and returns the linkds to dial.
fn list(parts: &Parts, services: &[Service], fixed: Option<LinkdList>) -> LinkdList {
    if let Some(service_manager) = &parts.common.service_manager {
        parts.listing.register(service_manager, services.to_vec());
        return discovery::linkds(service_manager);
    }
    fixed.unwrap_or_else(|| watch::channel(Arc::default()).1)
}
