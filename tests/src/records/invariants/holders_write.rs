//! The storage never rejects a write from a session with a valid lease. A rejection is safe, but loses all
//! unflushed commits.
//! Holds: Z-62.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct HoldersWrite;

impl Invariant for HoldersWrite {
    fn name(&self) -> &'static str {
        "a lease holder may write"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::Refused { pid, fence, why } = seen else { return Ok(()) };
        let leased =
            ledger.local_states.get(&pid.who).is_some_and(|local_state| local_state.until > ledger.now);
        hold(!leased || ledger.fence(*pid) != Some(*fence), || {
            format!("{pid} is refused under {fence}: {why}")
        })
    }
}
