//! The error of a handler or call: a game-defined code or a framework code.

use std::fmt;

use base::{Blame, ModuleId, Retry};
use client::{ErrorCode, GameCode};
use net::calls::CallError;
use net::outbox::NotQueued;
use wire::code::{self, Code};

use super::start_error::StartError;

/// `std::result::Result` with [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The error of a handler or call. A handler's error becomes the result code of its reply; the text is only
/// logged.
///
/// ```
/// use linkstead::code;
/// use linkstead::prelude::*;
///
/// let broke = Error::code(3, "not enough gold");
/// assert_eq!(broke.result(7), (7 << 32) | 3);
/// let busy = Error::framework(&code::BUSY, "the room is full of requests");
/// assert_eq!(busy.result(7), -19);
/// ```
#[derive(Clone, thiserror::Error)]
pub enum Error {
    /// An error with a game-defined code. The game defines its meaning and whether to retry.
    #[error("code {code}: {text}")]
    Game {
        /// The game's code.
        code: i32,
        /// Details for the log.
        text: String,
    },
    /// A framework error. The code specifies the party at fault, whether to retry and the remedy.
    #[error(fmt = write_framework_error)]
    Framework {
        /// The registry code.
        code: &'static Code,
        /// Details for the log.
        text: String,
    },
    /// The provider failed to start. The operator must fix it.
    #[error(transparent)]
    Start(#[from] StartError),
}

fn write_framework_error(code: &Code, text: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    // It means a bug, although it allows a retry. Its remedy sends a client's developer to this text.
    if *code == code::EXCEPTION {
        return write!(f, "{}: {text}", code.name);
    }

    if code.retry != Retry::Never {
        base::fault::note_outage();
    }
    write!(f, "{}: {text}; {}", code.name, code.remedy)
}

/// A cause that shares its code with others. It does not travel to other processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// The game's code has panicked.
    Panic,
    /// The gateway no longer waits for the request, which has changed nothing.
    Abandoned,
    /// The game uses a part of the kit, or a table, that this provider lacks.
    PartNotEnabled,
}

/// The code of each [`Cause`]. A new field of [`Error::Framework`] would break games' patterns, so an error carries its
/// cause as the entry that its code refers to.
static CAUSE_CODES: [Code; 3] = [code::EXCEPTION, code::PROVIDER_BROKEN, code::EXCEPTION];

impl Cause {
    /// Creates a framework error with this cause.
    pub fn error(self, text: impl Into<String>) -> Error {
        Error::framework(&CAUSE_CODES[self as usize], text)
    }

    /// Returns whether `error` has this cause.
    pub fn explains(self, error: &Error) -> bool {
        matches!(error, Error::Framework { code, .. } if std::ptr::eq(*code, &CAUSE_CODES[self as usize]))
    }
}

/// Same as `Display`, because `main` prints its error with `Debug`.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Error {
    /// Creates a game error; `code` is any number but 0. The client receives `(module << 32) | code` as the
    /// result of its request. The text is only logged.
    pub fn code(code: i32, text: impl Into<String>) -> Self {
        Self::Game { code, text: text.into() }
    }

    /// Creates a game error from an [`ErrorCode`](trait@ErrorCode), with details of this occurrence for the log.
    /// Without details, use `?` or `into`.
    pub fn detailed(code: &impl ErrorCode, details: impl fmt::Display) -> Self {
        let listed = code.describe();
        let mut text = description(&listed);
        let details = details.to_string();
        if !details.is_empty() {
            text = format!("{text} ({details})");
        }
        Self::Game { code: listed.code, text }
    }

    /// Returns whether [`detailed`](Self::detailed) created this from `listed`. Only the text distinguishes codes
    /// with the same number, since a new field of the variant would break games' patterns.
    pub(crate) fn was_created_from(&self, listed: &GameCode) -> bool {
        let Self::Game { code, text } = self else { return false };
        let details = text.strip_prefix(description(listed).as_str());
        *code == listed.code && details.is_some_and(|details| details.is_empty() || details.starts_with(" ("))
    }

    /// Returns whether this is a game error with this code, such as the result of a redirect call.
    #[expect(clippy::needless_pass_by_value, reason = "the caller names a variant")]
    pub fn is(&self, code: impl ErrorCode) -> bool {
        matches!(self, Self::Game { code: number, .. } if *number == code.describe().code)
    }

    /// Creates a framework error with details of this occurrence.
    pub fn framework(code: &'static Code, text: impl Into<String>) -> Self {
        Self::Framework { code, text: text.into() }
    }

    /// Returns the RPC result that a client of `module` receives.
    pub fn result(&self, module: i32) -> i64 {
        match self {
            Self::Game { code, .. } => ((module as i64) << 32) | (*code as u32 as i64),
            Self::Framework { code, .. } => code.result(),
            Self::Start(_) => code::EXCEPTION.result(),
        }
    }

    /// Returns the party at fault. A game error blames the client: the request was understood and rejected.
    pub fn blame(&self) -> Blame {
        match self {
            Self::Game { .. } => Blame::Client,
            Self::Framework { code, .. } => code.blame,
            Self::Start(_) => Blame::Us,
        }
    }

    /// Whether the same request may be sent again.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Framework { code, .. } => code.retry,
            Self::Game { .. } | Self::Start(_) => Retry::Never,
        }
    }

    pub(crate) fn result_in(&self, module: ModuleId) -> i64 {
        self.result(module.0)
    }
}

fn description(code: &GameCode) -> String {
    if code.text.is_empty() { code.name.to_owned() } else { format!("{}: {}", code.name, code.text) }
}

impl From<tables::Error> for Error {
    fn from(error: tables::Error) -> Self {
        match error {
            tables::Error::Panicked(_) => Cause::Panic.error(error.to_string()),
            _ => Self::framework(error.code(), error.to_string()),
        }
    }
}

/// The client receives `EXCEPTION`.
impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::framework(&code::EXCEPTION, format!("I/O error: {error}"))
    }
}

impl From<CallError> for Error {
    fn from(error: CallError) -> Self {
        Self::framework(error.code(), error.to_string())
    }
}

impl From<NotQueued> for Error {
    fn from(error: NotQueued) -> Self {
        let code = match error {
            NotQueued::Full { .. } => &code::BUSY,
            NotQueued::Closed => &code::UNAVAILABLE,
        };
        Self::framework(code, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use base::fault::watch_for_outage;

    use super::*;

    #[test]
    fn outage_is_known_by_its_code_and_not_its_words() {
        let is_outage = |error: &dyn Fn() -> Error| watch_for_outage(|| error().to_string()).1;
        let timeout = Error::framework(&code::TIMEOUT, "");
        let words = timeout.to_string();

        assert!(is_outage(&|| timeout.clone()));
        assert!(is_outage(&|| arena::Refusal::QueueFull.into()));
        assert!(is_outage(&|| arena::Error::from(arena::Refusal::NoCapacity).into()));
        assert!(!is_outage(&|| Error::code(1, &words)));
        assert!(!is_outage(&|| Error::framework(&code::EXCEPTION, &words)));
    }

    /// This text is the line of the log to which the remedy of `EXCEPTION` refers a client.
    #[test]
    fn exception_shows_only_its_cause() {
        assert_eq!(Error::framework(&code::EXCEPTION, "no stamp").to_string(), "EXCEPTION: no stamp");
    }

    #[test]
    fn cause_is_not_taken_from_the_text() {
        let panicked = tables::Error::Panicked(String::new());
        let quoted = Error::from(panicked.to_string());
        let panicked = Error::from(panicked);

        assert_eq!(panicked.to_string(), quoted.to_string());
        assert!(Cause::Panic.explains(&panicked));
        assert!(!Cause::Panic.explains(&quoted));
        assert!(!Cause::PartNotEnabled.explains(&panicked));
    }
}
