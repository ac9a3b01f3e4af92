//! The next holder of a record loads at least the version that the previous holder reported.

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct ReadsTheLast;

impl Invariant for ReadsTheLast {
    fn name(&self) -> &'static str {
        "the next holder reads the last version"
    }

    fn see(&mut self, _ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::Loaded { pid, key, version, version_min } = seen else { return Ok(()) };
        hold(version >= version_min, || {
            format!("{pid} reads version {version} of record {key:?}, which was at {version_min}")
        })
    }
}
