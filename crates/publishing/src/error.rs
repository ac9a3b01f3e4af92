//! The errors of publications, and whether a retry would repeat them.

use std::fmt::Display;

use wire::code::Code;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// It prints as its cause, without the remedy for players.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The operator must correct the request.
    #[error("{0}")]
    Invalid(String),
    /// A provider has refused the bundle.
    #[error("{0}")]
    Refused(String),
    /// The game's own code has failed with one of its error codes.
    #[error("{text}")]
    Game { code: i32, text: String },
    /// The framework has failed, and a retry may succeed.
    #[error("{text}")]
    Framework { code: &'static Code, text: String },
}

impl Error {
    pub fn framework(code: &'static Code, text: impl Into<String>) -> Self {
        Self::Framework { code, text: text.into() }
    }

    /// Returns whether a retry would repeat the error.
    pub fn is_permanent(&self) -> bool {
        self.permanent_cause().is_some()
    }

    pub(crate) fn permanent_cause(&self) -> Option<&str> {
        match self {
            Self::Invalid(text) | Self::Refused(text) | Self::Game { text, .. } => Some(text),
            Self::Framework { .. } => None,
        }
    }
}

impl From<tables::Error> for Error {
    fn from(error: tables::Error) -> Self {
        Self::framework(error.code(), error.to_string())
    }
}

impl From<tables::OpenError> for Error {
    fn from(error: tables::OpenError) -> Self {
        Self::framework(&wire::code::EXCEPTION, error.to_string())
    }
}

pub(crate) fn invalid(why: impl Display) -> Error {
    Error::Invalid(why.to_string())
}

pub(crate) fn refused(why: impl Display) -> Error {
    Error::Refused(why.to_string())
}
