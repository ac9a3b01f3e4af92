//! What one of several arbiters has decided and may not say yet.

use base::Generation;

use crate::arbiter::{Action, Save};

/// Words that may wait to be said; what is asked for beyond them is denied at once.
pub(super) const TURN_MAX: usize = 1 << 18;

/// Whether an action is only true as long as nobody else leads. To be asked to reduce without need, or denied, harms nobody; nor
/// does a grant whose holder's lease nobody renews, which is what a grant that is not saved is worth.
pub fn needs_the_lead(action: &Action) -> bool {
    !matches!(action, Action::Reduce { .. } | Action::Deny { .. } | Action::Grant { .. })
}

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Turn {
    pub saves: Vec<Save>,
    /// Some of it is only true as long as nobody else leads.
    pub asserts: bool,
    pub said: Vec<Said>,
}

#[derive(Debug)]
pub(super) enum Said {
    /// What follows answers this call.
    Answers(Option<(Generation, u64)>),
    Does(Action),
}

impl Turn {
    pub fn is_empty(&self) -> bool {
        self.said.is_empty() && self.saves.is_empty()
    }

    pub fn does(&mut self, action: Action) {
        self.asserts |= needs_the_lead(&action);
        self.said.push(Said::Does(action));
    }
}

#[cfg(test)]
mod tests {
    use base::{Generation, RequestId, Span};

    use super::*;
    use crate::arbiter::{Denied, SessionId};

    /// The simulator has one who was cut off go on by this rule, beside the next one.
    ///
    /// Holds: Z-62.
    #[test]
    fn a_lease_is_prolonged_by_whoever_leads_and_by_nobody_else() {
        let session = SessionId { number: 1, slot: 0 };
        assert!(needs_the_lead(&Action::Renewed { session }) && needs_the_lead(&Action::Lost { session }));
        assert!(needs_the_lead(&Action::Close { conn: Generation(1) }));
        let (request, why, retry_after) = (RequestId(1), Denied::Busy, Span::ZERO);
        assert!(!needs_the_lead(&Action::Deny { session, request, why, retry_after }));
    }
}
