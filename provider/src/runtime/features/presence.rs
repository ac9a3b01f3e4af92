//! Enables cluster-wide sessions in a provider, and follows the other providers that have them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use node::config::BadSetting;
use node::{Directory, Service as Listing, Shutdown};
use tokio::sync::watch;

use crate::presence::Home;
use crate::presence::handle::Presence;
use crate::presence::hooks::SessionHooks;
use crate::presence::monitor::Homes;
use crate::presence::service::Service;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::runtime::serving::discovery::EXTRA_UNAVAILABLE;
use crate::runtime::startup::prepare::Make;
use crate::runtime::startup::start::Builder;
use crate::shared::config::{Choice, Config};
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;
use crate::shared::records_config::GlobalCache;
use crate::shared::start_error::StartError;

/// Metadata key of a provider whose records no other provider can use.
const EXTRA_PRIVATE: &str = "private_records";
/// Metadata key of every provider. Without it, one of 0.1.3 scans all sessions after the loss of a peer.
const EXTRA_DUTIES: &str = "lists_duties";
/// The shortest interval between reads of the list of providers.
const UPDATE_INTERVAL_MIN: Duration = Duration::from_millis(200);

pub(crate) type BuildHooks = Box<dyn FnOnce(&Setup) -> Result<Box<dyn SessionHooks>> + Send>;

/// Builds the game's hooks.
pub(crate) struct MakeHooks {
    make: BuildHooks,
    only_if_shared: bool,
}

impl MakeHooks {
    /// Returns whether sessions are enabled. `has_storage` means that the provider's host supplies the storage.
    fn applies(&self, config: &Config, has_storage: bool) -> bool {
        let is_server = config.records.backend.is_server();
        !self.only_if_shared || !is_private(config) && (has_storage || is_server)
    }
}

impl Builder {
    /// Enables cluster-wide sessions: one session per account, presence, resume, channels, reliable pushes and
    /// Transmit. `make` builds the [hooks](SessionHooks) once at the start; return `()` for none. The settings are
    /// in `[provider.sessions]`.
    ///
    /// Several providers need a shared storage and the cluster's global cache; otherwise the second fails to start.
    ///
    /// ```
    /// linkstead::provider("game").sessions(|_| Ok(()));
    /// ```
    pub fn sessions<H: SessionHooks>(
        mut self,
        make: impl FnOnce(&Setup) -> Result<H> + Send + 'static,
    ) -> Self {
        let make: BuildHooks = Box::new(move |setup| Ok(Box::new(make(setup)?)));
        self.sessions = Some(MakeHooks { make, only_if_shared: false });
        self
    }

    /// Like [`sessions`](Self::sessions), but only where providers share their records: under `dev`, in a test
    /// cluster, or with a database server and the cluster's global cache. It lets a game adopt sessions while some of
    /// its deployments have no database. Modules check [`Setup::has_sessions`].
    ///
    /// ```
    /// linkstead::provider("game").sessions_if_shared(|_| Ok(()));
    /// ```
    pub fn sessions_if_shared<H: SessionHooks>(
        self,
        make: impl FnOnce(&Setup) -> Result<H> + Send + 'static,
    ) -> Self {
        let mut builder = self.sessions(make);
        builder.sessions.iter_mut().for_each(|hooks| hooks.only_if_shared = true);
        builder
    }

    /// Enables cluster-wide sessions, and adds hooks without replacing any. They run in the order of these calls,
    /// before the hooks of [`sessions`](Self::sessions).
    ///
    /// ```
    /// linkstead::provider("game").session_hooks(|_| Ok(()));
    /// ```
    pub fn session_hooks<H: SessionHooks>(
        mut self,
        make: impl FnOnce(&Setup) -> Result<H> + Send + 'static,
    ) -> Self {
        self.session_hooks.push(Box::new(move |setup| Ok(Box::new(make(setup)?))));
        if self.sessions.is_some() { self } else { self.sessions(|_| Ok(())) }
    }

    /// Makes [`sessions_if_shared`](Self::sessions_if_shared) unconditional if it applies with the configured storage.
    pub(crate) fn decide_sessions(&mut self, config: &Config) {
        if let Some(hooks) = &mut self.sessions {
            hooks.only_if_shared = !hooks.applies(config, false);
        }
    }

    /// Returns the step that builds all session hooks, or `None` if sessions are off.
    pub(crate) fn take_session_hooks(&mut self, config: &Config, has_storage: bool) -> Option<Make> {
        let mut makes = std::mem::take(&mut self.session_hooks);
        let last = self.sessions.take().filter(|it| !makes.is_empty() || it.applies(config, has_storage))?;
        makes.push(last.make);
        Some(Box::new(move |setup, table| {
            let hooks: Result<Vec<_>> = makes.into_iter().map(|make| make(setup)).collect();
            let hooks = hooks.map_err(|error| failed(&error))?;
            let service =
                table.presence.as_ref().expect("the sessions are opened before their hooks are built");
            service.hooks.get_or_init(|| hooks);
            Ok(())
        }))
    }
}

impl Setup {
    /// Returns the operations on cluster-wide sessions. They need [`Builder::sessions`].
    pub fn presence(&self) -> Presence {
        self.links().presence()
    }

    /// Returns whether this provider has cluster-wide sessions; see [`Builder::sessions_if_shared`].
    pub fn has_sessions(&self) -> bool {
        Service::find(&self.parts.gateways).is_some()
    }
}

/// Returns the step that opens the sessions, without their hooks.
pub(crate) fn open(config: &Config, modules: &[Descriptor], plugin_modules: &[i32]) -> Make {
    let mut modules = modules.to_vec();
    modules.sort_by_key(|module| plugin_modules.contains(&module.id));
    // The home also gets the static modules, so it is chosen as their provider would be. No role exists at a login.
    let choices: Vec<_> = modules.iter().filter(|it| !it.dynamic).map(|it| choice_of(config, it)).collect();
    Box::new(move |setup, table| {
        let candidates = if setup.parts.common.config.sessions.route_by_role { choices.len() } else { 1 };
        let choice = choices.into_iter().take(candidates).find(|choice| *choice != Choice::HashRole.as_str());
        let db = setup.db().map_err(|error| failed(&error))?;
        let service = Service::open(&setup.parts.gateways, db).map_err(|error| failed(&error))?;
        table.enable_sessions(service, choice);
        Ok(())
    })
}

fn failed(why: &dyn ToString) -> StartError {
    StartError::Module { name: "with sessions", why: why.to_string() }
}

/// Makes the static `hash_role` modules dynamic, so that a login does not bind them, or warns that it does.
pub(crate) fn route_by_role(modules: &mut [Descriptor], parts: &Parts) {
    let is_by_role =
        |module: &Descriptor| choice_of(&parts.common.config, module) == Choice::HashRole.as_str();
    for module in modules.iter_mut().filter(|module| !module.dynamic && is_by_role(module)) {
        module.dynamic = parts.common.config.sessions.route_by_role;
        if !module.dynamic {
            tracing::warn!(
                module = module.name,
                "hash_role has no effect: with sessions, a static module is bound at the login, where no role exists; \
                 set provider.sessions.route_by_role = true"
            );
        }
    }
}

fn choice_of(config: &Config, module: &Descriptor) -> &'static str {
    config.modules.get(module.name).and_then(|it| it.choice).map_or(module.choice, Choice::as_str)
}

/// Fails if another provider has sessions, and the two would not share their records.
pub(crate) async fn check_peers(
    service_manager: Option<&Directory>,
    node: &NodeId,
    config: &Config,
) -> Result<(), BadSetting> {
    let Some(service_manager) = service_manager else { return Ok(()) };
    let name = service_name(config);
    for other in service_manager.nodes().await.iter().filter(|other| other.node != *node) {
        if other.services.iter().any(|listing| listing.name == name && conflicts(config, listing)) {
            return Err(not_shared(&other.node));
        }
    }
    Ok(())
}

/// Marks this provider's entry if its records are private, and starts the background work.
pub(crate) fn start(
    service: &Arc<Service>,
    parts: &Arc<Parts>,
    listings: &mut [Listing],
    shutdown: &Shutdown,
) {
    let config = &parts.common.config;
    let name = service_name(config);
    for listing in listings.iter_mut().filter(|listing| listing.name == name) {
        listing.extra.insert(EXTRA_DUTIES.to_owned(), "true".to_owned());
        if is_private(config) {
            listing.extra.insert(EXTRA_PRIVATE.to_owned(), "true".to_owned());
        }
    }
    let service_manager = parts.common.service_manager.clone();
    let (homes, receiver) =
        watch::channel(service_manager.is_none().then(|| BTreeSet::from([service.home.clone()])));
    service.monitor(receiver);
    if let Some(service_manager) = service_manager {
        let following = follow(service_manager, parts.clone(), service.home.clone(), homes, shutdown.clone());
        parts.common.pool().spawn(parts.gateways.goodbye.clone().run_until_cancelled_owned(following));
    }
}

async fn follow(
    service_manager: Directory,
    parts: Arc<Parts>,
    own: Home,
    homes: watch::Sender<Homes>,
    stop: Shutdown,
) {
    let config = &parts.common.config;
    let services = service_manager.subscribe(&service_name(config));
    loop {
        let changed = service_manager.next_change();
        let listed = services.borrow().clone();
        // Two providers that started together have both passed `check_peers`. The later one stops.
        let is_earlier = |other: &&node::Instance| (other.epoch, &other.node) < (own.epoch, &own.node);
        let mut earlier = listed.values().filter(|other| other.node != own.node).filter(is_earlier);
        if let Some(other) = earlier.find(|other| conflicts(config, &other.service)) {
            let error = parts.fatal.get_or_init(|| not_shared(&other.node));
            tracing::error!(%error, "failed to share sessions with another provider; stopping");
            return stop.hurry();
        }
        let usable = listed.values().filter(|other| !other.service.extra.contains_key(EXTRA_UNAVAILABLE));
        let live: BTreeSet<_> =
            usable.map(|other| Home { node: other.node.clone(), epoch: other.epoch }).collect();
        // A list without this provider is incomplete or out of date.
        let known = (service_manager.connected() && !service_manager.warming() && live.contains(&own))
            .then_some(live);
        homes.send_if_modified(|last| std::mem::replace(last, known.clone()) != known);
        tokio::time::sleep(UPDATE_INTERVAL_MIN).await;
        changed.await;
    }
}

fn service_name(config: &Config) -> String {
    format!("{}{}", config.prefix, wire::session::MODULE.0)
}

/// The global cache itself refuses providers whose storages differ.
fn is_private(config: &Config) -> bool {
    config.records.global_cache == GlobalCache::Embedded
}

fn conflicts(config: &Config, other: &Listing) -> bool {
    is_private(config) || other.extra.contains_key(EXTRA_PRIVATE)
}

fn not_shared(other: &NodeId) -> BadSetting {
    let why = format!(
        "{other} also has cluster-wide sessions, and the two providers do not share their records; give all providers \
         one database server and set this to \"service_manager\", or run a single provider"
    );
    BadSetting::new("provider", "records.global_cache", why)
}
