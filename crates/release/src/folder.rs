//! Decides which parts a deployed folder changes. Whether and when it is released is decided elsewhere.

use crate::change::{CODE, Change, Parts, between, digest};

/// An entry of a game's history.
#[derive(Debug, Clone)]
pub struct Version {
    pub number: u64,
    pub cause: Cause,
    /// Against the version before it.
    pub changes: Vec<Change>,
}

/// The operation that has made a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    Folder,
    Publication,
    Rollback,
}

/// The fate of each part in which a folder differs from the live version.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct FolderChanges {
    /// Against the live version.
    pub changes: Vec<Change>,
    /// Only a publication or a rollback has changed them, so they stay.
    pub kept: Vec<String>,
    /// Both the folder and a publication have changed them. They stay too.
    pub conflicts: Vec<String>,
}

/// Compares a folder with the `previous` one, whose release has left the version `released`.
pub fn folder_changes(
    folder: &Parts,
    previous: &Parts,
    released: u64,
    live: &Parts,
    history: &[Version],
) -> FolderChanges {
    let mut found = FolderChanges::default();
    let mut missing = Vec::new();

    for change in between(live, folder) {
        let base = digest(previous, &change.part);
        if change.to == base || was_rolled_back(&change, released, history) {
            if change.from.is_empty() && change.part != CODE {
                missing.push(change);
            } else {
                found.kept.push(change.part);
            }
            continue;
        }

        // Code has no rows that a designer could lose, so the folder always replaces it.
        let is_known = change.from == base || was_superseded(&change, base, history);
        if is_known || change.from.is_empty() || change.part == CODE {
            found.changes.push(change);
        } else {
            found.conflicts.push(change.part);
        }
    }

    // A rollback may have removed a table that the folder's other changes need. Its return loses no rows.
    if found.changes.is_empty() {
        found.kept.extend(missing.into_iter().map(|change| change.part));
    } else {
        found.changes.extend(missing);
    }
    found
}

/// Returns whether exactly this content of the folder was published since the previous folder, and rolled back. The files of a
/// publication stay in the folder after its rollback, and a restart must not bring them back.
fn was_rolled_back(change: &Change, released: u64, history: &[Version]) -> bool {
    let mut was_published = false;
    for version in history.iter().filter(|version| version.number > released) {
        let Some(step) = version.changes.iter().find(|step| step.part == change.part) else { continue };
        if version.cause != Cause::Rollback {
            was_published |= step.to == change.to;
        } else if was_published && step.from == change.to {
            return true;
        }
    }
    false
}

/// Returns whether a rollback has restored the live content, which a folder had replaced before that.
fn was_superseded(change: &Change, base: &str, history: &[Version]) -> bool {
    let mut is_superseded = false;
    let mut is_restored = false;

    for version in history {
        let Some(step) = version.changes.iter().find(|step| step.part == change.part) else { continue };
        is_restored = version.cause == Cause::Rollback;
        if !is_restored && step.from == change.from {
            is_superseded |= version.cause == Cause::Folder || step.to == base;
        }
    }
    is_superseded && is_restored
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a part's name and its digest, as `name=digest`.
    fn parts(words: &str) -> Parts {
        let part =
            |word: &str| word.split_once('=').map(|(name, digest)| (name.to_owned(), digest.to_owned()));
        words.split_whitespace().filter_map(part).collect()
    }

    #[test]
    fn later_publications_stay() {
        let previous = parts("_code=1 both=1 folder=1 gone=1 live=1 lost=1");
        let live = parts("_code=2 both=2 folder=1 gone=1 live=2");
        let folder = parts("_code=3 both=3 folder=3 live=1 lost=1 new=3");
        let result = |found: &FolderChanges| crate::apply(&live, &found.changes).unwrap();

        let found = folder_changes(&folder, &previous, 1, &live, &[]);
        assert_eq!(result(&found), parts("_code=3 both=2 folder=3 live=2 lost=1 new=3"));
        assert_eq!((found.kept, found.conflicts), (vec!["live".to_owned()], vec!["both".to_owned()]));

        let found = folder_changes(&folder, &Parts::new(), 0, &live, &[]);
        assert_eq!(result(&found), parts("_code=3 both=2 folder=1 gone=1 live=2 lost=1 new=3"));
        assert_eq!(found.conflicts, ["both", "folder", "live"]);
    }
}
