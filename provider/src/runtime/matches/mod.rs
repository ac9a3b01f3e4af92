//! Adds match types to a provider, and starts and stops their hosts.

mod command;
mod download;
mod environment;
mod inspect;
mod operator;

use std::sync::OnceLock;
use std::time::Duration;

use arena::host::{Host, MatchType, Resources, Storage, Tables};
use arena::{Arena, Hooks, Match};
use base::NodeId;
use node::config::BadSetting;
use node::lock::Mutex;
use node::{Directory, Placement};
use wire::code;

use super::prepare::Make;
use super::setup::Setup;
use super::start::Builder;
use super::threads::Pool;
use crate::dispatch::matches::{MatchModule, UNFENCED};
use crate::dispatch::module::Module;
use crate::dispatch::table::type_id;
use crate::shared::config::Config;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};
use crate::shared::records_config::Arbiter;
use crate::shared::start_error::StartError;
pub(crate) use command::MatchArgs;
use download::Download;
use environment::ProviderEnvironment;
use inspect::Catalog;
pub(super) use operator::SERVICE;

/// A match type of a game.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DeclaredMatch {
    pub game: MatchType,
    descriptor: &'static Descriptor,
    /// The Rust paths of its input, reply, entity and summary messages.
    pub messages: [&'static str; 4],
    pub rejections: &'static [client::GameCode],
    /// The Rust path of its event, which clients never receive.
    event: &'static str,
}

impl DeclaredMatch {
    fn entity(&self) -> &'static str {
        self.messages[2]
    }

    fn summary(&self) -> &'static str {
        self.messages[3]
    }
}

/// The hosts of a provider's match types.
#[derive(Default)]
pub(crate) struct Matches {
    hosts: OnceLock<Vec<Host>>,
    catalog: OnceLock<Catalog>,
    download: Download,
    /// Matches have their own threads, so that busy handlers delay no tick and no heartbeat.
    pool: Mutex<Option<Pool>>,
}

impl Builder {
    /// Adds a type of [authoritative match](crate::arena), served by the module [`M::MODULE`](Match::MODULE). `make`
    /// builds its reward hooks and queues once at the start. The settings are in `[provider.matches]`.
    ///
    /// Several providers need a shared database and a mesh.
    pub fn matches<M: Match>(
        mut self,
        make: impl FnOnce(&Setup) -> Result<Hooks<M>> + Send + 'static,
    ) -> Self {
        use std::any::type_name;
        let messages = [
            type_name::<M::Input>(),
            type_name::<M::Reply>(),
            type_name::<M::Entity>(),
            type_name::<M::Summary>(),
        ];
        let descriptor = const { &MatchModule::<M>::DESCRIPTOR };
        self.match_types.push(DeclaredMatch {
            game: MatchType::of::<M>(),
            descriptor,
            messages,
            rejections: M::REJECTIONS,
            event: type_name::<M::Event>(),
        });
        self.makes.push(Box::new(|_, table| {
            table.unfenced.extend(UNFENCED.map(|protocol| type_id(M::MODULE, protocol)));
            Ok(())
        }));
        self.module(|setup| {
            let host = setup.parts.matches.host(M::MODULE).ok_or_else(not_declared::<M>)?;
            host.set_hooks(make(setup)?)?;
            Ok(MatchModule::<M>::new(host.clone()))
        })
    }

    /// Fails if another provider has one of these match types, and this one could not see its matches.
    pub(super) async fn check_match_peers(
        types: &[DeclaredMatch],
        service_manager: Option<&Directory>,
        node: &NodeId,
        config: &Config,
    ) -> Result<(), BadSetting> {
        let is_private = config.records.arbiter == Arbiter::Embedded && !types.is_empty();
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

    /// Returns the step that creates the hosts, if the game has match types.
    pub(super) fn open_matches(&self, home: Placement) -> Option<Make> {
        let name = self.match_types.first()?.game.name;
        let catalog = Catalog::of(self);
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
}

fn not_declared<M: Match>() -> Error {
    let text =
        format!("match type {} is not declared, or shares its module id; add it with `.matches`", M::NAME);
    Error::framework(&code::EXCEPTION, text)
}

fn open(setup: &Setup, catalog: Catalog, home: Placement) -> Result<()> {
    let (parts, db) = (&setup.parts, setup.db()?);
    let (common, pool) =
        (&parts.common, Pool::named("linkstead-match", home, parts.common.config.worker_count())?);
    let backend = parts.records.get().map(|records| records.backend());
    let backend = backend.ok_or_else(|| Error::framework(&code::EXCEPTION, "the records are not open"))?;
    let resources = Resources {
        node: common.identity.node.clone(),
        incarnation: common.identity.epoch.0,
        region: common.config.region.clone(),
        config: common.game.matches.clone(),
        tables: Tables::open(&db).map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))?,
        storage: Storage::start(backend, &pool.handle),
        runtime: pool.handle.clone(),
        clock: common.game.clock.clone(),
    };
    let host = |declared: &DeclaredMatch| {
        let environment = ProviderEnvironment::new(parts, declared.descriptor);
        let host = Host::new(declared.game, resources.clone(), Box::new(environment));
        environment::offer(setup, &host).map(|()| host)
    };
    let hosts = catalog.types.iter().map(host).collect::<Result<_>>()?;
    parts.matches.catalog.get_or_init(|| catalog);
    parts.matches.hosts.get_or_init(|| hosts);
    *parts.matches.pool.lock() = Some(pool);
    Ok(())
}

impl Matches {
    pub fn hosts(&self) -> &[Host] {
        self.hosts.get().map_or(&[], Vec::as_slice)
    }

    pub fn host(&self, module: i32) -> Option<&Host> {
        self.hosts().iter().find(|host| host.game().module == module)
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
