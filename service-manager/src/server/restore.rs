//! Restores a service manager Raft group from a backup.

use std::path::Path;

use consensus::{Member, RestoreError};

use super::saved_state::{self, Reading};
use crate::registry::{IDENTITY, Save};

/// Creates the data directory of a new group's first member from a snapshot file or a stopped member's data
/// directory. The other members are added later. Returns the number of keys.
///
/// The backup may lack the latest changes, so `ids_skipped` IDs of each sequence are skipped, and epochs
/// start above `epoch_start`, the wall clock in microseconds.
pub fn restore(
    from: &Path,
    to: &Path,
    member: &Member,
    ids_skipped: u64,
    epoch_start: u64,
) -> Result<usize, RestoreError> {
    consensus::restore(from, to, member, |known| {
        let mut reading = Reading::default();
        known.range(&[], &mut |key, value| reading.take(key, value));
        let saved = reading.end().map_err(|error| error.to_string())?;
        Ok(saved_state::batch(behind(saved, ids_skipped, epoch_start)))
    })
}

fn behind(saved: Vec<Save>, ids_skipped: u64, epoch_start: u64) -> Vec<Save> {
    let mut epoch_max = epoch_start;
    let mut changed = Vec::new();
    for save in saved {
        match save {
            Save::Ids { name, next } if name != IDENTITY => {
                changed.push(Save::Ids { name, next: next.saturating_add(ids_skipped) });
            }
            Save::EpochMax { epoch } => epoch_max = epoch_max.max(epoch),
            _ => {}
        }
    }
    changed.push(Save::EpochMax { epoch: epoch_max });
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restore_skips_possibly_used_ids_and_epochs() {
        let ids = |next| Save::Ids { name: "guild".to_owned(), next };
        let saved = vec![ids(7), Save::EpochMax { epoch: 500 }];
        assert_eq!(behind(saved.clone(), 100, 400), [ids(107), Save::EpochMax { epoch: 500 }]);
        assert_eq!(behind(saved, 0, 900), [ids(7), Save::EpochMax { epoch: 900 }]);
    }
}
