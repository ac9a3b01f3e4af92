//! The global cache keeps no state for a record without holders or waiters.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct NothingLeft;

impl Invariant for NothingLeft {
    fn name(&self) -> &'static str {
        "nothing is left"
    }

    fn see(&mut self, _ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::Left { status } = seen else { return Ok(()) };
        hold((status.keys, status.waited_for, status.sessions) == (0, 0, 0), || {
            format!("all providers have exited, but the global cache has {status:?}")
        })
    }
}
