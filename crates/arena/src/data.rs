//! The version of the game's data tables that a match keeps. Its contents are opaque here.

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;

/// The loaded tables.
pub type LoadedData = Arc<dyn Any + Send + Sync>;

/// One version of the data tables.
#[derive(Clone)]
pub struct MatchData {
    /// Identifies the version in the match's head.
    pub hash: String,
    /// The encoding from which a child process loads it.
    pub bundle: Bytes,
    /// The tables of a simulation in this process.
    pub loaded: LoadedData,
}

/// Why a version is unavailable.
#[derive(Debug, Clone, thiserror::Error)]
pub enum DataError {
    /// The records are unavailable for now.
    #[error("failed to read the data tables: {0}")]
    Temporary(String),
    /// This build refuses the version, or it is gone.
    #[error("failed to load the data tables: {0}")]
    Permanent(String),
}
