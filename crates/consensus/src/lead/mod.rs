//! A service whose state survives the loss of any minority: who leads the group runs it alone, in memory, and has the others
//! write down what must not be lost, as facts: keys and values. Nobody hears of anything before its facts are saved, so that
//! the next one, who begins with the facts, contradicts nothing that was heard.
//!
//! Each lead has an [`Epoch`]. What an earlier one still says changes nothing, so one that was deposed without a word can
//! neither save nor [`confirm`](Lead::confirm).

mod facts;
mod format;
mod place;
mod restore;

use std::net::SocketAddr;
use std::time::Duration;

use base::{Blame, Epoch, Retry};
use store::{Batch, Each};

use crate::election::ELECTION;
use crate::group::{Error, Group, Part};
pub use facts::{Facts, Said};
pub use restore::{RestoreError, restore};

/// How long a lead waits before it tries again what its own member had no room for.
const AGAIN: Duration = Duration::from_millis(20);
/// And how long in all, before somebody else had better lead.
const PATIENCE: Duration = Duration::from_secs(2);

/// The right to say what is saved, until somebody else takes it. See the module.
#[derive(Debug, Clone)]
pub struct Lead {
    group: Group<Facts>,
    epoch: Epoch,
}

/// The lead is over, or can't be known to go on. What was to be saved may be saved or not; whoever leads next knows. Nothing
/// that depends on it may be said.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Lost {
    #[error("somebody else has taken the lead")]
    Taken,
    #[error(transparent)]
    Group(#[from] Error),
}

impl Lost {
    pub fn blame(&self) -> Blame {
        match self {
            Lost::Taken => Blame::Peer,
            Lost::Group(error) => error.blame(),
        }
    }

    pub fn retry(&self) -> Retry {
        match self {
            Lost::Taken => Retry::Never,
            Lost::Group(error) => error.retry(),
        }
    }
}

impl Lead {
    /// Waits until this member leads its group, and takes the lead. Its epoch is larger than that of every earlier one, and
    /// at least `least`. `serves`: where it listens, which is where followers send whoever asks them.
    ///
    /// Errors: [`Error::Stopped`]; all others are waited out.
    pub async fn take(group: &Group<Facts>, least: Epoch, serves: SocketAddr) -> Result<Self, Error> {
        loop {
            // Every change wakes it; the time is only how long it takes to look again.
            let led =
                group.wait(PATIENCE, |status| matches!(status.part, Part::Leader | Part::Stopped)).await;
            if led.is_err() {
                continue;
            }
            match group.propose(format::take(least, &place::of(&group.status(), serves))).await {
                Ok(said) => return Ok(Self { group: group.clone(), epoch: said.epoch }),
                Err(Error::Stopped(why)) => return Err(Error::Stopped(why)),
                Err(_) => tokio::time::sleep(AGAIN).await,
            }
        }
    }

    /// Larger for each lead of the group.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Looks at every fact whose key begins with `prefix`, in order, until `each` breaks. Before the first
    /// [`save`](Self::save) these are all that earlier leads have saved.
    pub fn facts(&self, prefix: &[u8], each: &mut Each<'_>) {
        self.group.look(|facts| facts.range(prefix, each));
    }

    /// Returns when a majority has written the changes down, in their order. What does not fit into one entry of the log is
    /// saved piece by piece: a crash may take the later ones.
    pub async fn save(&self, batch: &Batch) -> Result<(), Lost> {
        for command in format::save(self.epoch, batch, self.group.command_bytes_max()) {
            self.insist(|| async { Ok(self.group.propose(command.clone()).await?.epoch) }).await?;
        }
        Ok(())
    }

    /// Returns when a majority has said that nobody else had the lead when this was called. It does not go by clocks.
    pub async fn confirm(&self) -> Result<(), Lost> {
        self.insist(|| self.group.read(Facts::epoch)).await
    }

    /// Asks for something whose answer names the newest lead; again, for a while, if nothing was done.
    async fn insist<F: Future<Output = Result<Epoch, Error>>>(
        &self,
        ask: impl Fn() -> F,
    ) -> Result<(), Lost> {
        let began = tokio::time::Instant::now();
        loop {
            match ask().await {
                Ok(epoch) if epoch == self.epoch => return Ok(()),
                Ok(_) => return Err(Lost::Taken),
                Err(Error::Busy | Error::NoRoom(_)) if began.elapsed() < PATIENCE => {}
                // A disk of another member may stall. Nobody else leads so soon, so to send everybody away would gain nothing.
                Err(Error::NoQuorum) if began.elapsed() < ELECTION => {}
                Err(error) => return Err(error.into()),
            }
            tokio::time::sleep(AGAIN).await;
        }
    }

    /// Returns when this member has heard that it leads no more. One that is cut off hears it late: that is what
    /// [`confirm`](Self::confirm) is for.
    pub async fn over(&self) {
        let deposed = |status: &crate::Status| status.part != Part::Leader;
        while self.group.wait(Duration::from_secs(3_600), deposed).await.is_err() {}
    }

    /// Of all facts, their keys included.
    pub fn size_bytes(&self) -> usize {
        self.group.look(Facts::bytes)
    }
}
