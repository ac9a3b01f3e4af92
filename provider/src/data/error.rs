//! The error codes of data tables, and the conversions between a handler's errors and those of publications.

use wire::code;

use crate::shared::error::Error;

/// The errors of the module [`GameData`](super::GameData).
#[derive(Debug, Clone, Copy, PartialEq, Eq, redirect_macros::ErrorCode)]
#[non_exhaustive]
pub enum DataError {
    /// The data has changed; request `current` again.
    Outdated = 1_128_001,
    /// The request is invalid.
    Invalid = 1_128_002,
    /// A provider has refused the bundle.
    Refused = 1_128_003,
}

/// The client receives `EXCEPTION`.
impl From<game_data::Problems> for Error {
    fn from(problems: game_data::Problems) -> Self {
        Self::framework(&code::EXCEPTION, problems.to_string())
    }
}

#[doc(hidden)]
impl From<publishing::Error> for Error {
    fn from(error: publishing::Error) -> Self {
        match error {
            publishing::Error::Invalid(text) => Self::code(DataError::Invalid as i32, text),
            publishing::Error::Refused(text) => Self::code(DataError::Refused as i32, text),
            publishing::Error::Game { code, text } => Self::Game { code, text },
            publishing::Error::Framework { code, text } => Self::Framework { code, text },
        }
    }
}

/// Converts an error of the game's code, for the publication that has called it.
pub(super) fn for_publication(error: Error) -> publishing::Error {
    match error {
        Error::Game { code, text } => publishing::Error::Game { code, text },
        Error::Framework { code, text } => publishing::Error::Framework { code, text },
        Error::Start(error) => publishing::Error::framework(&code::EXCEPTION, error.to_string()),
    }
}
