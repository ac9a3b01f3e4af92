//! Checks and decodes a loaded record, and installs it in its cell.

use storage::{BackendError, StoreError, Stored};

use super::{Cache, Load};
use crate::cell::permit::Event;
use crate::cell::{Cell, CellRef, Held, Kept, LockCell};
use crate::error::Error;

/// Number of stale reads after which a load fails.
const STALE_MAX: u32 = 100;

/// A decoded record. The default is one that does not exist.
#[derive(Default)]
pub(super) struct Decoded {
    value: Held,
    kept: Kept,
    version: u64,
    encoded_bytes: usize,
}

impl Cache {
    /// Completes [`CacheIo::load`](super::CacheIo::load).
    pub fn loaded(&self, mut load: Load, result: Result<Option<Stored>, BackendError>) {
        let cell = load.cell.clone();
        let mut locked = cell.locked();
        if !locked.permit.is_loading(load.seq) {
            // The grant has ended, so the result is not needed.
            return;
        }
        let version = |stored: &Option<Stored>| stored.as_ref().map_or(0, |stored| stored.version);
        let read = match result {
            Ok(stored) if version(&stored) < load.version_min => {
                // A stale replica responded.
                self.counts.stale.add(1);
                load.stale += 1;
                if load.stale <= STALE_MAX {
                    drop(locked);
                    return self.io.load(load);
                }
                let what = format!(
                    "stale read: got version {} of a record, expected at least {}",
                    version(&stored),
                    load.version_min
                );
                Err(BackendError::Storage(StoreError::Failed(what)))
            }
            result => result.and_then(|stored| decode(&locked, stored)),
        };
        match read {
            Ok(decoded) => self.install(&cell, &mut locked, load.seq, decoded),
            Err(error) => {
                self.counts.load_errors.add(1);
                self.note_storage_error(&error);
                let table = locked.shelf.meta().name;
                tracing::warn!(table, %error, "failed to load a record; failing the transactions that need it");
                self.step_locked(&cell, &mut locked, Event::NotLoaded { seq: load.seq });
                self.fail(&mut locked, &Error::Storage(error));
            }
        }
        drop(locked);
        self.global_cache.send();
        self.evict();
    }

    /// Completes the load `seq`.
    pub(super) fn install(&self, cell: &CellRef, locked: &mut Cell, seq: u64, decoded: Decoded) {
        locked.set(decoded.value, decoded.kept, decoded.version);
        locked.term = self.lease.current();
        locked.touched = true;
        self.grown(locked.weigh(decoded.encoded_bytes));
        self.step_locked(cell, locked, Event::Loaded { seq });
    }
}

pub(super) fn decode(cell: &Cell, stored: Option<Stored>) -> Result<Decoded, BackendError> {
    let Some(stored) = stored else { return Ok(Decoded::default()) };
    let value = cell.shelf.decode(&stored.value).map_err(|error| {
        let name = cell.shelf.meta().name;
        BackendError::Damaged { what: format!("a record of table {name}: {error}") }
    })?;
    // Check on every load: a newer version may have started writing after this one registered its tables.
    let kept = cell.shelf.kept(&stored.value).map(Box::new);
    Ok(Decoded { value, kept, version: stored.version, encoded_bytes: stored.value.len() })
}
