//! What a game has found in the file that it is built from. It reads no file.

use std::path::PathBuf;

use node::config::Problem;

/// The file that a game is built from, with its mistakes. A builder cannot fail, so the program reports them.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct GameFile {
    /// The path that was read. `dev --watch` restarts the game when it is saved.
    pub path: PathBuf,
    /// These stop every command except `version`.
    pub errors: Vec<Problem>,
    /// These stop only a start and `check-config`. A designer who runs `data check` may lack a secret.
    pub start_errors: Vec<Problem>,
    /// A start and `check-config` print these.
    pub warnings: Vec<Problem>,
}

impl GameFile {
    /// Describes a file without mistakes.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into(), errors: Vec::new(), start_errors: Vec::new(), warnings: Vec::new() }
    }
}
