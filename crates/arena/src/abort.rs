//! The causes for which a match ends without a summary.

use std::fmt::{self, Display};

/// Why a match ended without a summary. Its committed events are still delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum AbortCause {
    /// The game's code panicked, or called [`Context::abort`](crate::Context::abort).
    Panic,
    /// The game's output exceeded a limit.
    Limit,
    /// Its child process crashed or hung repeatedly.
    Crash,
    /// It ran for `Match::DURATION_MAX`.
    Timeout,
    /// No player was connected for `abandon_after`.
    Abandoned,
    /// Its host died in mode `results_only`.
    HostLost,
    /// No host took it over within `orphan_timeout`.
    NoHost,
    /// Stored data failed its checksum or is missing. The data is not removed.
    Damaged,
    /// No host reached the committed state hash within `orphan_timeout`. The data is not removed.
    HashMismatch,
    /// A cause that a later release has stored.
    Unknown,
    /// An operator has ended it.
    Operator,
}

const NAMES: [(AbortCause, &str); 10] = [
    (AbortCause::Panic, "panic"),
    (AbortCause::Limit, "limit"),
    (AbortCause::Crash, "crash"),
    (AbortCause::Timeout, "timeout"),
    (AbortCause::Abandoned, "abandoned"),
    (AbortCause::HostLost, "host_lost"),
    (AbortCause::NoHost, "no_host"),
    (AbortCause::Damaged, "damaged"),
    (AbortCause::HashMismatch, "hash_mismatch"),
    (AbortCause::Operator, "operator"),
];

impl AbortCause {
    /// Returns the name in results and metrics, such as `hash_mismatch`.
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(cause, _)| *cause == self).map_or("unknown", |(_, name)| name)
    }

    pub(crate) fn from_name(name: &str) -> Self {
        NAMES.iter().find(|(_, known)| *known == name).map_or(Self::Unknown, |(cause, _)| *cause)
    }

    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        NAMES.iter().map(|(_, name)| *name)
    }

    /// Returns whether the match's data is evidence that an operator needs.
    pub(crate) fn retains_data(self) -> bool {
        matches!(self, Self::Damaged | Self::HashMismatch)
    }

    pub(crate) fn because(self, details: impl Into<String>) -> Abort {
        Abort { cause: self, details: details.into() }
    }
}

impl Display for AbortCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A failure that a match cannot continue from.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{cause}: {details}")]
pub(crate) struct Abort {
    pub cause: AbortCause,
    pub details: String,
}
