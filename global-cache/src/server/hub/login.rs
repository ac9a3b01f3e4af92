//! The hub's part in a login: the checks of the cluster and the epoch, abandoned sessions, the grace period and the welcome.

use base::{Epoch, Fence, Generation, NodeId, Span};
use net::{InOrder, Peer};
use prost::Message;
use wire::cache::message;

use super::evictions::Cause;
use super::{Hub, Inner, millis};
use crate::lock_manager::{SessionId, SessionInfo, Storage};

/// The margin above a reported epoch, for epochs that were issued but not yet written to the storage.
const UNSEEN: u64 = 1 << 20;

impl Hub {
    /// Returns the backend for which a session has another storage than `peer`. Only a restart may change the storage:
    /// the predecessor has the same name and a lower epoch, and its connection has closed.
    pub fn mismatched_backend(&self, peer: &Peer, storages: &[Storage]) -> Option<String> {
        let inner = self.inner.borrow();
        let is_connected = |slot: u16| inner.slots.get(usize::from(slot)).is_some_and(Option::is_some);
        let mut others = inner.core.live_sessions();
        others.retain(|(slot, old)| old.node != peer.node || old.epoch > peer.epoch || is_connected(*slot));

        let known = || others.iter().flat_map(|(_, session)| &session.storages);
        let differs = |new: &&Storage| known().any(|old| old.backend == new.backend && old.id != new.id);
        storages.iter().find(differs).map(|storage| storage.backend.clone())
    }

    /// Whether any live session matches.
    pub fn has_session(&self, matches: impl Fn(&SessionInfo) -> bool) -> bool {
        self.inner.borrow().core.live_sessions().iter().any(|(_, session)| matches(session))
    }

    /// Requests a restart above `epoch_min` if this node's epoch is lower, since storages would reject its
    /// fencing tokens.
    pub fn require_epoch(&self, node: &NodeId, epoch_min: Epoch) {
        let current = self.inner.borrow().core.fencing_epoch();
        let Some(current) = current.filter(|current| *current < epoch_min) else { return };
        // The margin varies, so that two incarnations that see the same epoch do not choose the same next one.
        let next = Epoch(epoch_min.0 + UNSEEN + current.0 % UNSEEN);
        tracing::warn!(
            provider = %node, epoch = %current, seen = %epoch_min, %next,
            "the global cache's epoch is lower than one already in use: another cluster uses the same \
             database, or the service manager has lost its data; restarting with a higher epoch; if this \
             repeats, stop the other cluster and correct its provider.records.url"
        );
        self.restart.send_replace(Some(next));
    }

    /// Whether a restart is pending, so that this hub must serve no further request.
    pub fn is_retired(&self) -> bool {
        self.restart.borrow().is_some()
    }

    /// Waits until a restart is requested, and returns its epoch.
    pub async fn retired(&self) -> Epoch {
        let mut restart = self.restart.subscribe();
        // The sender lives in this hub.
        restart.wait_for(Option::is_some).in_order().await.ok().and_then(|epoch| *epoch).unwrap_or_default()
    }

    /// See [`Arbiter::abandon`](crate::Arbiter::abandon).
    pub fn abandon(&self, node: &NodeId, fence: Fence) {
        let now = self.now();
        let mut inner = self.inner.borrow_mut();
        inner.apply(now, Cause::Abandoned, |core, actions| core.abandon(now, node, fence, actions));
    }

    /// See [`Arbiter::exited`](crate::Arbiter::exited).
    pub fn exited(&self, node: &NodeId, epoch: Epoch) {
        let now = self.now();
        self.inner
            .borrow_mut()
            .apply(now, Cause::Exited, |core, actions| core.exited(now, node, epoch, actions));
    }

    /// Ends the grace period for storages that were never used.
    pub fn skip_grace(&self, storages: &[Storage]) {
        let (now, mut skipped) = (self.now(), false);
        let mut inner = self.inner.borrow_mut();
        let opens = inner.core.opens();
        inner.apply(now, Cause::Followed, |core, actions| skipped = core.skip_grace(now, storages, actions));
        if skipped {
            tracing::info!(
                "the storage is empty, so no earlier grant can be in use; ending the grace period"
            );
            self.checks.admit_only(storages, opens);
        }
    }

    /// Whether a live session has no connection, as right after a failover.
    pub fn has_detached_session(&self) -> bool {
        let inner = self.inner.borrow();
        inner.core.status().sessions > inner.slots.iter().flatten().count()
    }
}

impl Inner {
    /// Attaches a session to its connection and responds to the login.
    pub(super) fn welcome(
        &mut self,
        conn: Generation,
        session: SessionId,
        (fence, fresh): (Fence, bool),
        opens_after: Span,
    ) {
        let slot = usize::from(session.slot);
        if self.slots.len() <= slot {
            self.slots.resize(slot + 1, None);
        }
        self.survey = None;
        self.slots[slot] = Some((session.number, conn));
        if let Some(open) = self.open.get_mut(&conn) {
            open.session = Some(session);
        }
        let welcome = message::Welcome {
            session: fence.session,
            epoch: fence.epoch.0,
            fresh,
            opens_after_ms: millis(opens_after),
            renew_ms: millis(self.terms.renew),
            self_release_ms: millis(self.terms.self_release),
            flush_ms: millis(self.terms.flush),
            eviction_ms: millis(self.terms.eviction),
        };
        let options = message::WelcomeOptions { checks_storage: true };
        self.answer_bytes(&[welcome.encode_to_vec(), options.encode_to_vec()].concat());
    }
}
