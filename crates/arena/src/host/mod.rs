//! One provider's part in one match type. Not for games: `linkstead` connects it to gateways and other providers.

mod absence;
pub(crate) mod congestion;
mod handover;
mod matchmaker;
mod operator;
mod replaced;
mod requests;
mod takeover;
mod unreachable;
mod upkeep;
mod waking;
mod zones;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use node::watchdog::essential;

use crate::allocation::Limits;
pub use crate::allocation::Tables;
pub use crate::allocation::zone_records::ZoneTables;
pub use crate::data::{DataError, LoadedData, MatchData};
pub use crate::environment::{
    Blocks, Condition, Connection, Environment, PeerReply, PeerRequest, Pending, Push, Sessions,
};
use crate::error::Error;
use crate::game::Match;
pub use crate::game::remote::{
    RemoteCall, RemoteEntry, RemoteError, RemoteKind, RemoteOrigin, RemoteOutput, RemotePush, RemoteRules,
    RemoteStart,
};
use crate::hooks::{ErasedHooks, Hooks};
pub use crate::recording::Archive;
pub use crate::shared::Resources;
pub use crate::shared::inbox::Responder;
pub use crate::shared::membership::report_exit;
use crate::shared::{Shared, heartbeat, membership};
pub use crate::simulation::MatchType;
pub use crate::simulation::audit::Audit;
pub use crate::simulation::process::{serve as serve_process, serve_with as serve_process_with};
pub use crate::simulation::timing::{RawTiming, TimingOf};
use crate::storage::MatchStore;
pub use crate::storage::Storage;
pub use crate::storage::data_use::{data_in_use, data_of_other_types};
use crate::storage::records::HostRecord;
pub use crate::zones::personal_data::ZonePlayer;

const PLACEABLE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs one match type on one provider. Clones share it.
#[derive(Clone)]
pub struct Host(pub(crate) Arc<Shared>);

/// Hooks that [`MatchType::check_hooks`] has accepted.
#[derive(Clone)]
pub struct CheckedHooks(Arc<ErasedHooks>);

impl MatchType {
    /// Checks the game's hooks for this type.
    ///
    /// # Errors
    ///
    /// As for [`Host::set_hooks`].
    pub fn check_hooks<M: Match>(&self, Hooks { erased, .. }: Hooks<M>) -> Result<CheckedHooks, Error> {
        erased.check_kind(self.is_zone())?;
        erased.check_refunds()?;
        for (at, queue) in erased.queues.iter().enumerate() {
            queue.check(M::SEATS_MAX, M::PACKETS)?;
            if erased.queues[..at].iter().any(|other| other.name == queue.name) {
                return Err(Error::invalid(format!("queue {:?} is declared twice", queue.name)));
            }
        }
        Ok(CheckedHooks(Arc::new(erased)))
    }
}

impl Host {
    /// Creates a host that does nothing until it is [started](Self::start).
    pub fn new(game: MatchType, resources: Resources, env: Box<dyn Environment>) -> Self {
        Self(Arc::new(Shared::new(game, resources, env)))
    }

    /// Returns the match type.
    pub fn game(&self) -> &MatchType {
        &self.0.game
    }

    /// Sets the game's hooks.
    ///
    /// # Errors
    ///
    /// Fails if a queue is invalid or listed twice, if a hook is for the other kind of type, or if two might refund.
    pub fn set_hooks<M: Match>(&self, hooks: Hooks<M>) -> Result<(), Error> {
        self.use_hooks(&self.0.game.check_hooks(hooks)?);
        Ok(())
    }

    /// Replaces the hooks and the queues, also of a host that runs. A halted one keeps none.
    pub fn use_hooks(&self, CheckedHooks(hooks): &CheckedHooks) {
        if self.0.cancel.is_cancelled() {
            return;
        }

        hooks.are_queues_closed.store(false, Ordering::Relaxed);
        // They are dropped outside the locks, since their destructors are the game's.
        let entry_hooks = self.0.allocator.hooks.lock().replace(hooks.entries.clone());
        let earlier = self.0.hooks.lock().replace(hooks.clone());
        drop((entry_hooks, earlier));
        self.0.hooks_changed.notify_one();
    }

    /// Refuses further parties until the next hooks. Those that wait time out.
    pub fn close_queues(&self) {
        if let Ok(hooks) = self.0.hooks() {
            hooks.are_queues_closed.store(true, Ordering::Relaxed);
        }
    }

    /// Gives new matches and players the commit mode and the limits of another version of this type.
    pub fn set_limits(&self, game: MatchType) {
        let config = game.settings(self.0.provider_config.clone());
        *self.0.allocator.limits.lock() = Arc::new(Limits { game, config });
    }

    /// Makes the queues and lobbies respect the game's blocks.
    pub fn set_blocks(&self, blocks: Arc<dyn Blocks>) {
        let earlier = self.0.allocator.blocks.lock().replace(blocks);
        drop(earlier);
    }

    /// Starts the heartbeat and the background work.
    pub fn start(&self) {
        let shared = &self.0;
        if let Some(why) = shared.game.ignores(shared.config.commit) {
            tracing::warn!(
                match_type = shared.game.name,
                "provider.matches.commit does not apply to this type: {why}"
            );
        }

        shared.spawn(essential("the heartbeat of a match host", heartbeat::run(shared.clone())));
        shared.spawn(congestion::watch(shared.clone()));
        shared.spawn_restarting("the takeover of matches", takeover::watch);
        shared.spawn_restarting("the handover of matches", handover::drain);
        shared.spawn(unreachable::watch(shared.clone()));
        shared.spawn(replaced::watch(shared.clone()));
        if shared.game.is_zone() {
            shared.stats.register_zones();
            shared.spawn_restarting("the loading of due zones", zones::waking::watch);
        } else {
            shared.spawn_restarting("the start of reserved matches", upkeep::follow_reservations);
        }
        shared.spawn_restarting("the removal of ended matches", upkeep::clean_up);
        shared.spawn_restarting("the matchmaker", matchmaker::run);
        if shared.game.is_event_driven || shared.game.is_zone() {
            shared.spawn_restarting("the loading of due matches", waking::watch);
        }
    }

    /// Reports that the provider's condition or the other providers may have changed. An idle host would otherwise
    /// notice that up to two seconds later.
    pub fn wake(&self) {
        self.0.dormancy().wake();
    }

    /// Returns the number of matches that run here, or are being started or recovered.
    pub fn hosted(&self) -> u32 {
        self.0.hosted()
    }

    /// Returns the number of hosts of this build that take new matches, as this host knows them.
    pub fn placeable(&self) -> usize {
        self.0.placeable_hosts().len()
    }

    /// Returns whether `other` should count this host in [`placeable`](Self::placeable).
    pub fn is_placeable_for(&self, other: &Self) -> bool {
        other.0.can_allocate_on(&self.0.record())
    }

    /// Waits until a new match can be placed on this host, which takes a heartbeat after its provider has begun to serve.
    /// Returns at once while the provider does not serve. A slow host never gets there, so limit the wait.
    pub async fn until_placeable(&self) {
        let shared = &self.0;
        let is_own =
            |host: &HostRecord| host.node == shared.node.as_str() && host.incarnation == shared.incarnation;
        while shared.env.condition() == Condition::Serving && !shared.placeable_hosts().iter().any(is_own) {
            tokio::time::sleep(PLACEABLE_POLL_INTERVAL).await;
        }
    }

    /// Ends all tasks at once. The matches that still run here are recovered elsewhere.
    pub fn halt(&self) {
        self.0.cancel.cancel();
        // They are dropped outside the locks, since their destructors are the game's.
        let hooks = self.0.hooks.lock().take();
        let entry_hooks = self.0.allocator.hooks.lock().take();
        let blocks = self.0.allocator.blocks.lock().take();
        drop((hooks, entry_hooks, blocks));
    }

    /// Halts, and marks this host as stopped, so that the others do not wait for its lease. `storage` replaces the
    /// host's own access.
    pub async fn stop(&self, storage: Option<Arc<Storage>>) {
        self.halt();
        let store = MatchStore { storage: storage.unwrap_or(self.0.store.storage.clone()), ..self.0.store };
        if let Err(error) = membership::mark_stopped(&self.0, &store).await {
            tracing::warn!(%error, "failed to mark this match host as stopped; others wait for its lease");
        }
    }
}
