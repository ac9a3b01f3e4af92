//! The records that a script has edited in its VM, and not written yet. A hook runs in another VM, so a call that may
//! reach one is a trial. It is undone if the hook needs such a record.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use linkstead::{Error, code};

/// After this many records, a call gets all of them. Each further one would cost another trial.
const SINGLE_MAX: usize = 8;

/// The runtime's ID of each edit, by table and key.
pub(crate) type Edits = BTreeMap<String, BTreeMap<Vec<u8>, String>>;

struct Trial {
    edits: Edits,
    written: BTreeSet<String>,
    needed: Vec<String>,
}

// One for each level of hooks.
thread_local!(static TRIALS: RefCell<Vec<Trial>> = const { RefCell::new(Vec::new()) });

/// Runs `work`, and also returns the IDs of the unwritten edits that it has needed.
pub(crate) fn try_beside<T>(
    edits: &mut Edits,
    written: BTreeSet<String>,
    work: impl FnOnce() -> T,
) -> (T, Vec<String>) {
    /// Ends the trial, also after a panic.
    struct End<'a>(&'a mut Edits);
    impl Drop for End<'_> {
        fn drop(&mut self) {
            *self.0 = TRIALS.with_borrow_mut(Vec::pop).map(|trial| trial.edits).unwrap_or_default();
        }
    }

    let trial = Trial { edits: std::mem::take(edits), written, needed: Vec::new() };
    TRIALS.with_borrow_mut(|trials| trials.push(trial));
    let _end = End(edits);

    let result = work();
    let needed = TRIALS.with_borrow_mut(|trials| trials.last_mut().map(|it| std::mem::take(&mut it.needed)));
    (result, needed.unwrap_or_default())
}

/// Fails if a caller of this hook has edited the record, or without a key any record of the table.
pub(crate) fn require_written(table: &str, key: Option<&[u8]>) -> Result<(), Error> {
    let needs = |trial: &mut Trial| {
        let Some(edits) = trial.edits.get(table) else { return false };
        let is_unwritten = |id: &&String| !trial.written.contains(*id);
        let ids: Vec<_> = match key.map(|key| edits.get(key).filter(is_unwritten)) {
            Some(None) => return false,
            Some(Some(id)) if trial.written.len() < SINGLE_MAX => vec![id.clone()],
            _ => edits.values().filter(is_unwritten).cloned().collect(),
        };

        trial.needed.extend(ids);
        !trial.needed.is_empty()
    };

    if TRIALS.with_borrow_mut(|trials| trials.iter_mut().any(needs)) {
        return Err(Error::framework(&code::BUSY, "the hook runs after the caller's edits are written"));
    }
    Ok(())
}
