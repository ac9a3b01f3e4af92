//! The transport's view of the member: its membership and leader. Empty until openraft runs.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::type_config::alias::WatchReceiverOf;
use parking_lot::Mutex;
use tokio::time::Instant;
use wire::raft::Sender;

use crate::catch_up::CatchUp;
use crate::election::JoinBlocked;
use crate::types::{Ballot, Id, Member, Members, Metrics, Types, write_id};

/// A cloneable view of a member's Raft state.
#[derive(Clone)]
pub(crate) struct View {
    pub group: Arc<str>,
    pub member: u64,
    metrics: Arc<OnceLock<WatchReceiverOf<Types, Metrics>>>,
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
    pub fn see(&self, metrics: WatchReceiverOf<Types, Metrics>) {
        // Set only once, at startup.
        let _ = self.metrics.set(metrics);
    }

    /// Waits until this member is not the leader, or its metrics satisfy `is`.
    pub async fn wait_as_leader(&self, is: impl Fn(&Metrics) -> bool) {
        let Some(mut receiver) = self.metrics.get().cloned() else { return };
        let is_over = |metrics: &Metrics| !metrics.state.is_leader() || is(metrics);
        while !is_over(&receiver.borrow_and_update()) {
            if receiver.changed().await.is_err() {
                return;
            }
        }
    }

    pub fn membership(&self) -> Arc<Members> {
        self.metrics
            .get()
            .map(|metrics| metrics.borrow_watched().membership_config.clone())
            .unwrap_or_default()
    }

    pub fn following(&self) -> Option<u64> {
        self.metrics.get()?.borrow_watched().current_leader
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
        self.membership().membership().non_write_voter_ids().any(|learner| learner == member)
            && self.matched(member).is_none()
    }

    /// Leader only: the last entry replicated to `member`.
    pub fn matched(&self, member: u64) -> Option<Id> {
        *self.metrics.get()?.borrow_watched().replication.as_ref()?.get(&member)?
    }

    /// Records the commit index of the leader that has this vote.
    pub fn observe_commit(&self, vote: &Ballot, committed: Option<Id>) {
        // Until a leader has committed in its own term, its commit index may be far behind the group's.
        if let Some(committed) = committed.filter(|id| id.leader_id == vote.leader_id) {
            let applied = self.metrics.get().and_then(|metrics| metrics.borrow_watched().last_applied);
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

/// Leader only: the time since a quorum last acknowledged it, as of these metrics. Zero for a sole voter.
#[expect(deprecated, reason = "its successor is an instant, and each simulated machine has its own clock")]
pub(crate) fn since_quorum_ack(metrics: &Metrics) -> Option<Duration> {
    metrics.millis_since_quorum_ack.map(Duration::from_millis)
}
