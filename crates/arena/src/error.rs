//! The error of operations on matches.

use tables::BackendError;
use wire::arena::Refusal;

/// Why an operation on a match failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The request was refused and changed nothing. The text has details, or is empty.
    #[error("{0}{details}", details = if .1.is_empty() { String::new() } else { format!(" ({})", .1) })]
    Refused(Refusal, String),
    /// A transaction or the storage failed. Inside a transaction, propagate it with `?`.
    #[error(transparent)]
    Records(#[from] tables::Error),
    /// The match's owner or another dependency failed.
    #[error("{0}")]
    Unavailable(String),
    /// A zone's hook failed without an outage, so a retry would fail too. No public function returns it.
    #[doc(hidden)]
    #[error("{0}")]
    HookFailed(String),
}

impl Error {
    /// Returns the refusal, if this is one.
    pub fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::Refused(refusal, _) => Some(*refusal),
            _ => None,
        }
    }

    pub(crate) fn not_running() -> Self {
        base::fault::note_outage();
        Self::Unavailable("this provider is starting or stopping".to_owned())
    }

    pub(crate) fn invalid(details: impl Into<String>) -> Self {
        Self::Refused(Refusal::RequestInvalid, details.into())
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal, String::new())
    }
}

impl From<BackendError> for Error {
    fn from(error: BackendError) -> Self {
        Self::Records(error.into())
    }
}
