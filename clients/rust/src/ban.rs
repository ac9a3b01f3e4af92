//! The ban of an account, read from the report that closes its connection.

use std::time::SystemTime;

use crate::{Cause, Error, Report};

/// Why an account is banned, and for how long.
///
/// ```
/// # use linkstead_client::{Cause, Report};
/// let cause = Cause::Reported(Report { from: 1, number: 118, text: "banned: cheating".into() });
/// assert!(cause.ban().is_some_and(|ban| ban.reason == "cheating" && ban.until.is_none()));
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
    fn of(report: &Report) -> Option<Self> {
        report.code().filter(|code| **code == wire::code::KICKED)?;
        let (head, reason) = report.text.split_once(": ")?;
        let until = match head {
            "banned" => None,
            _ => Some(humantime::parse_rfc3339(head.strip_prefix("banned until ")?).ok()?),
        };
        Some(Self { reason: reason.to_owned(), until })
    }
}

impl Cause {
    /// Returns the ban that closed the connection.
    pub fn ban(&self) -> Option<Ban> {
        match self {
            Cause::Reported(report) => Ban::of(report),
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
