//! Adds match types to a provider, and starts and stops their hosts.

#[cfg(feature = "data")]
mod data;
mod environment;
pub(crate) mod raw;
pub(crate) mod retired;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arena::host::{Blocks, Host, MatchType, Resources, Storage, Tables, ZoneTables};
use arena::{Arena, Hooks, Match, Zone, Zones};
use base::NodeId;
use client_types::matches::MatchMessages;
use match_commands::{Catalog, DeclaredMatch, Hosts};
use node::config::BadSetting;
use node::lock::Mutex;
use node::{Directory, Placement};
use serde_json::Value;
use tables::Db;
use wire::code;

use crate::dispatch::matches::{MatchModule, UNFENCED};
use crate::dispatch::module::Module;
use crate::dispatch::table::type_id;
use crate::runtime::building::setup::Setup;
use crate::runtime::startup::prepare::Make;
use crate::runtime::startup::start::Builder;
use crate::runtime::startup::threads::Pool;
use crate::shared::config::Config;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;
use crate::shared::records_config::GlobalCache;
use crate::shared::start_error::StartError;
use environment::ProviderEnvironment;
use raw::RawMatches;

/// The hosts of a provider's match types.
#[derive(Default)]
pub(crate) struct Matches {
    hosts: Hosts,
    zone_tables: OnceLock<Result<ZoneTables, String>>,
    /// Set before any module is built.
    home: OnceLock<Placement>,
    state: Mutex<State, { lock_order::FIRST_OPENING }>,
}

#[derive(Default)]
struct State {
    phase: Phase,
    /// With the next field, created for the first host.
    resources: Option<Resources>,
    /// Matches have their own threads, so that busy handlers delay no tick and no heartbeat.
    pool: Option<Pool>,
    blocks: Option<Arc<dyn Blocks>>,
    /// The last active version of each type of a binding, or else its first, by module.
    raw: BTreeMap<i32, RawMatches>,
}

#[derive(Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Building,
    Running,
    Stopping,
}

impl Builder {
    /// Adds a type of [authoritative match](crate::arena), served by the module [`M::MODULE`](Match::MODULE). `make`
    /// builds its reward hooks and queues once at the start. The settings are in `[provider.matches]`.
    ///
    /// Several providers need a shared database and a mesh.
    pub fn matches<M: Match>(self, make: impl FnOnce(&Setup) -> Result<Hooks<M>> + Send + 'static) -> Self {
        self.match_type::<M, false>(MatchType::of::<M>(), |setup, host| Ok(host.set_hooks(make(setup)?)?))
    }

    /// Adds a type of [zones](Zone): matches that have names and never end. Otherwise it is like
    /// [`matches`](Self::matches): `.zones::<Village>(|_| Ok(Hooks::new()))`.
    pub fn zones<Z: Zone>(self, make: impl FnOnce(&Setup) -> Result<Hooks<Z>> + Send + 'static) -> Self {
        self.match_type::<Z, true>(MatchType::of_zone::<Z>(), |setup, host| {
            Ok(host.set_zone_hooks(make(setup)?)?)
        })
    }

    fn match_type<M: Match, const IS_ZONE: bool>(
        mut self,
        game: MatchType,
        set_hooks: impl FnOnce(&Setup, &Host) -> Result<()> + Send + 'static,
    ) -> Self {
        use std::any::type_name;
        let paths = [
            type_name::<M::Input>(),
            type_name::<M::Reply>(),
            type_name::<M::Entity>(),
            type_name::<M::Summary>(),
        ];
        let descriptor = const { &MatchModule::<M, IS_ZONE>::DESCRIPTOR };
        self.match_types.push(DeclaredMatch {
            game,
            descriptor,
            messages: MatchMessages { module: M::MODULE, name: M::NAME, paths, rejections: M::REJECTIONS },
            event: type_name::<M::Event>(),
        });

        self.makes.push(Box::new(|_, table| {
            table.unfenced.extend(UNFENCED.map(|protocol| type_id(M::MODULE, protocol)));
            Ok(())
        }));
        self.module(|setup| {
            let host = setup.parts.matches.host(M::MODULE).ok_or_else(not_declared::<M>)?;
            set_hooks(setup, host)?;
            Ok(MatchModule::<M, IS_ZONE>::new(host.clone()))
        })
    }

    /// Fails if another provider has one of these match types, and this one could not see its matches.
    pub(crate) async fn check_match_peers(
        types: &[DeclaredMatch],
        service_manager: Option<&Directory>,
        node: &NodeId,
        config: &Config,
    ) -> Result<(), BadSetting> {
        let is_private = config.records.global_cache == GlobalCache::Embedded && !types.is_empty();
        let Some(service_manager) = service_manager.filter(|_| is_private) else { return Ok(()) };
        for other in service_manager.nodes().await.iter().filter(|other| other.node != *node) {
            let offers = |it: &&DeclaredMatch| {
                other
                    .services
                    .iter()
                    .any(|service| service.name == format!("{}{}", config.prefix, it.game.module))
            };
            if let Some(shared) = types.iter().find(offers) {
                let why = format!(
                    "{} also has match type {}, and the two providers do not share their records; give all providers \
                     one database server and set this to \"service_manager\", or run a single provider",
                    other.node, shared.game.name
                );
                return Err(BadSetting::new("provider", "records.global_cache", why));
            }
        }
        Ok(())
    }

    /// Leaves out the plugins' messages, which may have the same name as one of the game's without a descriptor. Those
    /// without a prefix are the game's own.
    #[doc(hidden)]
    pub fn match_catalog(&self) -> Catalog {
        let own = self.plugins.iter().filter(|it| it.prefix.is_empty()).map(|it| &it.compiled[..]);
        let compiled: Vec<_> = self.descriptors.into_iter().chain(own).collect();
        Catalog::new(self.match_types.clone(), &compiled.concat())
    }

    /// Returns the step that creates the hosts of the match types in Rust. A binding opens its own later.
    pub(crate) fn open_matches(&self, home: Placement) -> Make {
        let types: Vec<_> =
            self.match_types.iter().copied().filter(|declared| !declared.game.is_raw).collect();
        let catalog = (!types.is_empty()).then(|| Arc::new(self.match_catalog()));

        Box::new(move |setup, _| {
            let matches = &setup.parts.matches;
            matches.home.get_or_init(|| home);
            let Some(catalog) = catalog else { return Ok(()) };

            let mut state = matches.state.lock();
            let has_zones = types.iter().any(|declared| declared.game.is_zone());
            for declared in &types {
                let added = state
                    .create_host(setup, declared, has_zones)
                    .and_then(|host| state.add_host(setup, host, catalog.clone()));
                added.map_err(|error| StartError::Module {
                    name: declared.game.name,
                    why: error.to_string(),
                })?;
            }
            Ok(())
        })
    }
}

impl Setup {
    /// Returns the operations on the matches of type `M`.
    ///
    /// # Errors
    ///
    /// Fails unless the provider has [`Builder::matches`] for `M`.
    pub fn arena<M: Match>(&self) -> Result<Arena<M>> {
        self.parts.matches.host(M::MODULE).and_then(Host::arena).ok_or_else(not_declared::<M>)
    }

    /// Makes the queues and lobbies of all match types respect these blocks. The kit calls it.
    #[doc(hidden)]
    pub fn respect_blocks(&self, blocks: &Arc<dyn Blocks>) {
        let mut state = self.parts.matches.state.lock();
        state.blocks = Some(blocks.clone());
        for host in self.parts.matches.hosts() {
            host.set_blocks(blocks.clone());
        }
    }

    /// Returns the operations on the zones of type `Z`.
    ///
    /// # Errors
    ///
    /// Fails unless the provider has [`Builder::zones`] for `Z`.
    pub fn zones<Z: Zone>(&self) -> Result<Zones<Z>> {
        self.parts.matches.host(Z::MODULE).and_then(Host::zones_of).ok_or_else(|| {
            let text = format!(
                "zone type {} is not declared, or shares its module id; add it with `.zones`",
                Z::NAME
            );
            Error::framework(&code::EXCEPTION, text)
        })
    }
}

fn not_declared<M: Match>() -> Error {
    let text =
        format!("match type {} is not declared, or shares its module id; add it with `.matches`", M::NAME);
    Error::framework(&code::EXCEPTION, text)
}

impl State {
    /// Creates a host that does nothing yet. The first one decides whether the provider `has_zones`.
    fn create_host(&mut self, setup: &Setup, declared: &DeclaredMatch, has_zones: bool) -> Result<Host> {
        if self.phase == Phase::Stopping {
            return Err(Error::framework(
                &code::SHUTTING_DOWN,
                "the provider is stopping, and opens no match type",
            ));
        }

        let resources = match &self.resources {
            Some(resources) => resources.clone(),
            None => self.open_resources(setup, has_zones)?,
        };
        Ok(Host::new(declared.game, resources, Box::new(ProviderEnvironment::new(&setup.parts, declared))))
    }

    fn open_resources(&mut self, setup: &Setup, has_zones: bool) -> Result<Resources> {
        let parts = &setup.parts;
        let common = &parts.common;
        let db = setup.db()?;
        let home = parts.matches.home.get().copied().unwrap_or_else(Placement::current);
        let pool = Pool::named("linkstead-match", home, common.config.worker_count())?;
        let backend = parts.records.get().map(|records| records.backend());
        let backend =
            backend.ok_or_else(|| Error::framework(&code::EXCEPTION, "the records are not open"))?;

        let mut tables =
            Tables::open(&db).map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))?;
        if has_zones {
            tables = tables.with_zones(parts.matches.zone_tables(&db)?);
        }
        let resources = Resources {
            node: common.identity.node.clone(),
            incarnation: common.identity.epoch.0,
            region: common.config.region.clone(),
            config: common.config.matches.clone(),
            tables,
            storage: Storage::start(backend, &pool.handle),
            runtime: pool.handle.clone(),
            clock: common.game.clock.clone(),
        };

        self.pool = Some(pool);
        Ok(self.resources.insert(resources).clone())
    }

    /// Offers a host to the other providers and to operators. It stays until the provider stops.
    fn add_host(&self, setup: &Setup, host: Host, catalog: Arc<Catalog>) -> Result<()> {
        environment::offer(setup, &host)?;
        if let Some(blocks) = &self.blocks {
            host.set_blocks(blocks.clone());
        }
        if self.phase == Phase::Running {
            host.start();
        }

        setup.parts.matches.hosts.add(host, catalog);
        Ok(())
    }
}

impl Matches {
    /// Opens the tables of zones, or returns them if they are already open.
    pub fn zone_tables(&self, db: &Db) -> Result<ZoneTables> {
        let opened = self.zone_tables.get_or_init(|| ZoneTables::open(db).map_err(|error| error.to_string()));
        opened.clone().map_err(|text| Error::framework(&code::EXCEPTION, text))
    }

    /// Starts the hosts, and each later one at once.
    pub fn start(&self) {
        let mut state = self.state.lock();
        if state.phase == Phase::Building {
            state.phase = Phase::Running;
            self.hosts().iter().for_each(Host::start);
        }
    }

    pub fn hosts(&self) -> &[Host] {
        self.hosts.all()
    }

    pub fn host(&self, module: i32) -> Option<&Host> {
        self.hosts.find(module)
    }

    pub async fn host_of(&self, id: u64) -> Result<&Host, arena::Error> {
        self.hosts.host_of(id).await
    }

    /// Returns `matches` for `/status`.
    pub fn status(&self, reset: bool) -> Value {
        self.hosts.status(reset)
    }

    /// Returns the hosts with the operations that decode a game's messages or send its recordings.
    pub fn for_operators(&self) -> &Hosts {
        &self.hosts
    }

    /// Returns the number of matches that run here.
    pub fn hosted(&self) -> u32 {
        self.hosts().iter().map(Host::hosted).sum()
    }

    /// Hands the matches over or releases them, for at most `limit`. Returns whether none is left.
    pub async fn suspend(&self, limit: Duration) -> bool {
        self.state.lock().phase = Phase::Stopping;
        let mut suspending = tokio::task::JoinSet::new();
        for host in self.hosts() {
            let host = host.clone();
            suspending.spawn(async move { host.suspend().await });
        }
        suspending.is_empty() || tokio::time::timeout(limit, suspending.join_all()).await.is_ok()
    }

    /// Suspends the remaining matches and ends the hosts, within `limit`.
    pub async fn stop(&self, limit: Duration) {
        if !self.suspend(limit / 2).await {
            tracing::warn!(
                matches = self.hosted(),
                "timed out releasing matches at shutdown; their next host recovers them"
            );
        }
        let stopping = async {
            for host in self.hosts() {
                host.stop(None).await;
            }
        };
        // The other hosts then wait for the lease.
        let _ = tokio::time::timeout(limit / 2, stopping).await;
        self.halt();
    }

    pub fn halt(&self) {
        // The hooks may hold handles to the provider's parts.
        let state =
            std::mem::replace(&mut *self.state.lock(), State { phase: Phase::Stopping, ..State::default() });
        self.hosts().iter().for_each(Host::halt);
        drop(state);
    }
}

impl Drop for Matches {
    fn drop(&mut self) {
        self.halt();
    }
}
