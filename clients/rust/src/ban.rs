//! The ban of an account, read from the report that closes its connection.

use std::time::SystemTime;

use wire::link::message;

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
            _ => Some(wire::timestamp::parse(head.strip_prefix("banned until ")?)?),
        };
        Some(Self { reason: reason.to_owned(), until })
    }
}

/// Returns the text of a KICKED report whose `body` has the fields of a ban.
///
/// Games build and match [`Report`] and [`Cause`] whole, so neither can gain a member. The fields therefore replace the
/// report's text, in the form that [`Ban::of`] reads, and a ban does not depend on the server's wording.
pub(crate) fn text_from_fields(code: i64, body: &[u8]) -> Option<String> {
    if code != i64::from(wire::code::KICKED.number) {
        return None;
    }

    let message::Ban { reason, until_s, .. } = message::Ban::in_report(body)?;
    let Some(until_s) = until_s else { return Some(format!("banned: {reason}")) };
    Some(format!("banned until {}: {reason}", wire::timestamp::format_seconds(until_s)))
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
