//! Adds match types to a provider, and starts and stops their hosts.

#[cfg(feature = "data")]
mod data;
mod environment;
pub(crate) mod raw;

use std::sync::OnceLock;
use std::time::Duration;

use arena::host::{Host, MatchType, Resources, Storage, Tables, ZoneTables};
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
use crate::shared::records_config::GlobalCache;
use crate::shared::start_error::StartError;
use environment::ProviderEnvironment;

/// The hosts of a provider's match types.
#[derive(Default)]
pub(crate) struct Matches {
    hosts: Hosts,
    zone_tables: OnceLock<Result<ZoneTables, String>>,
    /// Matches have their own threads, so that busy handlers delay no tick and no heartbeat.
    pool: Mutex<Option<Pool>>,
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

    /// Returns the step that creates the hosts, if the game has match types.
    pub(crate) fn open_matches(&self, home: Placement) -> Option<Make> {
        let name = self.match_types.first()?.game.name;
        let catalog = self.match_catalog();
        let failed = move |error: Error| StartError::Module { name, why: error.to_string() };
        Some(Box::new(move |setup, _| open(setup, catalog, home).map_err(failed)))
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
    pub fn respect_blocks(&self, blocks: &std::sync::Arc<dyn arena::host::Blocks>) {
        self.parts.matches.hosts().iter().for_each(|host| host.set_blocks(blocks.clone()));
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

fn open(setup: &Setup, catalog: Catalog, home: Placement) -> Result<()> {
    let parts = &setup.parts;
    let common = &parts.common;
    let db = setup.db()?;
    let pool = Pool::named("linkstead-match", home, common.config.worker_count())?;
    let backend = parts.records.get().map(|records| records.backend());
    let backend = backend.ok_or_else(|| Error::framework(&code::EXCEPTION, "the records are not open"))?;

    let mut tables =
        Tables::open(&db).map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))?;
    if catalog.types.iter().any(|declared| declared.game.is_zone()) {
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

    let host = |declared: &DeclaredMatch| {
        let environment = ProviderEnvironment::new(parts, declared);
        let host = Host::new(declared.game, resources.clone(), Box::new(environment));
        environment::offer(setup, &host).map(|()| host)
    };
    let hosts = catalog.types.iter().map(host).collect::<Result<_>>()?;

    parts.matches.hosts.set(catalog, hosts);
    *parts.matches.pool.lock() = Some(pool);
    Ok(())
}

impl Matches {
    /// Opens the tables of zones, or returns them if they are already open.
    pub fn zone_tables(&self, db: &Db) -> Result<ZoneTables> {
        let opened = self.zone_tables.get_or_init(|| ZoneTables::open(db).map_err(|error| error.to_string()));
        opened.clone().map_err(|text| Error::framework(&code::EXCEPTION, text))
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
        self.hosts().iter().for_each(Host::halt);
        let pool = self.pool.lock().take();
        drop(pool);
    }
}

impl Drop for Matches {
    fn drop(&mut self) {
        self.halt();
    }
}
