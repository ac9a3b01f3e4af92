//! Decides the outcome of a batch that may still reach the storage. Any provider can do that for another.
//!
//! The storage accepts each commit number once. An empty batch takes the numbers of the doubtful one, and the next number
//! too. If the storage accepts it, the doubtful batch is never written. If that was first, the empty one is out of order.
//! Every repetition has the same result, until the writer has learnt it and continues.

use std::fmt;

use base::{Epoch, Fence, NodeId};
use storage::{Backend, BackendError, Batch, Csn};

/// The numbers of a batch that is to be cancelled.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cancellation {
    pub(super) fence: Fence,
    pub(super) first: Csn,
    pub(super) last: Csn,
}

impl Cancellation {
    /// Returns the empty batch that replaces the one of `node`.
    pub fn replacement(self, node: NodeId) -> Batch {
        Batch {
            node,
            fence: self.fence,
            first: self.first,
            last: self.last_of_replacement(),
            changes: Vec::new(),
        }
    }

    pub(super) fn last_of_replacement(self) -> Csn {
        Csn(self.last.0 + 1)
    }

    /// Returns whether the batch was written. If not, it never will be.
    pub(crate) async fn apply(self, backend: &dyn Backend, node: &NodeId) -> Result<bool, BackendError> {
        match backend.apply(self.replacement(node.clone())).await {
            Ok(_) => Ok(false),
            Err(BackendError::Order { durable, .. }) if durable == self.last => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// The inverse of `Display`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let numbers: Option<Vec<u64>> = text.split('.').map(|number| number.parse().ok()).collect();
        let [epoch, session, first, last] = numbers?[..] else { return None };
        let fence = Fence::new(Epoch(epoch), session);
        (last < u64::MAX).then_some(Self { fence, first: Csn(first), last: Csn(last) })
    }
}

impl fmt::Display for Cancellation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}.{}", self.fence.epoch.0, self.fence.session, self.first.0, self.last.0)
    }
}
