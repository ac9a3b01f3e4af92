//! At most one provider with a valid lease executes the calls of a partition, and no provider executes two
//! calls of one hash concurrently.
//! Holds: Z-36, Z-41.

use std::collections::{BTreeMap, BTreeSet};

use super::super::calls;
use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct OneOwner;

impl Invariant for OneOwner {
    fn name(&self) -> &'static str {
        "one owner executes"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        if !matches!(seen, Seen::LocalStates) {
            return Ok(());
        }
        let mut owners = BTreeMap::new();
        for (who, executing) in &ledger.book.executing {
            let mut hashes = BTreeSet::new();
            for one in executing {
                hold(hashes.insert(one.hash), || {
                    format!("p{who} executes two calls of hash {} at once, {executing:?}", one.hash)
                })?;
            }
            if ledger.local_states.get(who).is_none_or(|local_state| local_state.until <= ledger.now) {
                continue;
            }
            for one in executing {
                let other = owners.insert(calls::group(one.hash).group, who).filter(|other| *other != who);
                hold(other.is_none(), || {
                    format!("both p{other:?} and p{who} execute calls of hash {}", one.hash)
                })?;
            }
        }
        Ok(())
    }
}
