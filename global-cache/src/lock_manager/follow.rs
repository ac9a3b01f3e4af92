//! Core: additional shards, which track no leases. Providers attach with their session from the first shard,
//! and keep their grants until that shard reports the session as ended.

use std::collections::BTreeSet;

use base::{Epoch, Fence, Generation, Mono, NodeId};

use super::Arbiter;
use super::event::{Action, Refused, SessionId};
use super::save::{Save, Saves, SessionInfo};

impl Arbiter {
    /// Attaches or reattaches a provider with its session from the first shard.
    pub(super) fn join(
        &mut self,
        now: Mono,
        conn: Generation,
        node: NodeId,
        (epoch, fence): (Epoch, Fence),
        actions: &mut Vec<Action>,
    ) {
        if !self.settings.follows {
            return actions.push(Action::Refuse { conn, why: Refused::Keeps });
        }
        if let Some(slot) = self.sessions.slot(&node)
            && let Some(session) = self.sessions.living(slot)
        {
            if session.fence == fence {
                return self.resume(now, conn, slot, actions);
            }
            if session.fence > fence {
                let newest = session.epoch;
                return actions.push(Action::Refuse { conn, why: Refused::Stale { newest } });
            }
            // A newer session implies that the older one has ended.
            self.evict(slot, actions);
        }
        if self.sessions.is_fenced(&node, fence) {
            return actions.push(Action::Refuse { conn, why: Refused::Stale { newest: epoch } });
        }
        let known =
            SessionInfo { number: fence.session, node, epoch, fence, storages: Vec::new(), silent: 0 };
        let Some(slot) = self.sessions.restore(now, self.settings.terms.eviction, known.clone()) else {
            return actions.push(Action::Refuse { conn, why: Refused::Sessions });
        };
        self.sessions.connect(slot, conn);
        self.save(Save::Session(known), actions);
        let (session, opens) = (SessionId { slot, number: fence.session }, self.opens);
        actions.push(Action::Welcome { conn, session, fence, fresh: true, opens });
    }

    /// Evicts the sessions up to `last` that the first shard no longer lists.
    pub(super) fn living(&mut self, last: u64, living: &BTreeSet<u64>, actions: &mut Vec<Action>) {
        if !self.settings.follows {
            return;
        }
        for slot in self.sessions.slots() {
            let number = self.sessions.living(slot).map_or(0, |session| session.number);
            if number <= last && !living.contains(&number) {
                // Clean exit or not, its late writes are fenced.
                self.evict(slot, actions);
            }
        }
    }

    /// Lists the live sessions for an additional shard. The list must survive a failover, so this needs
    /// replicated grants.
    pub(super) fn report_living(&self, conn: Generation, actions: &mut Vec<Action>) {
        if self.settings.follows || self.settings.saves != Saves::Grants {
            return actions.push(Action::Refuse { conn, why: Refused::NotFirst });
        }
        let living = self.sessions.slots().into_iter().filter_map(|slot| self.sessions.living(slot));
        let living = living.map(|session| session.number).collect();
        // During the grace period any session may still return.
        let last = if self.open { self.sessions.count() } else { 0 };
        actions.push(Action::Living { conn, last, living });
    }
}
