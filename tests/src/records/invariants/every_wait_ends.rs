//! The global cache grants or denies every acquire within the timeout, unless the requesting session has
//! ended.
//! Holds: Z-55.

use std::collections::BTreeMap;

use base::{Epoch, Mono, RequestId, Span};
use global_cache::lock_manager::{ACQUIRE, Action, Event, SessionId};

use super::{Invariant, Ledger, Seen, Verdict, hold};

/// Allowance for the tick interval. A paused process ticks when it resumes.
const SLACK: Span = Span::millis(200);

#[derive(Debug, Default)]
pub struct EveryWaitEnds {
    epoch: Epoch,
    asked: BTreeMap<(SessionId, RequestId), Mono>,
}

impl Invariant for EveryWaitEnds {
    fn name(&self) -> &'static str {
        "every wait ends"
    }

    fn see(&mut self, _ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::CoreStep { core_step, epoch, here, .. } = seen else { return Ok(()) };
        if self.epoch != *epoch {
            (self.epoch, self.asked) = (*epoch, BTreeMap::new());
        }
        if let Event::Acquire { session, ask } = &core_step.event {
            self.asked.entry((*session, ask.request)).or_insert(*here);
        }
        for action in &core_step.actions {
            match action {
                Action::Grant { session, request, .. } | Action::Deny { session, request, .. } => {
                    self.asked.remove(&(*session, *request));
                }
                Action::Lost { session } => self.asked.retain(|(whose, _), _| whose != session),
                _ => {}
            }
        }
        if let Event::Bye { session } = &core_step.event {
            self.asked.retain(|(whose, _), _| whose != session);
        }
        if !matches!(core_step.event, Event::Tick) {
            return Ok(());
        }
        let late = self.asked.iter().find(|(_, since)| here.since(**since) > ACQUIRE + SLACK);
        hold(late.is_none(), || format!("{late:?} has no answer at {here}"))
    }
}
