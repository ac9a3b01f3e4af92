//! Core: a further group of arbiters, which keeps no leases. Providers come with the session that the first group has given them,
//! and that group says which of them go on; until it says that one is over, what it holds is its own.

use std::collections::BTreeSet;

use base::{Epoch, Fence, Generation, Mono, NodeId};

use super::Arbiter;
use super::event::{Action, Refused, SessionId};
use super::save::{Known, Save, Saves};

impl Arbiter {
    /// A provider comes under a session of the first group, for the first time or again.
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
            // It has a later session: the earlier one is over, whoever says so first.
            self.evict(slot, actions);
        }
        if self.sessions.is_shut_out(&node, fence) {
            return actions.push(Action::Refuse { conn, why: Refused::Stale { newest: epoch } });
        }
        let known = Known { number: fence.session, node, epoch, fence, storages: Vec::new(), silent: 0 };
        let Some(slot) = self.sessions.restore(now, self.settings.terms.eviction, known.clone()) else {
            return actions.push(Action::Refuse { conn, why: Refused::Sessions });
        };
        self.sessions.connect(slot, conn);
        self.save(Save::Session(known), actions);
        let (session, opens) = (SessionId { slot, number: fence.session }, self.opens);
        actions.push(Action::Welcome { conn, session, fence, fresh: true, opens });
    }

    /// The first group says which sessions go on, of all up to the number `last`.
    pub(super) fn living(&mut self, last: u64, living: &BTreeSet<u64>, actions: &mut Vec<Action>) {
        if !self.settings.follows {
            return;
        }
        for slot in self.sessions.slots() {
            let number = self.sessions.living(slot).map_or(0, |session| session.number);
            if number <= last && !living.contains(&number) {
                // Whether it has left or was lost makes no difference to who comes next: its late writes are refused.
                self.evict(slot, actions);
            }
        }
    }

    /// What a further group asks for. Its word must outlive whoever gives it, so that only a group can whose grants are saved.
    pub(super) fn tell_living(&self, conn: Generation, actions: &mut Vec<Action>) {
        if self.settings.follows || self.settings.saves != Saves::Grants {
            return actions.push(Action::Refuse { conn, why: Refused::NotFirst });
        }
        let living = self.sessions.slots().into_iter().filter_map(|slot| self.sessions.living(slot));
        let living = living.map(|session| session.number).collect();
        // Of those who are still to come back nobody is over.
        let last = if self.open { self.sessions.count() } else { 0 };
        actions.push(Action::Living { conn, last, living });
    }
}
