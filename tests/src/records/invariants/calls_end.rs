//! Every call ends exactly once and by its deadline, even if the callee is dead.
//! Holds: Z-39, C-35.

use base::Span;

use super::{Invariant, Ledger, Seen, Verdict, hold};

/// Allowed lateness of a timeout, for a caller that was not paused.
const LATE: Span = Span::millis(5);

#[derive(Debug, Default)]
pub struct End;

impl Invariant for End {
    fn name(&self) -> &'static str {
        "every call ends once"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::CallEnd { call: id } => {
                let call = &ledger.book.calls[id];
                hold(call.ends.len() == 1, || format!("call {id} has ended before: {call:?}"))?;
                let paused = ledger.book.stood_still_after(call.caller, call.until);
                let late = call.ends.iter().any(|(at, _)| *at > call.until + LATE);
                hold(paused || !late, || format!("call {id} ends late: {call:?}"))
            }
            Seen::Rests => ledger.book.calls.iter().try_for_each(|(id, call)| {
                hold(call.orphan || call.ends.len() == 1, || format!("call {id} never ends: {call:?}"))
            }),
            _ => Ok(()),
        }
    }
}
