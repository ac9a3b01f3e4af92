//! Core: provider sessions from login to eviction, with their leases (Zeze's AchillesHeel timeouts).
//!
//! Ending a session only marks its slot as dead, so an eviction costs the same for ten records or ten
//! million. The slot is reused after a sweep has passed every record.

use std::collections::BTreeMap;

use base::lease::GrantedLease;
use base::{Epoch, Fence, Generation, Mono, NodeId, Span};

use super::Arbiter;
use super::event::{Action, Evicted, Refused, SessionId, Storage};
use super::save::{MARKED, Save, Saves, SessionInfo, eighths};

#[derive(Debug)]
pub(super) struct Session {
    pub number: u64,
    pub node: NodeId,
    pub epoch: Epoch,
    /// Its fencing token.
    pub fence: Fence,
    /// 0 if it was restored and has not reconnected.
    conn: Generation,
    lease: GrantedLease,
    /// The saved elapsed lease; see [`SessionInfo::silent`].
    silent: u8,
    storages: Vec<Storage>,
    /// The number of records it holds.
    pub held: usize,
    /// The last eviction that was reported to it.
    reported: u64,
}

impl Session {
    pub fn known(&self) -> SessionInfo {
        let Self { number, node, epoch, fence, storages, silent, .. } = self;
        let (node, storages) = (node.clone(), storages.clone());
        SessionInfo { number: *number, node, epoch: *epoch, fence: *fence, storages, silent: *silent }
    }
}

#[derive(Debug)]
enum Slot {
    Free,
    Living(Session),
    /// An ended session with this number, which records may still refer to.
    Dead(u64),
}

#[derive(Debug)]
pub(super) struct Sessions {
    slots: Vec<Slot>,
    free: Vec<u16>,
    by_node: BTreeMap<NodeId, u16>,
    slots_max: usize,
    numbers: u64,
    /// Each node's latest eviction, with its serial number. The key `None` fences all earlier incarnations'
    /// sessions.
    evicted: BTreeMap<Option<NodeId>, (u64, Fence)>,
    evictions: u64,
    /// Slots whose sessions ended before the current sweep began.
    dying: Vec<u16>,
    /// Slots whose sessions ended after that.
    dead: Vec<u16>,
    /// The position of the current sweep.
    sweep: Option<u32>,
}

impl Sessions {
    pub fn new(slots_max: usize) -> Self {
        Self {
            slots: Vec::new(),
            free: Vec::new(),
            by_node: BTreeMap::new(),
            slots_max,
            numbers: 0,
            evicted: BTreeMap::new(),
            evictions: 0,
            dying: Vec::new(),
            dead: Vec::new(),
            sweep: None,
        }
    }

    pub fn alive(&self) -> usize {
        self.by_node.len()
    }

    pub fn dead(&self) -> usize {
        self.dying.len() + self.dead.len()
    }

    pub fn living(&self, slot: u16) -> Option<&Session> {
        match self.slots.get(usize::from(slot)) {
            Some(Slot::Living(session)) => Some(session),
            _ => None,
        }
    }

    pub fn living_mut(&mut self, slot: u16) -> Option<&mut Session> {
        match self.slots.get_mut(usize::from(slot)) {
            Some(Slot::Living(session)) => Some(session),
            _ => None,
        }
    }

    /// Returns exactly this session, not a successor in its slot.
    pub fn get_mut(&mut self, id: SessionId) -> Option<&mut Session> {
        self.living_mut(id.slot).filter(|session| session.number == id.number)
    }

    pub fn is_living(&self, id: SessionId) -> bool {
        self.living(id.slot).is_some_and(|session| session.number == id.number)
    }

    /// The slots of live sessions, ordered by node.
    pub fn slots(&self) -> Vec<u16> {
        self.by_node.values().copied().collect()
    }

    pub fn slot(&self, node: &NodeId) -> Option<u16> {
        self.by_node.get(node).copied()
    }

    pub fn connect(&mut self, slot: u16, conn: Generation) {
        if let Some(session) = self.living_mut(slot) {
            session.conn = conn;
        }
    }

    pub fn id(&self, slot: u16) -> Option<SessionId> {
        self.living(slot).map(|session| SessionId { slot, number: session.number })
    }

    /// The session's number, even if it has ended and is not yet swept.
    pub fn number(&self, slot: u16) -> Option<u64> {
        self.living(slot).map(|session| session.number).or_else(|| self.dead_number(slot))
    }

    pub fn dead_number(&self, slot: u16) -> Option<u64> {
        match self.slots.get(usize::from(slot)) {
            Some(Slot::Dead(number)) => Some(*number),
            _ => None,
        }
    }

    /// The number of the last session.
    pub fn count(&self) -> u64 {
        self.numbers
    }

    pub fn count_from(&mut self, number: u64) {
        self.numbers = self.numbers.max(number);
    }

    /// Restores a session of another leader or shard. `None` if no slot is left.
    pub fn restore(&mut self, now: Mono, eviction: Span, known: SessionInfo) -> Option<u16> {
        let SessionInfo { number, node, epoch, fence, storages, silent } = known;
        let lease = GrantedLease::taken_over(now, eviction, eighths(eviction, silent));
        let conn = Generation(0);
        self.count_from(number);
        // Existing sessions stay, even if the limit was lowered.
        self.slots_max = self.slots_max.max(self.slots.len() + 1);
        let session =
            Session { number, node, epoch, fence, conn, lease, silent, storages, held: 0, reported: 0 };
        self.begin(session).map(|id| id.slot)
    }

    /// Records an eviction, which later grants report.
    pub fn remember(&mut self, evicted: Evicted) {
        self.evictions += 1;
        self.evicted.insert(evicted.node, (self.evictions, evicted.below));
    }

    /// Each node's latest eviction.
    pub fn evicted(&self) -> Vec<Evicted> {
        let evicted = |(node, (_, below)): (&Option<NodeId>, &(u64, Fence))| Evicted {
            node: node.clone(),
            below: *below,
        };
        self.evicted.iter().map(evicted).collect()
    }

    /// Whether storages reject the node's writes with this fencing token.
    pub fn is_fenced(&self, node: &NodeId, fence: Fence) -> bool {
        self.below(&Some(node.clone())).is_some_and(|below| fence < below)
    }

    pub fn below(&self, node: &Option<NodeId>) -> Option<Fence> {
        self.evicted.get(node).map(|(_, below)| *below)
    }

    /// Updates and returns the sessions whose elapsed lease must be saved.
    fn silent(&mut self, now: Mono, eviction: Span) -> Vec<SessionInfo> {
        let mut marked = Vec::new();
        for slot in self.by_node.values() {
            let Some(Slot::Living(session)) = self.slots.get_mut(usize::from(*slot)) else { continue };
            let silent = (session.lease.silent(now).0.saturating_mul(8) / eviction.0.max(1)).min(7) as u8;
            if silent >= MARKED && silent > session.silent {
                session.silent = silent;
                marked.push(session.known());
            }
        }
        marked
    }

    /// Returns whether no lease expires until `at`, and no ended session awaits its sweep.
    pub fn is_idle_until(&self, at: Mono) -> bool {
        self.sweep.is_none() && self.dead.is_empty() && self.expired(at).is_empty()
    }

    pub fn expired(&self, now: Mono) -> Vec<u16> {
        let expired = |slot: &u16| self.living(*slot).is_some_and(|session| session.lease.expired(now));
        self.by_node.values().copied().filter(expired).collect()
    }

    /// Takes the evictions not yet reported to this session. Usually empty.
    pub fn unreported_evictions(&mut self, slot: u16) -> Vec<Evicted> {
        let evictions = self.evictions;
        let Some(session) = self.living_mut(slot) else { return Vec::new() };
        let reported = std::mem::replace(&mut session.reported, evictions);
        if reported == evictions {
            return Vec::new();
        }
        let new = self.evicted.iter().filter(|(_, (number, _))| *number > reported);
        new.map(|(node, (_, below))| Evicted { node: node.clone(), below: *below }).collect()
    }

    fn begin(&mut self, session: Session) -> Option<SessionId> {
        let slot = match self.free.pop() {
            Some(slot) => slot,
            None if self.slots.len() < self.slots_max => {
                self.slots.push(Slot::Free);
                u16::try_from(self.slots.len() - 1).ok()?
            }
            None => return None,
        };
        let id = SessionId { slot, number: session.number };
        self.by_node.insert(session.node.clone(), slot);
        self.slots[usize::from(slot)] = Slot::Living(session);
        Some(id)
    }

    /// Ends a session and returns it.
    fn end(&mut self, slot: u16) -> Option<Session> {
        let entry = self.slots.get_mut(usize::from(slot))?;
        let Slot::Living(living) = entry else { return None };
        let dead = Slot::Dead(living.number);
        let Slot::Living(session) = std::mem::replace(entry, dead) else { return None };
        self.by_node.remove(&session.node);
        self.dead.push(slot);
        Some(session)
    }

    /// The next position to sweep. `None` if the sweep is finished or not needed.
    pub fn sweep_next(&mut self, positions: u32) -> Option<u32> {
        let at = match self.sweep {
            Some(at) => at,
            None if self.dead.is_empty() => return None,
            None => {
                self.dying = std::mem::take(&mut self.dead);
                0
            }
        };
        if at < positions {
            self.sweep = Some(at + 1);
            return Some(at);
        }
        // The sweep has passed every record, so none refers to these slots.
        self.sweep = None;
        for slot in self.dying.drain(..) {
            self.slots[usize::from(slot)] = Slot::Free;
            self.free.push(slot);
        }
        None
    }

    /// The first of `storages` that a session has under a different ID, unless this incarnation continues or replaces it.
    fn mismatched_storage<'a>(
        &self,
        node: &NodeId,
        epoch: Epoch,
        storages: &'a [Storage],
    ) -> Option<&'a Storage> {
        let known = |new: &&Storage| {
            self.by_node
                .values()
                .filter_map(|slot| self.living(*slot))
                .filter(|session| session.node != *node || session.epoch > epoch)
                .flat_map(|session| &session.storages)
                .any(|old| old.backend == new.backend && old.id != new.id)
        };
        storages.iter().find(known)
    }

    /// Whether every live session has exactly these storages.
    pub fn all_use(&self, storages: &[Storage]) -> bool {
        self.by_node
            .values()
            .filter_map(|slot| self.living(*slot))
            .all(|session| session.storages == storages)
    }

    pub fn check(&self) {
        for (node, slot) in &self.by_node {
            let there = self.living(*slot).is_some_and(|session| session.node == *node);
            assert!(there, "{node} has a session in its slot");
        }
        let living = self.slots.iter().filter(|slot| matches!(slot, Slot::Living(_))).count();
        let dead = self.slots.iter().filter(|slot| matches!(slot, Slot::Dead(_))).count();
        assert_eq!((living, dead), (self.by_node.len(), self.dead()), "slots are counted");
    }
}

impl Arbiter {
    /// Evicts the node's session with this fence, because the provider has dropped its records. The provider then
    /// need not wait for the lease to expire. Unlike a logout, this fences its late writes.
    pub fn abandon(&mut self, now: Mono, node: &NodeId, fence: Fence, actions: &mut Vec<Action>) {
        self.now = now;
        let is_dropped =
            |slot: &u16| self.sessions.living(*slot).is_some_and(|session| session.fence == fence);
        if let Some(slot) = self.sessions.slot(node).filter(is_dropped) {
            self.evict(slot, actions);
        }
    }

    /// Evicts the session of an incarnation whose process has exited. That of any other incarnation stays.
    pub fn exited(&mut self, now: Mono, node: &NodeId, epoch: Epoch, actions: &mut Vec<Action>) {
        let session = self.sessions.slot(node).and_then(|slot| self.sessions.living(slot));
        if let Some(fence) = session.filter(|session| session.epoch == epoch).map(|session| session.fence) {
            self.abandon(now, node, fence, actions);
        }
    }

    /// Returns the live sessions with their slots.
    #[cfg_attr(not(feature = "server"), allow(dead_code, reason = "only the server calls it"))]
    pub(crate) fn live_sessions(&self) -> Vec<(u16, SessionInfo)> {
        let known = |slot| Some((slot, self.sessions.living(slot)?.known()));
        self.sessions.slots().into_iter().filter_map(known).collect()
    }

    /// Returns the nodes evicted since `cursor`, and advances it.
    pub fn evicted_since(&self, cursor: &mut u64) -> Vec<NodeId> {
        let since = std::mem::replace(cursor, self.sessions.evictions);
        let new = self.sessions.evicted.iter().filter(|(_, (number, _))| *number > since);
        new.filter_map(|(node, _)| node.clone()).collect()
    }

    pub(super) fn login(
        &mut self,
        now: Mono,
        conn: Generation,
        node: NodeId,
        epoch: Epoch,
        storages: Vec<Storage>,
        actions: &mut Vec<Action>,
    ) {
        if self.settings.follows {
            return actions.push(Action::Refuse { conn, why: Refused::Follows });
        }

        // Before the epochs: another cluster's provider may dial an address that this node has taken over. It must
        // neither evict a provider of the same name, nor be stopped as its predecessor.
        if let Some(mismatched_storage) = self.sessions.mismatched_storage(&node, epoch, &storages) {
            let backend = mismatched_storage.backend.clone();
            return actions.push(Action::Refuse { conn, why: Refused::Storage { backend } });
        }

        if let Some(newest) = self.later_former(&node, epoch) {
            return actions.push(Action::Refuse { conn, why: Refused::Stale { newest } });
        }

        let known = self.sessions.by_node.get(&node).copied();
        if let Some(slot) = known
            && let Some(session) = self.sessions.living_mut(slot)
        {
            if session.epoch > epoch {
                let newest = session.epoch;
                return actions.push(Action::Refuse { conn, why: Refused::Stale { newest } });
            }
            if session.epoch == epoch {
                return self.resume(now, conn, slot, actions);
            }
            // A newer incarnation: void the old one's grants and fence its writes.
            self.evict(slot, actions);
        }

        self.sessions.numbers += 1;
        let (number, lease) = (self.sessions.numbers, GrantedLease::new(now, self.settings.terms.eviction));
        let (fence, opens) = (Fence::new(self.settings.epoch, number), self.opens);
        let (silent, held, reported) = (0, 0, 0);
        let session = Session { number, node, epoch, fence, conn, lease, silent, storages, held, reported };
        let known = session.known();
        let Some(session) = self.sessions.begin(session) else {
            return actions.push(Action::Refuse { conn, why: Refused::Sessions });
        };
        let node = known.node.clone();
        self.save_numbers(actions);
        // In this order, since a crash may lose the last saves, and the next leader must still wait for the node.
        self.save(Save::Session(known), actions);
        self.replaces_former(&node, epoch, actions);
        actions.push(Action::Welcome { conn, session, fence, fresh: true, opens });
    }

    /// Resumes a session on a new connection. It keeps its grants, and messages that may have been lost are
    /// resent.
    pub(super) fn resume(&mut self, now: Mono, conn: Generation, slot: u16, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.living_mut(slot) else { return };
        let old = std::mem::replace(&mut session.conn, conn);
        session.lease.renew(now);
        session.reported = 0;
        let (number, fence, opens) = (session.number, session.fence, self.opens);
        self.reset_elapsed_lease(slot, actions);
        if old != conn {
            actions.push(Action::Close { conn: old });
        }
        let session = SessionId { slot, number };
        actions.push(Action::Welcome { conn, session, fence, fresh: false, opens });
        self.resend_reduces(slot, actions);
    }

    pub(super) fn renew(&mut self, now: Mono, session: SessionId, actions: &mut Vec<Action>) {
        match self.sessions.get_mut(session) {
            Some(known) => {
                known.lease.renew(now);
                self.reset_elapsed_lease(session.slot, actions);
                actions.push(Action::Renewed { session });
            }
            None => actions.push(Action::Lost { session }),
        }
    }

    /// Resets the saved elapsed lease, which must be committed before the renewal is acknowledged.
    fn reset_elapsed_lease(&mut self, slot: u16, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.living_mut(slot).filter(|session| session.silent > 0) else {
            return;
        };
        session.silent = 0;
        let known = session.known();
        self.save(Save::Session(known), actions);
    }

    pub(super) fn save_elapsed_leases(&mut self, now: Mono, actions: &mut Vec<Action>) {
        if self.settings.saves == Saves::Nothing || self.settings.follows {
            return;
        }
        for known in self.sessions.silent(now, self.settings.terms.eviction) {
            self.save(Save::Session(known), actions);
        }
    }

    /// Evicts an expired or superseded session: frees its grants, and has the next holders fence its late
    /// writes.
    pub(super) fn evict(&mut self, slot: u16, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.end(slot) else { return };
        self.counts.evicted += 1;
        self.forget_former(&session.node);
        let (node, below) = (Some(session.node), session.fence.next());
        // Another shard may have reported a later eviction of this node.
        let below = self.sessions.below(&node).map_or(below, |known| known.max(below));
        let evicted = Evicted { node, below };
        // In this order, since a crash may lose the second save.
        self.save(Save::Evicted(evicted.clone()), actions);
        self.save(Save::Over { session: session.number }, actions);
        self.sessions.remember(evicted);
        actions.push(Action::Lost { session: SessionId { slot, number: session.number } });
        actions.push(Action::Close { conn: session.conn });
        self.drop_session(slot, actions);
    }

    /// Ends a session that has flushed everything, which needs no fencing.
    pub(super) fn bye(&mut self, session: SessionId, actions: &mut Vec<Action>) {
        if !self.sessions.is_living(session) {
            return actions.push(Action::Lost { session });
        }
        if let Some(ended) = self.sessions.end(session.slot) {
            self.forget_former(&ended.node);
            self.save(Save::Over { session: session.number }, actions);
            actions.push(Action::Close { conn: ended.conn });
        }
        self.drop_session(session.slot, actions);
    }

    pub(super) fn holds_one_less(&mut self, slot: u16) {
        if let Some(session) = self.sessions.living_mut(slot) {
            session.held = session.held.saturating_sub(1);
        }
    }
}
