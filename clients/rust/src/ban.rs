//! The ban of an account, read from the report that closes its connection.

use std::time::{Duration, SystemTime};

use wire::link::message;

use crate::{Cause, Error};

/// Why an account is banned, and for how long.
///
/// ```
/// fn reason(error: &linkstead_client::Error) -> Option<String> {
///     error.ban().map(|ban| ban.reason)
/// }
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ban {
    /// The operator's text for the player.
    pub reason: String,
    /// The end of the ban; `None` if it is permanent.
    pub until: Option<SystemTime>,
}

impl Ban {
    /// Returns the ban in the body of a report with this code.
    pub(crate) fn in_report(code: i64, body: &[u8]) -> Option<Self> {
        if code != i64::from(wire::code::KICKED.number) {
            return None;
        }

        let message::Ban { reason, until_s, .. } = message::Ban::in_report(body)?;
        let until = match until_s {
            Some(until_s) => Some(SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(until_s))?),
            None => None,
        };
        Some(Self { reason, until })
    }
}

impl Cause {
    /// Returns the ban that closed the connection.
    pub fn ban(&self) -> Option<Ban> {
        match self {
            Cause::Reported(report) => report.ban.clone(),
            _ => None,
        }
    }
}

impl Error {
    /// Returns the ban that refused the login or closed the connection.
    pub fn ban(&self) -> Option<Ban> {
        match self {
            Error::Closed(cause) | Error::Lost(cause) => cause.ban(),
            _ => None,
        }
    }
}
