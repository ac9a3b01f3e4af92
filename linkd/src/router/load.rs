//! Core: validation and rate limiting of providers' load reports, and their effect on forwarding.

use base::rate::{Rate, Taken};
use base::{Generation, Mono};
use wire::Level;
use wire::link::message;

use super::provider::{Load, OVERLOAD, Provider};
use super::{Action, Loss, Router};

/// Reports applied per provider and second. Beyond that, the newest is held until the rate allows it.
const REPORTS_PER_SECOND: u64 = 10;

impl Router {
    /// Returns the limit on a session's in-flight requests, which lower levels cannot fill for `critical_plus`.
    pub(super) fn in_flight_max(&self, level: Level) -> usize {
        self.rules.owed_max.saturating_mul(if level == Level::CriticalPlus { 2 } else { 1 })
    }

    pub(super) fn loaded(
        &mut self,
        now: Mono,
        conn: Generation,
        load: message::Load,
        actions: &mut Vec<Action>,
    ) {
        let Some(provider) = self.providers.by_conn(conn) else {
            actions.push(Action::Dropped(Loss::ConnectionGone));
            return;
        };

        let newest = provider.held_load.as_ref().map_or(provider.load.seq, |held| held.seq);
        // An invalid report leaves the last valid one in effect.
        let sound = load.overload <= OVERLOAD && load.propose_max_online > 0;
        if load.seq <= newest || !sound {
            actions.push(Action::Dropped(Loss::StaleLoad));
            return;
        }

        if provider.held_load.replace(load).is_some() {
            actions.push(Action::Dropped(Loss::LoadCoalesced));
        }

        provider.take_load(now);
        self.admit_delayed(now, actions);
    }

    /// Applies held reports as the rate allows.
    pub(super) fn held_loads(&mut self, now: Mono) {
        for provider in self.providers.iter_mut() {
            provider.take_load(now);
        }
    }
}

impl Provider {
    /// Returns whether time alone changes neither its load nor the sessions that it keeps.
    pub(super) fn is_steady(&self) -> bool {
        self.held_load.is_none() && !self.health.unavailable && self.leaving.is_none()
    }

    fn take_load(&mut self, now: Mono) {
        if self.held_load.is_none() {
            return;
        }

        let mut after = self.reports;
        if after.take(now, Rate::new(REPORTS_PER_SECOND, REPORTS_PER_SECOND), 1) != Taken::Within {
            return;
        }

        self.reports = after;
        let Some(load) = self.held_load.take() else { return };
        self.bound_since_load = 0;
        self.load = Load {
            seq: load.seq,
            online: load.online,
            online_new: load.online_new,
            propose_max_online: load.propose_max_online,
            max_online_new: load.max_online_new,
            overload: load.overload,
        };
    }
}
