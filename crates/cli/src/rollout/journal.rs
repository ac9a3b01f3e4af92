//! The progress of a rollout, saved before each step so that a later run resumes it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail};
use serde::{Deserialize, Serialize};

use super::builds::Builds;
use super::plan::Pool;

const VERSION: u32 = 1;

/// A node whose restart has begun, and that has not passed the probe.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restarting {
    pub host: String,
    pub ops: String,
    /// Its [instance](super::survey::Node::instance) before the restart.
    pub instance: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    version: u32,
    /// The unfinished pools, in order.
    pub pools: Vec<Pool>,
    /// Every node at the start, each with its ops address. All must be ready before a batch.
    pub cluster: BTreeMap<String, String>,
    pub batch: BTreeMap<String, Restarting>,
    /// Whether `--restart` has yet to run for the batch.
    #[serde(default)]
    pub is_pending: bool,
    /// Whether the batch failed its observation, and has not been restarted since.
    #[serde(default)]
    pub has_failed: bool,
    /// For each provider that must restart again, the builds with which it had come back.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub new_builds: BTreeMap<String, Builds>,
    pub done: BTreeSet<String>,
    pub skipped: BTreeSet<String>,
    /// Whether nodes may have been added to the first pool.
    pub has_surged: bool,
}

impl Progress {
    pub fn new(pools: Vec<Pool>, cluster: BTreeMap<String, String>) -> Self {
        Self { version: VERSION, pools, cluster, ..Self::default() }
    }
}

/// The state file, locked against a second rollout.
pub struct Journal {
    path: PathBuf,
    _lock: File,
}

impl Journal {
    /// Returns the journal, and the progress of an unfinished rollout.
    pub fn open(path: &Path) -> Result<(Self, Option<Progress>)> {
        let shown = path.display();
        // Saving replaces the state file, so a lock on that file would not last.
        let lock = File::create(path.with_added_extension("lock"))
            .map_err(|error| anyhow!("failed to lock {shown}: {error}; choose another --state"))?;
        if lock.try_lock().is_err() {
            bail!("another rollout is using {shown}; wait for it to end");
        }
        let advice =
            || format!("failed to read the rollout's progress from {shown}; remove it to start again");
        let progress = match std::fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            bytes => {
                Some(serde_json::from_slice::<Progress>(&bytes.with_context(advice)?).with_context(advice)?)
            }
        };
        if let Some(version) =
            progress.as_ref().map(|progress| progress.version).filter(|version| *version != VERSION)
        {
            bail!("{shown} has version {version}; resume it with the release that wrote it");
        }
        Ok((Self { path: path.to_owned(), _lock: lock }, progress))
    }

    pub fn save(&self, progress: &Progress) -> Result<()> {
        let json = serde_json::to_vec_pretty(progress)?;
        store::data_dir::replace(&self.path, |file| file.write_all(&json))
            .context("failed to save the progress")
    }

    pub fn remove(self) -> Result<()> {
        std::fs::remove_file(&self.path).with_context(|| format!("failed to remove {}", self.path.display()))
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        // A lock file that stays behind does no harm.
        let _ = std::fs::remove_file(self.path.with_added_extension("lock"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_survives_and_admits_one_rollout() {
        let dir = tempfile::tempdir().unwrap();
        let (path, progress) = (dir.path().join("state"), Progress::new(Vec::new(), BTreeMap::new()));
        let (journal, none) = Journal::open(&path).unwrap();
        journal.save(&progress).unwrap();
        assert!(Journal::open(&path).err().unwrap().to_string().starts_with("another rollout"));
        drop(journal);
        assert_eq!((none, Journal::open(&path).unwrap().1), (None, Some(progress)));
    }

    #[test]
    fn foreign_file_is_refused_and_left_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("state");
        let newer = serde_json::to_string(&Progress { version: 2, ..Progress::default() }).unwrap();
        for (content, cause) in [("[node]", "remove it to start again"), (newer.as_str(), "has version 2")] {
            std::fs::write(&path, content).unwrap();
            assert!(Journal::open(&path).err().unwrap().to_string().contains(cause));
            assert_eq!(std::fs::read_to_string(&path).unwrap(), content);
        }
    }
}
