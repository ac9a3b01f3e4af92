//! Replication of a service's state. Only the leader runs the service, in memory, and it replicates the state
//! that must survive a failover as keys and values. No decision is sent out before its state is committed, so
//! the next leader never contradicts one.
//!
//! Each leadership has an [`Epoch`]. Commands from earlier epochs are ignored, so a leader that was deposed
//! without noticing can neither save nor [`confirm`](Leadership::confirm).

mod address;
mod format;
mod restore;
mod state;

use std::net::SocketAddr;
use std::time::Duration;

use base::{Blame, Epoch, Retry};
use store::{Batch, Each};

use crate::election::ELECTION;
use crate::group::{Error, Group, RaftRole};
pub use restore::{RestoreError, restore};
pub use state::{Applied, KvState};

/// Delay before retrying an operation that the local member rejected.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// Total retry time before giving up leadership.
const RETRY_TIMEOUT: Duration = Duration::from_secs(2);

/// The exclusive right to write the replicated state, until another member takes it.
#[derive(Debug, Clone)]
pub struct Leadership {
    group: Group<KvState>,
    epoch: Epoch,
}

/// Leadership is lost or cannot be confirmed. A pending save may or may not be committed, and nothing that
/// depends on it may be sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LeadershipLost {
    #[error("another member has become the leader")]
    Taken,
    #[error(transparent)]
    Group(#[from] Error),
}

impl LeadershipLost {
    pub fn blame(&self) -> Blame {
        match self {
            LeadershipLost::Taken => Blame::Peer,
            LeadershipLost::Group(error) => error.blame(),
        }
    }

    pub fn retry(&self) -> Retry {
        match self {
            LeadershipLost::Taken => Retry::Never,
            LeadershipLost::Group(error) => error.retry(),
        }
    }
}

impl Leadership {
    /// Waits until this member is the leader and starts a new epoch, greater than all earlier ones and at
    /// least `least`. `serves` is the address to which followers redirect clients.
    ///
    /// # Errors
    ///
    /// [`Error::Stopped`]. All other errors are retried.
    pub async fn take(group: &Group<KvState>, least: Epoch, serves: SocketAddr) -> Result<Self, Error> {
        loop {
            // Every status change wakes this; the timeout only restarts the wait.
            let led = group
                .wait(RETRY_TIMEOUT, |status| matches!(status.part, RaftRole::Leader | RaftRole::Stopped))
                .await;
            if led.is_err() {
                continue;
            }
            match group.propose(format::take(least, &address::of(&group.status(), serves))).await {
                Ok(applied) => return Ok(Self { group: group.clone(), epoch: applied.epoch }),
                Err(Error::Stopped(why)) => return Err(Error::Stopped(why)),
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    /// Increases with each leadership of the group.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Visits the entries whose key starts with `prefix`, in order, until `each` breaks. Before the first
    /// [`save`](Self::save), these are what earlier leaders saved.
    pub fn facts(&self, prefix: &[u8], each: &mut Each<'_>) {
        self.group.look(|facts| facts.range(prefix, each));
    }

    /// Returns once a majority has persisted the changes, in order. A batch larger than one log entry is
    /// split, and a crash may lose its later parts.
    pub async fn save(&self, batch: &Batch) -> Result<(), LeadershipLost> {
        for command in format::save(self.epoch, batch, self.group.command_bytes_max()) {
            self.retry(|| async { Ok(self.group.propose(command.clone()).await?.epoch) }).await?;
        }
        Ok(())
    }

    /// Confirms with a quorum that there was no other leader at the time of the call. Does not rely on
    /// clocks.
    pub async fn confirm(&self) -> Result<(), LeadershipLost> {
        self.retry(|| self.group.read(KvState::epoch)).await
    }

    /// Runs an operation that returns the newest epoch, retrying for a while on errors that had no effect.
    async fn retry<F: Future<Output = Result<Epoch, Error>>>(
        &self,
        ask: impl Fn() -> F,
    ) -> Result<(), LeadershipLost> {
        let began = tokio::time::Instant::now();
        loop {
            match ask().await {
                Ok(epoch) if epoch == self.epoch => return Ok(()),
                Ok(_) => return Err(LeadershipLost::Taken),
                Err(Error::Busy | Error::NoRoom(_)) if began.elapsed() < RETRY_TIMEOUT => {}
                // A peer's disk may stall. No other leader can exist this soon, so disconnecting clients
                // would gain nothing.
                Err(Error::NoQuorum) if began.elapsed() < ELECTION => {}
                Err(error) => return Err(error.into()),
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Returns once this member learns that it was deposed. A partitioned member learns late; use
    /// [`confirm`](Self::confirm) for that.
    pub async fn over(&self) {
        let deposed = |status: &crate::Status| status.part != RaftRole::Leader;
        while self.group.wait(Duration::from_secs(3_600), deposed).await.is_err() {}
    }

    /// Total size of all keys and values.
    pub fn size_bytes(&self) -> usize {
        self.group.look(KvState::bytes)
    }
}
