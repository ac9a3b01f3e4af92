//! A provider may skip reloading a record only if its cached copy belongs to a current grant.
//! Holds: Z-53.

use global_cache::lock_manager::{Action, Event};

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct Reloads;

impl Invariant for Reloads {
    fn name(&self) -> &'static str {
        "a stale copy is reloaded"
    }

    fn see(&mut self, _ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::CoreStep { core_step, .. } = seen else { return Ok(()) };
        let Event::Acquire { ask, .. } = &core_step.event else { return Ok(()) };
        for action in &core_step.actions {
            let Action::Grant { request, grant, .. } = action else { continue };
            if *request != ask.request || grant.key != ask.key || grant.must_reload {
                continue;
            }
            let known = core_step.before.iter().any(|(_, _, seq)| Some(*seq) == ask.have);
            hold(known, || format!("{ask:?} need not read again, and {:?} hold it", core_step.before))?;
        }
        Ok(())
    }
}
