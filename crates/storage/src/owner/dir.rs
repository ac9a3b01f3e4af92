//! The files that name the owner of a directory of records. They are beside the store, so that reading them takes no
//! lock. A caller that changes them has the store open, and so excludes all others.

use std::io::{self, ErrorKind, Write};
use std::path::Path;

use store::StoreError;

use super::Adopter;

const PRODUCTION: &str = "PRODUCTION";
const DEVELOPMENT: &str = "DEVELOPMENT";
/// Begins the line of [`PRODUCTION`] that has the owner's `node.cluster`. Without it, the next cluster takes the directory.
const CLUSTER_PREFIX: &str = "cluster: ";

/// Why production must not use a directory.
#[derive(Debug, thiserror::Error)]
pub enum DirError {
    #[error(
        "{dir} has the records of the cluster {owner:?}, and node.cluster is {own:?}; use another directory, or, after \
         a restore or a rename, run `linkstead store adopt {dir}` once"
    )]
    Owned { dir: String, owner: String, own: String },
    #[error(
        "{dir} has the records of `dev`, with its test players; use another directory, or run `linkstead store adopt \
         {dir}` once"
    )]
    Development { dir: String },
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Returns whether `serve` or a provider has used the directory.
pub fn is_of_production(dir: &Path) -> bool {
    dir.join(PRODUCTION).exists()
}

/// Checks that the directory belongs neither to `dev` nor to another cluster.
///
/// # Errors
///
/// See [`DirError`].
pub fn check(dir: &Path, cluster: &str) -> Result<(), DirError> {
    let name = dir.display().to_string();
    if dir.join(DEVELOPMENT).exists() {
        return Err(DirError::Development { dir: name });
    }

    match read_cluster(dir)? {
        Some(owner) if owner != cluster => Err(DirError::Owned { dir: name, owner, own: cluster.to_owned() }),
        _ => Ok(()),
    }
}

/// Makes `cluster` the owner.
///
/// # Errors
///
/// As [`check`].
pub fn take(dir: &Path, cluster: &str) -> Result<(), DirError> {
    check(dir, cluster)?;
    if read_cluster(dir)?.is_none() {
        mark_production(dir, &format!("{CLUSTER_PREFIX}{cluster}\n"))?;
    }
    Ok(())
}

/// Marks a directory whose store `dev` has just created. An older one may have players of release 1859de7, where `dev`
/// and `serve` shared a directory.
///
/// # Errors
///
/// Fails if the disk does.
pub fn take_for_dev(dir: &Path) -> Result<(), StoreError> {
    store::data_dir::replace(&dir.join(DEVELOPMENT), |file| {
        file.write_all(b"`serve` refuses these records.\n")
    })
}

/// Frees a directory from its owner.
///
/// # Errors
///
/// Fails if the disk does.
pub fn adopt(dir: &Path, adopter: Adopter) -> Result<(), StoreError> {
    let earlier = match adopter {
        Adopter::Dev => dir.join(PRODUCTION),
        Adopter::Production => {
            mark_production(dir, "")?;
            dir.join(DEVELOPMENT)
        }
    };

    match std::fs::remove_file(&earlier) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(StoreError::io(&earlier, &error)),
        _ => Ok(()),
    }
}

fn mark_production(dir: &Path, owner_line: &str) -> Result<(), StoreError> {
    store::data_dir::replace(&dir.join(PRODUCTION), |file| {
        write!(file, "`dev` refuses these records.\n{owner_line}")
    })
}

fn read_cluster(dir: &Path) -> Result<Option<String>, StoreError> {
    let path = dir.join(PRODUCTION);
    let text = match std::fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if is_absent(&error) => return Ok(None),
        Err(error) => return Err(StoreError::io(&path, &error)),
    };

    Ok(text.lines().find_map(|line| line.strip_prefix(CLUSTER_PREFIX)).map(str::to_owned))
}

/// Opening the store reports a directory that is a file.
fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The texts are the fixtures of this format.
    #[test]
    fn mark_without_a_name_gets_the_next_one() {
        let dir = tempfile::tempdir().unwrap();
        let mark = dir.path().join(PRODUCTION);
        std::fs::write(&mark, "`dev` refuses these records.\n").unwrap();

        take(dir.path(), "live eu").unwrap();
        assert_eq!(
            std::fs::read_to_string(mark).unwrap(),
            "`dev` refuses these records.\ncluster: live eu\n"
        );
        take(dir.path(), "live eu").unwrap();
        assert!(matches!(take(dir.path(), "staging"), Err(DirError::Owned { .. })));
    }

    #[test]
    fn directory_changes_hands_only_by_adoption() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        take_for_dev(dir).unwrap();
        assert!(matches!(take(dir, "live"), Err(DirError::Development { .. })));

        for cluster in ["live", "renamed"] {
            adopt(dir, Adopter::Production).unwrap();
            assert!(is_of_production(dir));
            take(dir, cluster).unwrap();
        }

        adopt(dir, Adopter::Dev).unwrap();
        assert!(!is_of_production(dir));
    }
}
