//! A value that travels with a grant equals the stored record when the global cache issues that grant.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct PassedIsStored;

impl Invariant for PassedIsStored {
    fn name(&self) -> &'static str {
        "a passed value is the stored one"
    }

    fn see(&mut self, _ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::Passed { passed, stored } = seen else { return Ok(()) };
        let is_same = stored.map_or(passed.version == 0, |stored| {
            stored.version == passed.version && stored.value == passed.value
        });
        hold(is_same, || format!("a grant carries {passed:?}, but the storage has {stored:?}"))
    }
}
