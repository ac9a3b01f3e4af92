//! A leader's actions that wait for their state to be committed.

use base::{Generation, RequestId};
use prost::bytes::Bytes;

use super::hub::Eviction;
use crate::lock_manager::{Action, Grant, Save, SessionId};

/// Maximum pending actions. Further acquires are denied at once.
pub(super) const PENDING_MAX: usize = 1 << 18;

/// Whether an action is valid only while this node is the leader. A needless Reduce or denial is harmless,
/// and so is an unsaved grant, because a deposed leader cannot renew its holder's lease.
pub fn needs_the_lead(action: &Action) -> bool {
    !matches!(action, Action::Reduce { .. } | Action::Deny { .. } | Action::Grant { .. })
}

/// A batch of saves and the actions that depend on them.
#[derive(Debug, Default)]
pub(super) struct PendingBatch {
    pub saves: Vec<Save>,
    /// Whether an action needs leadership to be confirmed.
    pub asserts: bool,
    pub items: Vec<PendingItem>,
    /// The size of the record values among the items.
    pub value_bytes: usize,
    /// Evictions among the saves. A deposed leader commits none, so it reports none.
    pub evictions: Vec<Eviction>,
}

#[derive(Debug)]
pub(super) enum PendingItem {
    /// The following actions respond to this call.
    Answers(Option<(Generation, u64)>),
    Does(Action),
    GrantWithValue {
        session: SessionId,
        request: RequestId,
        grant: Grant,
        value: Bytes,
    },
}

impl PendingBatch {
    pub fn is_empty(&self) -> bool {
        self.items.is_empty() && self.saves.is_empty()
    }

    pub fn does(&mut self, action: Action) {
        self.asserts |= needs_the_lead(&action);
        self.items.push(PendingItem::Does(action));
    }
}

#[cfg(test)]
mod tests {
    use base::{Generation, RequestId, Span};

    use super::*;
    use crate::lock_manager::{Denied, SessionId};

    /// The simulator applies this rule to a partitioned leader that runs alongside its successor.
    ///
    /// Holds: Z-62.
    #[test]
    fn only_the_leader_renews_leases() {
        let session = SessionId { number: 1, slot: 0 };
        assert!(needs_the_lead(&Action::Renewed { session }) && needs_the_lead(&Action::Lost { session }));
        assert!(needs_the_lead(&Action::Close { conn: Generation(1) }));
        let (request, why, retry_after) = (RequestId(1), Denied::Busy, Span::ZERO);
        assert!(!needs_the_lead(&Action::Deny { session, request, why, retry_after }));
    }
}
