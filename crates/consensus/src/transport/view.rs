//! What the ways in and out know of the member: whom it counts as members and whom it follows. There is nothing to know
//! before it runs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use openraft::RaftMetrics;
use parking_lot::Mutex;
use tokio::sync::watch;
use wire::raft::Sender;

use crate::election::Waits;
use crate::types::{Ballot, Id, Member, Members, write_id};

type Metrics = RaftMetrics<u64, Member>;

/// See the module. A clone is the same view.
#[derive(Debug, Clone)]
pub(crate) struct View {
    pub group: Arc<str>,
    pub member: u64,
    metrics: Arc<OnceLock<watch::Receiver<Metrics>>>,
    mute: Arc<AtomicBool>,
    waits: Arc<Mutex<Option<Waits>>>,
    lapsed: Arc<Mutex<Option<Ballot>>>,
}

impl View {
    pub fn new(group: &str, member: u64) -> Self {
        Self {
            group: group.into(),
            member,
            metrics: Arc::default(),
            mute: Arc::default(),
            waits: Arc::default(),
            lapsed: Arc::default(),
        }
    }

    /// From now on it sees.
    pub fn see(&self, metrics: watch::Receiver<Metrics>) {
        // It is told once, by the only one who starts the member.
        let _ = self.metrics.set(metrics);
    }

    pub fn membership(&self) -> Arc<Members> {
        self.metrics.get().map(|metrics| metrics.borrow().membership_config.clone()).unwrap_or_default()
    }

    pub fn following(&self) -> Option<u64> {
        self.metrics.get()?.borrow().current_leader
    }

    /// Says under which vote a leader has fallen silent, if one has.
    pub fn lapse(&self, vote: Option<Ballot>) {
        *self.lapsed.lock() = vote;
    }

    /// Who leads, as others are told. openraft names the last one until the term changes, which without a majority is never.
    pub fn leader(&self, metrics: &Metrics) -> Option<Member> {
        let lapsed = *self.lapsed.lock() == Some(metrics.vote);
        let leader = metrics.current_leader.filter(|_| !lapsed)?;
        metrics.membership_config.membership().get_node(&leader).cloned()
    }

    /// Whether `member` is known to be one without a vote, and not known to have any entry.
    pub fn is_newcomer(&self, member: u64) -> bool {
        self.membership().membership().learner_ids().any(|learner| learner == member)
            && self.matched(member).is_none()
    }

    /// The last entry that `member` is known to have; only whoever leads knows.
    pub fn matched(&self, member: u64) -> Option<Id> {
        *self.metrics.get()?.borrow().replication.as_ref()?.get(&member)?
    }

    /// While it is mute it does not say that it leads.
    pub fn mute(&self, mute: bool) {
        self.mute.store(mute, Ordering::Release);
    }

    pub fn is_mute(&self) -> bool {
        self.mute.load(Ordering::Acquire)
    }

    /// Why it takes no part yet, for operators.
    pub fn waits(&self) -> Option<Waits> {
        self.waits.lock().clone()
    }

    /// Says what [`waits`](Self::waits) answers; each new reason is logged.
    pub fn wait_for(&self, why: Option<Waits>) {
        let mut waits = self.waits.lock();
        if *waits != why
            && let Some(why) = &why
        {
            tracing::info!(group = &*self.group, %why, "this member takes no part yet");
        }
        *waits = why;
    }

    /// How this member introduces what it says.
    pub fn sender(&self) -> Sender {
        Sender {
            group: self.group.to_string(),
            member: self.member,
            membership: self.membership().log_id().as_ref().map(write_id),
        }
    }
}
