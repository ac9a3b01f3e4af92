//! Among the providers whose lease is valid on their own clock, at most one holds a record in Modify mode.
//! Holds: Z-48.

use std::collections::BTreeMap;

use tables::Mode;

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct OneModifier;

impl Invariant for OneModifier {
    fn name(&self) -> &'static str {
        "one modifier"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        if !matches!(seen, Seen::LocalStates) {
            return Ok(());
        }
        let mut modifiers = BTreeMap::new();
        for (who, local_state) in
            ledger.local_states.iter().filter(|(_, local_state)| local_state.until > ledger.now)
        {
            for permission in
                local_state.permissions.iter().filter(|permission| permission.held == Mode::Modify)
            {
                let other = modifiers.insert(permission.key, *who);
                hold(other.is_none(), || {
                    format!(
                        "both p{} and p{who} hold record {} in Modify mode",
                        other.unwrap_or(0),
                        permission.key
                    )
                })?;
            }
        }
        Ok(())
    }
}
