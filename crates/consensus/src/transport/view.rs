//! The transport's view of the member: its membership and leader. Empty until openraft runs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft::RaftMetrics;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use wire::raft::Sender;

use crate::catch_up::CatchUp;
use crate::election::JoinBlocked;
use crate::types::{Ballot, Id, Member, Members, write_id};

type Metrics = RaftMetrics<u64, Member>;

/// A cloneable view of a member's Raft state.
#[derive(Debug, Clone)]
pub(crate) struct View {
    pub group: Arc<str>,
    pub member: u64,
    metrics: Arc<OnceLock<watch::Receiver<Metrics>>>,
    mute: Arc<AtomicBool>,
    transfer: Arc<Mutex<Option<(Ballot, Instant)>>>,
    waits: Arc<Mutex<Option<JoinBlocked>>>,
    lapsed: Arc<Mutex<Option<Ballot>>>,
    catch_up: Arc<Mutex<CatchUp>>,
}

impl View {
    pub fn new(group: &str, member: u64) -> Self {
        Self {
            group: group.into(),
            member,
            metrics: Arc::default(),
            mute: Arc::default(),
            transfer: Arc::default(),
            waits: Arc::default(),
            lapsed: Arc::default(),
            catch_up: Arc::default(),
        }
    }

    /// Attaches openraft's metrics.
    pub fn see(&self, metrics: watch::Receiver<Metrics>) {
        // Set only once, at startup.
        let _ = self.metrics.set(metrics);
    }

    pub fn membership(&self) -> Arc<Members> {
        self.metrics.get().map(|metrics| metrics.borrow().membership_config.clone()).unwrap_or_default()
    }

    pub fn following(&self) -> Option<u64> {
        self.metrics.get()?.borrow().current_leader
    }

    /// Records the vote whose leader has become unresponsive, if any.
    pub fn lapse(&self, vote: Option<Ballot>) {
        *self.lapsed.lock() = vote;
    }

    /// The leader to report. openraft names the last one until the term changes, which never happens without
    /// a quorum.
    pub fn leader(&self, metrics: &Metrics) -> Option<Member> {
        let lapsed = *self.lapsed.lock() == Some(metrics.vote);
        let leader = metrics.current_leader.filter(|_| !lapsed)?;
        metrics.membership_config.membership().get_node(&leader).cloned()
    }

    /// Whether `member` is a learner with no replicated entry yet.
    pub fn is_newcomer(&self, member: u64) -> bool {
        self.membership().membership().learner_ids().any(|learner| learner == member)
            && self.matched(member).is_none()
    }

    /// Leader only: the last entry replicated to `member`.
    pub fn matched(&self, member: u64) -> Option<Id> {
        *self.metrics.get()?.borrow().replication.as_ref()?.get(&member)?
    }

    /// Records the commit index of the leader that has this vote.
    pub fn observe_commit(&self, vote: &Ballot, committed: Option<Id>) {
        // Until a leader has committed in its own term, its commit index may be far behind the group's.
        if let Some(committed) = committed.filter(|id| id.leader_id == vote.leader_id) {
            let applied = self.metrics.get().and_then(|metrics| metrics.borrow().last_applied);
            self.catch_up.lock().observe(Instant::now(), committed.index, applied.map(|id| id.index));
        }
    }

    /// Whether the member has applied the group's recent commits.
    pub fn has_caught_up(&self) -> bool {
        self.catch_up.lock().is_current(Instant::now())
    }

    /// Suspends or resumes heartbeats.
    pub fn mute(&self, mute: bool) {
        self.mute.store(mute, Ordering::Release);
    }

    pub fn is_mute(&self) -> bool {
        self.mute.load(Ordering::Acquire)
    }

    /// Records that the leader with this vote is handing over to another member.
    pub fn observe_transfer(&self, vote: Ballot) {
        *self.transfer.lock() = Some((vote, Instant::now()));
    }

    /// The vote of the last such leader, and the time since.
    pub fn transfer(&self) -> Option<(Ballot, Duration)> {
        self.transfer.lock().map(|(vote, began)| (vote, began.elapsed()))
    }

    /// Why the member has not joined yet, for operators.
    pub fn waits(&self) -> Option<JoinBlocked> {
        self.waits.lock().clone()
    }

    /// Sets [`waits`](Self::waits), and logs each new reason.
    pub fn wait_for(&self, why: Option<JoinBlocked>) {
        let mut waits = self.waits.lock();
        if *waits != why
            && let Some(why) = &why
        {
            tracing::info!(group = &*self.group, %why, "waiting to join the Raft group");
        }
        *waits = why;
    }

    /// The sender header of this member's messages.
    pub fn sender(&self) -> Sender {
        Sender {
            group: self.group.to_string(),
            member: self.member,
            membership: self.membership().log_id().as_ref().map(write_id),
        }
    }
}
