//! The storage refuses nothing of a session whose lease runs. To be refused is safe, and costs all that was not written.
//! Holds: Z-62, I5.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct HoldersWrite;

impl Invariant for HoldersWrite {
    fn name(&self) -> &'static str {
        "who holds a record may write it"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::Refused { place, fence, why } = seen else { return Ok(()) };
        let leased = ledger.minds.get(&place.who).is_some_and(|mind| mind.until > ledger.now);
        hold(!leased || ledger.fence(*place) != Some(*fence), || {
            format!("{place} is refused under {fence}: {why}")
        })
    }
}
