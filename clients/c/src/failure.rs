//! Converts the errors of the Rust client to the one error type of the C interface.

use base::{Retry, Span};
use client::arena::MatchError;
use client::{Ban, Cause, Client, Error, ErrorCode, Report};

use crate::abi::error::ErrorKind;

/// The source of a report that carries a game's code.
const FROM_PROVIDER: i64 = 1;

/// The owned form of a `linkstead_error`.
#[derive(Debug, Clone)]
pub(crate) struct Failure {
    pub kind: ErrorKind,
    pub retry: Retry,
    pub module: i32,
    pub code: i32,
    pub name: String,
    pub message: String,
    pub reason: String,
    pub ban: Option<Box<Ban>>,
}

impl Failure {
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            retry: Retry::Never,
            module: 0,
            code: 0,
            name: String::new(),
            message: message.into(),
            reason: String::new(),
            ban: None,
        }
    }

    pub fn internal() -> Self {
        Self::new(
            ErrorKind::Internal,
            "the Linkstead library panicked; report this bug with its standard error",
        )
    }

    pub fn of_request(client: &Client, error: &Error) -> Self {
        // The server may have requested another wait than the code's default.
        let wait = client.retry_after(error).and_then(|wait| wait.as_millis().try_into().ok());
        Self { retry: wait.map_or(error.retry(), |wait| Retry::After(Span::millis(wait))), ..error.into() }
    }

    /// A failed login is reported as the end of its connection, since no request was lost.
    pub fn of_login(error: &Error) -> Self {
        match error {
            Error::Closed(cause) | Error::Lost(cause) => cause.into(),
            other => other.into(),
        }
    }

    /// Returns the failure of an operation that was running when the client closed with this one.
    pub fn interrupted(&self) -> Self {
        let message = format!("the client closed before the operation completed: {}", self.message);
        Self { kind: ErrorKind::Lost, retry: Retry::Unknown, message, ..self.clone() }
    }

    fn with_code(self, code: i32, name: &str) -> Self {
        Self { code, name: name.to_owned(), ..self }
    }
}

impl From<&Error> for Failure {
    fn from(error: &Error) -> Self {
        let plain = |kind| Self::new(kind, "");
        let failure = match error {
            Error::Refused { name, .. } => match error.game_code() {
                Some((module, code)) => {
                    Self { module: module.0, ..plain(ErrorKind::Game) }.with_code(code, name)
                }
                None => plain(ErrorKind::Refused).with_code(error.code().map_or(0, |it| it.number), name),
            },
            Error::Closed(cause) | Error::Lost(cause) => Self { kind: ErrorKind::Lost, ..cause.into() },
            Error::BadOptions(_) | Error::TooLarge { .. } => plain(ErrorKind::Invalid),
            Error::Unreachable { .. } | Error::ConnectTimeout { .. } => plain(ErrorKind::Unreachable),
            Error::Unproven { .. } => plain(ErrorKind::Untrusted),
            Error::NotLinkd { .. } => plain(ErrorKind::Protocol),
            Error::NoToken(_) => plain(ErrorKind::NoToken),
            Error::Reconnecting | Error::Busy { .. } => plain(ErrorKind::NotSent),
            Error::Timeout(_) => plain(ErrorKind::Timeout),
            Error::BadReply { .. } => plain(ErrorKind::Decode),
        };
        Self { retry: error.retry(), message: describe(error), ..failure }
    }
}

/// A Rust program looks a refusal's packed number up in the registry, which a C program cannot.
fn describe(error: &Error) -> String {
    match (error, error.code(), error.game_code()) {
        (Error::Refused { .. }, Some(code), _) => {
            format!("refused with {} ({}): {}; {}", code.name, code.number, code.what, code.remedy)
        }
        (Error::Refused { name, .. }, None, Some((module, code))) => {
            format!("module {} refused with its code {code}: {name}", module.0)
        }
        _ => error.to_string(),
    }
}

impl From<&Cause> for Failure {
    fn from(cause: &Cause) -> Self {
        let failure = match cause {
            Cause::Reported(report) => report.into(),
            Cause::ByUs => Self::new(ErrorKind::Closed, ""),
            Cause::BadFrame(_) => Self::new(ErrorKind::Protocol, ""),
            Cause::ByServer | Cause::Silent(_) | Cause::Broken(_) => Self::new(ErrorKind::Lost, ""),
        };
        Self { retry: cause.retry(), message: cause.to_string(), ban: cause.ban().map(Box::new), ..failure }
    }
}

impl From<&Report> for Failure {
    fn from(report: &Report) -> Self {
        let failure =
            Self { reason: report.text.clone(), ..Self::new(ErrorKind::Refused, report.to_string()) };
        match (report.code(), i32::try_from(report.number)) {
            (Some(code), _) => Self { retry: code.retry, ..failure }.with_code(code.number, code.name),
            (None, Ok(code)) if report.from == FROM_PROVIDER => {
                Self { kind: ErrorKind::Game, ..failure }.with_code(code, &report.text)
            }
            (None, _) => failure,
        }
    }
}

impl From<MatchError> for Failure {
    fn from(error: MatchError) -> Self {
        let (code, name) = match &error {
            MatchError::Client(error) => return error.into(),
            MatchError::Refused(refusal) => (refusal.describe().code, refusal.describe().name),
            MatchError::InputTooLarge(_) => (0, "INPUT_TOO_LARGE"),
            MatchError::WindowFull => (0, "WINDOW_FULL"),
            MatchError::Spectator => (0, "SPECTATOR"),
            MatchError::Ended { applied: true } => (0, "ENDED_APPLIED"),
            MatchError::Ended { applied: false } => (0, "ENDED_NOT_APPLIED"),
            MatchError::Left => (0, "LEFT"),
            MatchError::Replaced => (0, "REPLACED"),
            MatchError::InputsLost => (0, "INPUTS_LOST"),
            MatchError::Unreachable { .. } => (0, "UNREACHABLE"),
            MatchError::NoZone(_) => (0, "NO_ZONE"),
            _ => (0, ""),
        };
        let failure = Self::new(ErrorKind::Match, error.to_string()).with_code(code, name);
        if let MatchError::NoZone(reason) = error { Self { reason, ..failure } } else { failure }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_has_its_own_number_and_remedy() {
        let message = |code, name| Failure::from(&Error::Refused { code, name }).message;
        let framework = message(client::code::NO_PROVIDER.result(), "NO_PROVIDER");
        assert!(
            framework.contains("NO_PROVIDER (2)") && framework.contains("start a provider"),
            "{framework}"
        );
        assert_eq!(message(7 << 32 | 3, "NO_GOLD"), "module 7 refused with its code 3: NO_GOLD");
    }
}
