//! Persistence of the service manager's state.

use consensus::{Leadership, LeadershipLost};
use store::StoreError;

use super::disk::Disk;
use super::saved_state;
use crate::registry::Save;

/// Where state is committed before responses are sent.
#[derive(Debug)]
pub(super) enum Persistence {
    /// Memory only. Nodes register again after a restart.
    Nowhere,
    Disk(Disk),
    /// The Raft group, while this node is its leader.
    Group(Leadership),
}

/// A commit failed, so nothing that depends on it may be sent.
#[derive(Debug, thiserror::Error)]
pub(super) enum CommitError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Lost(#[from] LeadershipLost),
}

impl Persistence {
    /// Returns once the saves are durable. In a Raft group it confirms leadership even without saves;
    /// otherwise a partitioned or paused ex-leader would keep its nodes forever.
    pub async fn commit(&self, saves: Vec<Save>) -> Result<(), CommitError> {
        match self {
            Self::Group(lead) if saves.is_empty() => lead.confirm().await?,
            Self::Group(lead) => lead.save(&saved_state::batch(saves)).await?,
            Self::Disk(disk) if !saves.is_empty() => disk.save(saves).await?,
            Self::Disk(_) | Self::Nowhere => {}
        }
        Ok(())
    }

    /// The stored size, or `None` in memory mode.
    pub fn size_bytes(&self) -> Option<u64> {
        match self {
            Self::Nowhere => None,
            Self::Disk(disk) => Some(disk.size_bytes()),
            Self::Group(lead) => Some(lead.size_bytes() as u64),
        }
    }
}
