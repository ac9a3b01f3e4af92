//! The progress of a table job, as one provider has last read it.

use serde_json::{Value, json};

pub use crate::error::Duplicate;

/// The progress of an index or a migration. See [`Db::jobs`](crate::Db::jobs).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct JobStatus {
    pub table: &'static str,
    pub kind: JobKind,
    /// The index's name, or the migration's number.
    pub name: String,
    pub state: JobState,
    /// The records that the current pass has visited.
    pub records: u64,
    /// Those of them that it has changed or indexed.
    pub changed: u64,
    /// The provider or the command that the job waits for.
    pub waiting_for: Option<String>,
    /// Why the last step failed. It is retried.
    pub error: Option<String>,
    /// The first 100 duplicates that keep a unique index from being ready.
    pub duplicates: Vec<Duplicate>,
}

/// The subject of a table job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum JobKind {
    Index,
    Migration,
    /// The switch of a table to dependent records.
    Switch,
}

/// The state of a table job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum JobState {
    /// It has not started.
    Waiting,
    Running,
    /// The unique index is built, but some records have the same value.
    Duplicates,
    /// The index is ready, or the migration has ended.
    Done,
    /// The index's entries are being freed.
    Removing,
    Removed,
}

impl JobKind {
    /// Returns the name in `/status`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Index => "index",
            Self::Migration => "migration",
            Self::Switch => "switch",
        }
    }
}

impl JobState {
    /// Returns the name in `/status`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Running => "running",
            Self::Duplicates => "duplicates",
            Self::Done => "done",
            Self::Removing => "removing",
            Self::Removed => "removed",
        }
    }
}

impl JobStatus {
    pub(super) fn new(table: &'static str, kind: JobKind, name: &str) -> Self {
        Self {
            table,
            kind,
            name: name.to_owned(),
            state: JobState::Waiting,
            records: 0,
            changed: 0,
            waiting_for: None,
            error: None,
            duplicates: Vec::new(),
        }
    }

    /// Returns the entry of `/status`.
    pub fn json(&self) -> Value {
        let duplicates = self.duplicates.iter().map(|one| json!({ "value": one.value, "keys": one.keys }));
        json!({
            "table": self.table,
            "kind": self.kind.name(),
            "name": self.name,
            "state": self.state.name(),
            "records": self.records,
            "changed": self.changed,
            "waiting_for": self.waiting_for,
            "error": self.error,
            "duplicates": duplicates.collect::<Vec<_>>(),
        })
    }
}
