//! One member of a Raft group: recovers from disk, replicates the log and applies it to the state machine.

mod change;
mod config;
mod error;
mod health;
mod join;
mod operate;
mod proposer;
mod readiness;
mod resign;
mod start;
mod status;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::ReadPolicy;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use crate::disk_space::DiskSpace;
use crate::election::LEASE;
use crate::machine::{Machine, Replica};
use crate::transport::{PeerConnections, View, since_quorum_ack};
use crate::types::{Member, Raft};
use proposer::Proposal;

pub use config::{Config, Env, Storage};
pub use error::{Error, StartError};
pub use health::Health;
pub use join::{Joining, Service, join};
pub use status::{MemberStatus, RaftRole, Status};

/// A cloneable handle to a running member. [`stop`](Self::stop) ends it.
pub struct Group<M: Machine>(Arc<Inner<M>>);

struct Inner<M: Machine> {
    raft: Raft,
    replica: Replica<M>,
    view: View,
    me: Member,
    config: Config,
    room: DiskSpace,
    proposals: mpsc::Sender<Proposal<M::Output>>,
    /// Serializes membership changes and leadership transfers.
    changes: tokio::sync::Mutex<()>,
    /// Set during a leadership transfer, when any message to the followers would renew their leases.
    silent: AtomicBool,
    peer_conns: PeerConnections,
    stop: CancellationToken,
    ended: CancellationToken,
}

impl<M: Machine> Clone for Group<M> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<M: Machine> std::fmt::Debug for Group<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Group").field("group", &self.0.view.group).field("me", &self.0.me).finish()
    }
}

impl<M: Machine> Group<M> {
    /// Opens and verifies the member's storage and starts it, on its own thread or, under
    /// [`Placement::Here`](node::Placement::Here), in the caller's `LocalSet`.
    ///
    /// # Errors
    ///
    /// Corruption is reported with its location, and none of the data is used.
    pub async fn start(config: Config, env: Env, machine: M) -> Result<Self, StartError> {
        start::start(config, env, machine).await
    }

    /// Replicates `command` and returns the state machine's output. Concurrent proposals are batched.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::NoQuorum`], [`Error::Busy`], [`Error::TooLarge`] and [`Error::NoRoom`]:
    /// nothing was done. [`Error::Unknown`] and [`Error::Stopped`]: it may have been committed, or may still
    /// be. Dropping the future does not cancel the command.
    pub async fn propose(&self, command: Bytes) -> Result<M::Output, Error> {
        let inner = &*self.0;
        let (bytes, bytes_max) = (command.len(), inner.config.entry_bytes_max);
        if bytes > bytes_max {
            return Err(Error::TooLarge { bytes, bytes_max });
        }
        // A newly elected leader may propose: no output is returned without a quorum.
        self.has_quorum_ack()?;
        self.check_not_transferring()?;
        let (outcome, answer) = oneshot::channel();
        let stopped = || Error::Stopped("shutdown was requested".to_owned());
        match inner.proposals.try_send(Proposal { command, outcome }) {
            Ok(()) => {}
            Err(TrySendError::Full(_)) => return Err(Error::Busy),
            Err(TrySendError::Closed(_)) => return Err(stopped()),
        }
        match tokio::time::timeout(inner.config.patience, answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) => Err(stopped()),
            Err(_) => Err(Error::Unknown),
        }
    }

    /// Maximum size of one command, in bytes.
    pub(crate) fn command_bytes_max(&self) -> usize {
        self.0.config.entry_bytes_max
    }

    /// Checks that this member holds the leader lease. This assumes bounded clock drift; [`read`](Self::read)
    /// does not.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::NoQuorum`], [`Error::Stopped`].
    pub fn leads(&self) -> Result<(), Error> {
        // A new leader has no lease before its first quorum acknowledgement, which may never come.
        if self.has_quorum_ack()? { Ok(()) } else { Err(Error::NoQuorum) }
    }

    /// True if a quorum acknowledged this leader within the lease; false if none has since its election.
    fn has_quorum_ack(&self) -> Result<bool, Error> {
        let metrics = self.0.raft.metrics();
        let metrics = metrics.borrow_watched();
        if let Err(fatal) = &metrics.running_state {
            return Err(Error::Stopped(fatal.to_string()));
        }
        if metrics.current_leader != Some(self.0.view.member) {
            return Err(Error::NotLeader { leader: self.0.view.leader(&metrics) });
        }
        match since_quorum_ack(&metrics) {
            Some(since) if since >= LEASE => Err(Error::NoQuorum),
            has_quorum_ack => Ok(has_quorum_ack.is_some()),
        }
    }

    /// Linearizable read: confirms leadership with a quorum and waits for all earlier commits to be applied.
    /// Has the same timeout as a proposal.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::NoQuorum`], [`Error::Busy`], [`Error::Stopped`].
    pub async fn read<T>(&self, look: impl FnOnce(&M) -> T) -> Result<T, Error> {
        self.check_not_transferring()?;
        // The leader knows every commit of its term, since a term never survives its leader's process.
        let current = self.0.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        tokio::time::timeout(self.0.config.patience, current).await.map_err(|_| Error::NoQuorum)??;
        Ok(self.0.replica.look(look))
    }

    fn check_not_transferring(&self) -> Result<(), Error> {
        if self.0.silent.load(Ordering::Acquire) { Err(Error::Busy) } else { Ok(()) }
    }

    /// Reads the local state, which may be stale.
    pub fn look<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        self.0.replica.look(look)
    }

    /// Returns this member's view of the group.
    pub fn status(&self) -> Status {
        let metrics = self.0.raft.metrics();
        Status::of(&self.0.view, &self.0.me.node, &metrics.borrow_watched())
    }

    /// Waits until the status satisfies `is`.
    ///
    /// # Errors
    ///
    /// The latest status, on timeout.
    #[expect(clippy::result_large_err, reason = "the success is as large")]
    pub async fn wait(&self, timeout: Duration, is: impl Fn(&Status) -> bool) -> Result<Status, Status> {
        let mut metrics = self.0.raft.metrics();
        let waited = tokio::time::timeout(timeout, async {
            loop {
                let status = self.status();
                if is(&status) || metrics.changed().await.is_err() {
                    return status;
                }
            }
        });
        match waited.await {
            Ok(status) if is(&status) => Ok(status),
            Ok(status) => Err(status),
            Err(_) => Err(self.status()),
        }
    }

    /// Triggers a snapshot. [`Status::snapshot`] shows when it is complete.
    ///
    /// # Errors
    ///
    /// [`Error::Stopped`].
    pub async fn snapshot(&self) -> Result<(), Error> {
        Ok(self.0.raft.trigger().snapshot().await?)
    }

    /// Stops the member and waits for its tasks to end. The others elect a new leader. Idempotent.
    pub async fn stop(&self) {
        self.0.stop.cancel();
        self.0.ended.cancelled().await;
    }
}
