//! Configuration errors and their locations.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::mask_passwords;

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// Line 0 is the file as a whole.
    File { path: Arc<Path>, line: usize },
    /// An environment variable, by name.
    Env(String),
    /// A `--set` flag as it was written.
    Flag(String),
    /// The flag `--profile`, by its value.
    ProfileFlag(String),
    /// The values that come with a built-in profile.
    Profile(String),
    /// The key was not set.
    Default,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, line: 0 } => write!(f, "{}", path.display()),
            Self::File { path, line } => write!(f, "{}:{line}", path.display()),
            Self::Env(name) => write!(f, "environment {name}"),
            Self::Flag(text) => write!(f, "--set {}", mask_passwords(text)),
            Self::ProfileFlag(name) => write!(f, "--profile {name}"),
            Self::Profile(name) => write!(f, "built-in profile {name}"),
            Self::Default => f.write_str("default"),
        }
    }
}

/// One error in a configuration. The operator must fix it; a restart does not help.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("{}: {why}", path.display())]
    File { path: PathBuf, why: String },
    #[error("{place}: {}", mask_passwords(why))]
    Syntax { place: Origin, why: String },
    #[error("{place}: {}: unknown key{}", mask_passwords(key), nearest.as_ref().map(|near| format!("; did you mean {near}?")).unwrap_or_default())]
    UnknownKey { place: Origin, key: String, nearest: Option<String> },
    #[error("{place}: {key}: {}", mask_passwords(why))]
    BadValue { place: Origin, key: String, why: String },
    #[error("{place}: node.profile: unknown profile {name:?}; known profiles: {known}")]
    UnknownProfile { place: Origin, name: String, known: String },
}

/// A setting that failed its section's validation. The operator must fix it; a restart does not help.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {why}")]
pub struct BadSetting {
    /// With its section: `linkd.frame_max`.
    pub key: String,
    pub why: String,
}

impl BadSetting {
    pub fn new(section: &str, key: &str, why: impl Into<String>) -> Self {
        Self { key: format!("{section}.{key}"), why: why.into() }
    }
}
