//! Persistence of the service manager's state.

use std::sync::Arc;

use bytes::Bytes;
use consensus::{Leadership, LeadershipLost};
use node::task::Boxed;
use store::StoreError;

use super::disk::Disk;
use super::saved_state;
use crate::registry::Save;

/// A store of the process that hosts a service manager. It keeps the claims, such as used tickets, and the ID sequences.
pub trait ClaimStore: Send + Sync + std::fmt::Debug {
    /// Returns all keys and their values.
    fn load(&self) -> Boxed<'_, Vec<(Bytes, Bytes)>>;

    /// Returns once the changes are durable. The service manager waits for that, also during an outage.
    fn save(&self, batch: store::Batch) -> Boxed<'_, ()>;
}

/// Where state is committed before responses are sent.
#[derive(Debug)]
pub(super) enum Persistence {
    /// Memory only. Nodes register again after a restart.
    Nowhere,
    Disk(Disk),
    Host(Arc<dyn ClaimStore>),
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
    pub async fn commit(&self, mut saves: Vec<Save>) -> Result<(), CommitError> {
        match self {
            Self::Group(lead) if saves.is_empty() => lead.confirm().await?,
            Self::Group(lead) => lead.save(&saved_state::batch(saves)).await?,
            Self::Disk(disk) if !saves.is_empty() => disk.save(saves).await?,
            Self::Host(store) => {
                saves.retain(|save| {
                    matches!(save, Save::Claim { .. } | Save::Unclaim { .. } | Save::Ids { .. })
                });
                if !saves.is_empty() {
                    store.save(saved_state::first(saves)).await;
                }
            }
            Self::Disk(_) | Self::Nowhere => {}
        }
        Ok(())
    }

    /// The stored size, or `None` in memory mode.
    pub fn size_bytes(&self) -> Option<u64> {
        match self {
            Self::Nowhere | Self::Host(_) => None,
            Self::Disk(disk) => Some(disk.size_bytes()),
            Self::Group(lead) => Some(lead.size_bytes() as u64),
        }
    }
}
