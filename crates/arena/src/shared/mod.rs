//! The state that a host and the tasks of its matches share. It starts no match: `host` decides which matches run
//! here, and `running` runs each.

mod failed_restore;
pub(crate) mod heartbeat;
pub(crate) mod inbox;
mod lag;
pub(crate) mod load;
mod member;
pub(crate) mod membership;
pub(crate) mod packets;
mod peers;
mod ring;
pub(crate) mod slots;
mod uptime;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::backoff::Exponential;
use base::{NodeId, Span};
use node::lock::Mutex;
use node::trace::Scope;
use tables::{Db, GameClock, Tx};
use tokio::runtime::Handle;
use tokio::sync::{Notify, broadcast};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::abort::{Abort, AbortCause};
use crate::allocation::seats::Leaver;
use crate::allocation::{Allocator, Limits, Tables};
use crate::config::{Config, duration, unix_millis};
use crate::data::DataError;
use crate::dormancy::Dormancy;
use crate::environment::{Condition, Environment};
use crate::error::Error;
use crate::game::DEFAULT_DURATION_MAX;
use crate::hooks::ErasedHooks;
use crate::lock_order;
use crate::simulation::{Identity, Instance, MatchType};
use crate::stats::Stats;
use crate::storage::records::{Head, HostRecord};
use crate::storage::{MatchStore, ReadError, Storage};
use failed_restore::FailedRestore;
use inbox::{Inbox, Joins};
use load::Load;
use membership::Membership;
use slots::Slots;
use uptime::UptimeCounter;

/// The pause before a loop that has panicked starts again.
const RESTART_DELAY: std::time::Duration = std::time::Duration::from_secs(1);

/// The backoff between attempts of an operation that must succeed.
const BACKOFF: Exponential = Exponential::new(Span::millis(20), Span::secs(2));
/// Failed attempts between two log lines.
const ATTEMPTS_PER_WARNING: u32 = 32;

/// The zones that wait to be woken here. A scan finds those that a full queue drops.
const DUE_ZONES_MAX: usize = 4_096;

/// The parts of a provider that its match types share.
#[derive(Clone)]
pub struct Resources {
    /// The provider's name.
    pub node: NodeId,
    /// Its epoch at the service manager.
    pub incarnation: u64,
    /// Its region.
    pub region: String,
    /// Its settings.
    pub config: Config,
    /// The transactional tables.
    pub tables: Tables,
    /// The group commit.
    pub storage: Arc<Storage>,
    /// The runtime of the matches. Busy request handlers must not delay it.
    pub runtime: Handle,
    /// The game clock, for tickets and retention.
    pub clock: GameClock,
}

pub(crate) struct Shared {
    pub game: MatchType,
    pub content: u64,
    pub node: NodeId,
    pub incarnation: u64,
    region: String,
    pub config: Config,
    /// The settings without the choices of this type.
    pub provider_config: Config,
    pub env: Box<dyn Environment>,
    pub store: MatchStore,
    pub allocator: Allocator,
    pub stats: Stats,
    pub load: Load,
    /// The matches that have a task here.
    pub matches: Mutex<BTreeMap<u64, Arc<Inbox>>, { lock_order::MATCHES }>,
    pub match_added: Notify,
    pub joins: Arc<Joins>,
    slots: Slots,
    /// The earliest deadline of an unloaded match in game time, or `u64::MAX`, as of this host's last poll.
    pub next_wake_ms: AtomicU64,
    /// The zones that this provider's transactions have made due.
    pub due_zones: broadcast::Sender<String>,
    pub membership: Mutex<Membership>,
    /// Notified when the heartbeat has read the other hosts.
    pub hosts_read: Notify,
    uptime: Mutex<UptimeCounter>,
    /// The orphans that this host has failed to restore.
    pub failed_restores: Mutex<BTreeMap<u64, FailedRestore>>,
    /// Counts the gaps in this host's heartbeats, during which others may have taken its matches.
    pub pauses: AtomicU64,
    downtime: heartbeat::Downtime,
    /// Cleared at the stop, because a hook may hold a handle to this host.
    pub hooks: Mutex<Option<Arc<ErasedHooks>>>,
    /// Notifies the matchmaker.
    pub hooks_changed: Notify,
    /// The provider is stopping, and takes no match any more.
    pub suspended: AtomicBool,
    /// The start of the first tick slot.
    origin: Instant,
    monotonic: node::Clock,
    pub runtime: Handle,
    pub clock: GameClock,
    pub cancel: CancellationToken,
}

impl Shared {
    pub fn new(game: MatchType, resources: Resources, env: Box<dyn Environment>) -> Self {
        let Resources { node, incarnation, region, config, tables, storage, runtime, clock } = resources;
        let provider_config = config;
        let config = game.settings(provider_config.clone());
        let limits = Mutex::new(Arc::new(Limits { game, config: config.clone() }));
        let module = game.module;
        let retention = duration(config.allocation_retention);
        Self {
            game,
            content: (game.content_hash)(),
            membership: Mutex::new(Membership::new((node.to_string(), incarnation), duration(config.lease))),
            uptime: Mutex::new(UptimeCounter::new(&region, duration(config.lease) / 2)),
            node,
            incarnation,
            region,
            config,
            provider_config,
            env,
            store: MatchStore { storage, module, unloads: game.unloads() },
            allocator: Allocator {
                tables,
                module,
                game,
                limits,
                retention,
                hooks: Mutex::default(),
                blocks: Mutex::default(),
                dormancy: Dormancy::default(),
                has_warned: AtomicBool::new(false),
            },
            stats: Stats::new(game.name),
            load: Load::default(),
            matches: Mutex::default(),
            match_added: Notify::new(),
            joins: Arc::default(),
            slots: Slots::default(),
            next_wake_ms: AtomicU64::new(u64::MAX),
            hosts_read: Notify::new(),
            due_zones: broadcast::Sender::new(if game.is_zone() { DUE_ZONES_MAX } else { 1 }),
            failed_restores: Mutex::default(),
            pauses: AtomicU64::new(0),
            downtime: heartbeat::Downtime::default(),
            hooks: Mutex::default(),
            hooks_changed: Notify::new(),
            suspended: AtomicBool::new(false),
            origin: Instant::now(),
            monotonic: node::Clock::start(),
            runtime,
            clock,
            cancel: CancellationToken::new(),
        }
    }

    pub fn db(&self) -> &Db {
        &self.allocator.tables.db
    }

    pub fn dormancy(&self) -> &Dormancy {
        &self.allocator.dormancy
    }

    pub fn hooks(&self) -> Result<Arc<ErasedHooks>, Error> {
        self.hooks.lock().clone().ok_or_else(Error::not_running)
    }

    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        // The tasks of a match log its id too.
        let scope = Scope { match_id: Scope::current().match_id, ..Scope::NONE };
        self.runtime
            .spawn(self.cancel.clone().run_until_cancelled_owned(scope.around(node::task::boxed(task))));
    }

    /// Spawns a loop that may run the game's code, and starts it again after a panic. Failing liveness instead would
    /// restart one host after another.
    pub fn spawn_restarting<F>(self: &Arc<Self>, name: &'static str, run: fn(Arc<Self>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let shared = self.clone();
        self.spawn(async move {
            loop {
                let mut running = tokio::task::JoinSet::new();
                running.spawn(Scope::current().around(node::task::boxed(run(shared.clone()))));
                if !matches!(running.join_next().await, Some(Err(error)) if error.is_panic()) {
                    return;
                }
                tracing::error!("{name} has panicked; starting it again");
                tokio::time::sleep(RESTART_DELAY).await;
            }
        });
    }

    pub fn now_ms(&self) -> u64 {
        unix_millis(self.clock.now())
    }

    /// Returns the time since this host's start.
    pub fn age(&self) -> Duration {
        self.origin.elapsed()
    }

    pub fn is_suspended(&self) -> bool {
        self.suspended.load(Ordering::Relaxed)
    }

    pub fn condition(&self) -> Condition {
        let has_substitute = || {
            let membership = self.membership.lock();
            membership.responsive(Instant::now()).any(|host| self.is_like(host) && host.can_substitute())
        };
        match self.env.condition() {
            _ if self.is_suspended() => Condition::Draining,
            Condition::Serving | Condition::WithoutRecords if !self.can_run_rules() => Condition::Draining,
            // It has its records, so it serves as long as no other host can.
            Condition::Serving if self.env.is_replaced() && has_substitute() => Condition::WithoutRecords,
            condition => condition,
        }
    }

    fn can_run_rules(&self) -> bool {
        self.game.remote.is_none_or(|kind| (kind.can_run)())
    }

    /// Returns whether this is another host of the same build and region.
    pub fn is_like(&self, host: &HostRecord) -> bool {
        host.node != self.node.as_str()
            && host.region == self.region
            && host.has_build(self.game.build, self.content)
    }

    /// Returns whether this host has its storage but cannot serve, and a healthy host can take its work.
    pub fn must_pass_on(&self) -> bool {
        self.env.is_replaced()
            && self.condition() != Condition::Serving
            && self.membership.lock().responsive(Instant::now()).any(HostRecord::can_substitute)
    }

    pub fn inbox(&self, id: u64) -> Option<Arc<Inbox>> {
        self.matches.lock().get(&id).cloned()
    }

    pub fn inboxes(&self) -> Vec<(u64, Arc<Inbox>)> {
        self.matches.lock().iter().map(|(id, inbox)| (*id, inbox.clone())).collect()
    }

    /// Waits until a match has a task here.
    pub async fn until_hosting(&self) {
        let added = self.match_added.notified();
        if self.matches.lock().is_empty() {
            added.await;
        }
    }

    pub fn hosted(&self) -> u32 {
        self.matches.lock().values().filter(|inbox| !inbox.is_closed()).count() as u32
    }

    pub fn identity(&self, instance: u64) -> Identity {
        Identity { instance, build: self.game.build.to_owned(), content: self.content }
    }

    pub async fn launch(&self, instance: u64) -> Result<(Instance, Identity), Abort> {
        Instance::launch(&self.game, &self.config, self.identity(instance), self.env.audit()).await
    }

    /// A script's match undoes a rejected input itself.
    pub fn checks_rejections(&self) -> bool {
        self.env.is_development() && !self.game.is_raw
    }

    /// A type with another limit has chosen it, and a zone has none.
    pub fn checks_deadlines(&self) -> bool {
        self.env.is_development() && self.game.duration_max == DEFAULT_DURATION_MAX && !self.game.is_zone()
    }

    /// Launches a simulation that can replay a match.
    pub async fn launch_for(&self, head: &Head) -> Result<Instance, ReadError> {
        let (mut instance, identity) = self.launch(head.epoch).await?;
        let is_same = identity.build == head.build && identity.content == head.content;
        if !is_same && !self.game.continues_log_of(&head.build) {
            let details = format!(
                "the match needs build {:?} with content {:016x}, not {identity:?}",
                head.build, head.content
            );
            return Err(AbortCause::Crash.because(details).into());
        }
        if head.data.is_empty() || !self.game.reads_data {
            return Ok(instance);
        }
        let undeclared = || DataError::Permanent("this build declares none".to_owned());
        match self.env.data(Some(&head.data)).await.and_then(|data| data.ok_or_else(undeclared)) {
            Ok(data) => instance.set_data(data).await?,
            Err(error @ DataError::Temporary(_)) => return Err(ReadError::Data(error)),
            Err(error) => return Err(AbortCause::HashMismatch.because(error.to_string()).into()),
        }
        Ok(instance)
    }

    /// Returns whether this build can never load a version of the data tables.
    pub async fn lacks_data(&self, hash: &str) -> bool {
        hash.is_empty() || matches!(self.env.data(Some(hash)).await, Ok(None) | Err(DataError::Permanent(_)))
    }

    /// Returns the version of the data tables that a new match gets.
    pub async fn data_for_start(&self) -> Result<Option<crate::data::MatchData>, DataError> {
        if self.game.reads_data { self.env.data(None).await } else { Ok(None) }
    }

    /// Returns the hash of the current data tables; empty for none.
    pub async fn current_data(&self) -> Result<String, ReadError> {
        match self.data_for_start().await {
            Ok(current) => Ok(current.map(|data| data.hash).unwrap_or_default()),
            Err(error @ DataError::Temporary(_)) => Err(ReadError::Data(error)),
            Err(error) => Err(AbortCause::HashMismatch.because(error.to_string()).into()),
        }
    }

    /// Returns the hosts of this build that take new matches.
    pub fn placeable_hosts(&self) -> Vec<HostRecord> {
        let membership = self.membership.lock();
        membership
            .responsive(self.monotonic.own_now())
            .filter(|host| self.can_allocate_on(host))
            .cloned()
            .collect()
    }

    pub fn can_allocate_on(&self, host: &HostRecord) -> bool {
        host.is_healthy() && host.has_build(self.game.build, self.content)
    }

    /// Repeats an operation until it succeeds.
    pub async fn persist<T, E: Display, F>(
        &self,
        match_id: u64,
        what: &str,
        mut attempt: impl FnMut() -> F,
    ) -> T
    where
        F: Future<Output = Result<T, E>>,
    {
        let mut backoff = BACKOFF;
        let mut failures = 0u32;
        loop {
            match attempt().await {
                Ok(done) => return done,
                Err(error) if failures % ATTEMPTS_PER_WARNING == 1 => {
                    tracing::warn!(match_id, %error, "failed to {what}; retrying");
                }
                Err(_) => {}
            }
            failures = failures.wrapping_add(1);
            tokio::time::sleep(backoff.next_delay().into()).await;
        }
    }

    /// Repeats a transaction until it commits.
    pub async fn transact<T>(
        &self,
        match_id: u64,
        what: &str,
        code: impl Fn(&mut Tx) -> Result<T, Error>,
    ) -> T {
        self.persist(match_id, what, || Box::pin(self.db().run(&code))).await
    }

    /// Repeats a read of a match's data until the storage responds.
    pub async fn read<T, F>(&self, match_id: u64, read: impl Fn() -> F) -> Result<T, Abort>
    where
        F: Future<Output = Result<T, ReadError>>,
    {
        let attempt = || async {
            match read().await {
                Ok(value) => Ok(Ok(value)),
                Err(ReadError::Fatal(abort)) => Ok(Err(abort)),
                Err(error) => Err(error),
            }
        };
        self.persist(match_id, "read the data of a match", attempt).await
    }

    /// Frees these players for another match.
    pub async fn vacate(&self, id: u64, leavers: &[Leaver]) {
        self.transact(id, "release a player from a match", |tx| self.allocator.leave(tx, leavers, id)).await;
    }
}
