//! Core: allocates blocks of unique IDs. A block whose response is lost is never reused; there are enough
//! IDs.

use std::collections::BTreeMap;

use wire::code;

use super::limits::{Limits, Refusal};

/// Maximum IDs per request.
pub const COUNT_MAX: u32 = 1_000_000;
/// The sequence whose position is the cluster's identity. Earlier releases keep it like any other, and no node can
/// allocate from a name with a control character.
pub const IDENTITY: &str = "\0identity";
/// The ID limit, which fits a signed database column.
const LAST: u64 = i64::MAX as u64;

#[derive(Debug, Default)]
pub(super) struct Ids {
    next: BTreeMap<String, u64>,
}

impl Ids {
    /// Allocates `count` IDs from the named sequence, which starts at 1, and returns the first.
    pub fn allocate(&mut self, name: &str, count: u32, limits: &Limits) -> Result<u64, Refusal> {
        if name.is_empty() || name.contains(char::is_control) {
            return Err(Refusal::new(code::BAD_MESSAGE, "ids need a name without control characters"));
        }
        if name.len() > limits.name_bytes {
            let text = format!("the name of ids: {}, at most {}", name.len(), limits.name_bytes);
            return Err(Refusal::new(code::LIMIT, text));
        }
        if count == 0 || count > COUNT_MAX {
            let text = format!("{count} ids at once; 1 to {COUNT_MAX} are given");
            return Err(Refusal::new(code::BAD_MESSAGE, text));
        }
        if !self.next.contains_key(name)
            && self.next.len() - usize::from(self.identity().is_some()) >= limits.id_names
        {
            let text =
                format!("the service manager has reached its limit of {} ID sequences", limits.id_names);
            return Err(Refusal::new(code::LIMIT, text));
        }
        let first = self.next.get(name).copied().unwrap_or(1);
        let next = first.saturating_add(count.into());
        if next > LAST {
            return Err(Refusal::new(code::LIMIT, format!("the ids of {name:?} are used up")));
        }
        self.next.insert(name.to_owned(), next);
        Ok(first)
    }

    pub fn restore(&mut self, name: String, next: u64) {
        let known = self.next.entry(name).or_insert(next);
        *known = next.max(*known);
    }

    pub fn identity(&self) -> Option<u64> {
        self.next.get(IDENTITY).copied()
    }

    pub fn next(&self, name: &str) -> u64 {
        self.next.get(name).copied().unwrap_or(1)
    }
}
