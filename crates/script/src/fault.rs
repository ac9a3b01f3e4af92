//! The ways in which a script, or a function that it calls, can fail.

use std::fmt::Display;

use linkstead::transactions::DbError;
use linkstead::{Error, code};

pub(crate) type Result<T, E = Fault> = std::result::Result<T, E>;

#[derive(Debug)]
pub(crate) enum Fault {
    /// The engine has failed, or has a pending exception.
    Engine(rquickjs::Error),
    /// The script has passed a bad value. It gets a `TypeError`.
    Misuse(String),
    /// A refusal, which the script can catch, or a failure that ends the attempt.
    Host(Error),
}

impl Fault {
    /// Names the field or the argument that has the bad value.
    pub fn within(self, name: impl Display) -> Self {
        match self {
            Self::Misuse(why) => Self::Misuse(format!("{name}: {why}")),
            other => other,
        }
    }
}

impl From<rquickjs::Error> for Fault {
    fn from(error: rquickjs::Error) -> Self {
        Self::Engine(error)
    }
}

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        Self::Host(error)
    }
}

impl From<DbError> for Fault {
    fn from(error: DbError) -> Self {
        Self::Host(error.into())
    }
}

impl From<linkstead::arena::Error> for Fault {
    fn from(error: linkstead::arena::Error) -> Self {
        Self::Host(error.into())
    }
}

pub(crate) fn misuse(why: impl Display) -> Fault {
    Fault::Misuse(why.to_string())
}

/// Returns the error of a mistake in a script. The provider logs its text, and the client gets only the code.
pub(crate) fn exception(text: impl Display) -> Error {
    Error::framework(&code::EXCEPTION, text.to_string())
}
