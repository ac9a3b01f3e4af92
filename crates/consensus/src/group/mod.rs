//! One member of a group: it starts from what it has kept, talks to the others, and has its machine follow the log.

mod change;
mod config;
mod error;
mod health;
mod join;
mod operate;
mod proposer;
mod start;
mod status;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use net::NetIo;
use openraft::Raft;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use crate::election::LEASE;
use crate::machine::{Machine, Replica};
use crate::room::Room;
use crate::transport::View;
use crate::types::{Member, Types};
use change::Dialler;
use proposer::Proposal;

pub use config::{Config, Env, Storage};
pub use error::{Error, StartError};
pub use health::Health;
pub use join::{JoinFn, Joining, Service, join_over, join_over_tcp};
pub use status::{Part, Seen, Status};

/// A member that runs. A clone is the same; [`stop`](Self::stop) ends it.
pub struct Group<M: Machine>(Arc<Inner<M>>);

struct Inner<M: Machine> {
    raft: Raft<Types>,
    replica: Replica<M>,
    view: View,
    me: Member,
    config: Config,
    room: Room,
    proposals: mpsc::Sender<Proposal<M::Output>>,
    /// Only one change of members or leaders goes on at a time.
    changes: tokio::sync::Mutex<()>,
    /// The lead is being handed over: whatever would be said to the others now would bind their votes anew.
    silent: AtomicBool,
    dialler: Arc<dyn Dialler>,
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
    /// Opens what the member has kept, all of which it reads and checks, and starts it. Its work is done on a thread of its
    /// own, or, under [`Home::Here`](node::Home::Here), in the caller's `LocalSet`.
    ///
    /// Errors: damage is named with its place, and nothing of it is used.
    pub async fn start<N: NetIo + std::fmt::Debug>(
        config: Config,
        env: Env<N>,
        machine: M,
    ) -> Result<Self, StartError> {
        start::start(config, env, machine).await
    }

    /// Has the command applied by all members, and waits for what the machine answers. Many at once cost as much as one.
    ///
    /// Errors: [`Error::NotLeader`], [`Error::NoQuorum`], [`Error::Busy`], [`Error::TooLarge`] and [`Error::NoRoom`]: nothing
    /// was done. [`Error::Unknown`] and [`Error::Stopped`]: it may have been done, or may still be. Dropping the future does
    /// not take the command back.
    pub async fn propose(&self, command: Bytes) -> Result<M::Output, Error> {
        let inner = &*self.0;
        let (bytes, bytes_max) = (command.len(), inner.config.entry_bytes_max);
        if bytes > bytes_max {
            return Err(Error::TooLarge { bytes, bytes_max });
        }
        // Who was just elected may propose: what no majority takes is not answered.
        self.heard()?;
        self.speaks()?;
        let (outcome, answer) = oneshot::channel();
        let stopped = || Error::Stopped("it was told to".to_owned());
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

    /// The bytes that one command may have.
    pub fn command_bytes_max(&self) -> usize {
        self.0.config.entry_bytes_max
    }

    /// Whether this member leads and a majority has said so within a lease: what it then says is what the group says, as far
    /// as clocks run alike. What must not depend on clocks asks [`read`](Self::read).
    ///
    /// Errors: [`Error::NotLeader`], [`Error::NoQuorum`], [`Error::Stopped`].
    pub fn leads(&self) -> Result<(), Error> {
        // Who was elected and has not been heard since has nothing to rely on yet, for a moment or for ever.
        if self.heard()? { Ok(()) } else { Err(Error::NoQuorum) }
    }

    /// Whether a majority has said within a lease that this member leads; false: it was elected, and has said nothing since.
    fn heard(&self) -> Result<bool, Error> {
        let metrics = self.0.raft.metrics();
        let metrics = metrics.borrow();
        if let Err(fatal) = &metrics.running_state {
            return Err(Error::Stopped(fatal.to_string()));
        }
        if metrics.current_leader != Some(self.0.view.member) {
            return Err(Error::NotLeader { leader: self.0.view.leader(&metrics) });
        }
        let lease = u64::try_from(LEASE.as_millis()).unwrap_or(u64::MAX);
        match metrics.millis_since_quorum_ack {
            Some(millis) if millis >= lease => Err(Error::NoQuorum),
            heard => Ok(heard.is_some()),
        }
    }

    /// Looks at the state when everything that was committed before this call is in it: a majority is asked whether this
    /// member still leads. Waits at most as long as a proposal does.
    ///
    /// Errors: [`Error::NotLeader`], [`Error::NoQuorum`], [`Error::Busy`], [`Error::Stopped`].
    pub async fn read<T>(&self, look: impl FnOnce(&M) -> T) -> Result<T, Error> {
        self.speaks()?;
        // It knows of all that was committed in this term, since no term outlasts its leader's process.
        let current = self.0.raft.ensure_linearizable();
        tokio::time::timeout(self.0.config.patience, current).await.map_err(|_| Error::NoQuorum)??;
        Ok(self.0.replica.look(look))
    }

    fn speaks(&self) -> Result<(), Error> {
        if self.0.silent.load(Ordering::Acquire) { Err(Error::Busy) } else { Ok(()) }
    }

    /// Looks at the state as far as it has come to this member, which may be old.
    pub fn look<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        self.0.replica.look(look)
    }

    /// The time of the log.
    pub fn now(&self) -> base::Mono {
        self.0.replica.now()
    }

    /// What this member knows of the group.
    pub fn status(&self) -> Status {
        let metrics = self.0.raft.metrics();
        Status::of(&self.0.view, &self.0.me.node, &metrics.borrow())
    }

    /// Waits until `is` holds of what this member knows, looking whenever that changes. Errors: the time is over.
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

    /// Makes a snapshot now; it is there when [`Status::snapshot`] says so. Errors: [`Error::Stopped`].
    pub async fn snapshot(&self) -> Result<(), Error> {
        Ok(self.0.raft.trigger().snapshot().await?)
    }

    /// Ends it, and returns when nothing of it runs any more. The others elect somebody else; may be called again.
    pub async fn stop(&self) {
        self.0.stop.cancel();
        self.0.ended.cancelled().await;
    }
}
