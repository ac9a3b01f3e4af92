//! While one provider holds a record in Modify mode, no other provider with a valid lease holds it in Share
//! mode.
//! Holds: Z-48.

use tables::Mode;

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct ModifyExcludes;

impl Invariant for ModifyExcludes {
    fn name(&self) -> &'static str {
        "Modify is exclusive"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        if !matches!(seen, Seen::LocalStates) {
            return Ok(());
        }
        let leased = || ledger.local_states.iter().filter(|(_, local_state)| local_state.until > ledger.now);
        for (writer, local_state) in leased() {
            for changed in local_state.permissions.iter().filter(|permission| permission.held == Mode::Modify)
            {
                let reads = |permission: &&super::super::ledger::Permission| {
                    permission.key == changed.key && permission.held == Mode::Share
                };
                let reader = leased().find(|(who, local_state)| {
                    *who != writer && local_state.permissions.iter().any(|one| reads(&one))
                });
                hold(reader.is_none(), || {
                    let reader = reader.map_or(0, |(who, _)| *who);
                    format!("p{writer} may change record {} while p{reader} may read it", changed.key)
                })?;
            }
        }
        Ok(())
    }
}
