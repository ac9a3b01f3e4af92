//! Classifies the errors of the driver and the server.

use mongodb::error::{Error, ErrorKind, TRANSIENT_TRANSACTION_ERROR, UNKNOWN_TRANSACTION_COMMIT_RESULT};

use super::super::driver::Fault;
use crate::{BackendError, FailureKind};

const WRITE_CONFLICT: i32 = 112;
/// Two upserts have raced.
const DUPLICATE_KEY: i32 = 11_000;

/// A failed command, and the way in which its transaction may continue.
pub(super) struct Failure {
    pub fault: Fault,
    pub next: Next,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    GiveUp,
    /// The transaction is aborted, and can start again.
    Restart,
    /// The same, but another transaction may still have the document.
    RestartAfterConflict,
    /// The outcome of the commit is unknown.
    CommitAgain,
}

impl Failure {
    /// For an error inside a successful reply.
    pub fn of_code(code: i32, text: &str) -> Self {
        let next = if matches!(code, WRITE_CONFLICT | DUPLICATE_KEY) {
            Next::RestartAfterConflict
        } else {
            Next::GiveUp
        };
        Self { fault: of_code(code, text), next }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let next = match &*error.kind {
            ErrorKind::Command(command) if command.code == WRITE_CONFLICT => Next::RestartAfterConflict,
            _ if error.contains_label(UNKNOWN_TRANSACTION_COMMIT_RESULT) => Next::CommitAgain,
            _ if error.contains_label(TRANSIENT_TRANSACTION_ERROR) => Next::Restart,
            _ => Next::GiveUp,
        };
        Self { fault: error.into(), next }
    }
}

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Self {
        Self { fault, next: Next::GiveUp }
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        failure.fault
    }
}

impl From<mongodb::bson::error::Error> for Fault {
    fn from(error: mongodb::bson::error::Error) -> Self {
        BackendError::Damaged { what: format!("unexpected document: {error}") }.into()
    }
}

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        let text = error.kind.to_string();
        let (kind, remedy) = match &*error.kind {
            ErrorKind::Command(command) => return of_code(command.code, &command.message),
            // The driver reports a failed handshake only as text.
            _ if let Some(at) = text.find("invalid peer certificate") => {
                let cause = text[at..].split(", labels").next().unwrap_or_default();
                let text = format!(
                    "the TLS handshake failed: {cause}; set ca_file or tlsCAFile to the server's CA, and use a host \
                     name that its certificate lists"
                );
                return Fault::new(FailureKind::Setting, text, true);
            }
            ErrorKind::Authentication { .. } => {
                (FailureKind::Denied, "; check the user, the password and authSource")
            }
            ErrorKind::IncompatibleServer { .. } => (FailureKind::Setting, "; use MongoDB 8.0 or later"),
            _ if text.contains("wire version") => (FailureKind::Setting, "; use MongoDB 8.0 or later"),
            ErrorKind::InvalidArgument { .. } | ErrorKind::InvalidTlsConfig { .. } => {
                (FailureKind::Setting, "")
            }
            ErrorKind::Io(_)
            | ErrorKind::ServerSelection { .. }
            | ErrorKind::ConnectionPoolCleared { .. }
            | ErrorKind::DnsResolve { .. } => (FailureKind::Away, ""),
            _ => (FailureKind::Other, ""),
        };
        Fault::new(kind, text.trim_end_matches('.').to_owned() + remedy, true)
    }
}

/// The codes are those of the server's `error_codes.yml`.
fn of_code(code: i32, text: &str) -> Fault {
    let (kind, remedy) = match code {
        // Unauthorized, AuthenticationFailed, and Atlas's code for both.
        13 | 18 | 8_000 => {
            (FailureKind::Denied, "; log in as a user with the role readWrite on the database")
        }
        // Locks, deadlines and replication.
        24 | 50 | 64 | WRITE_CONFLICT | 202 | 262 => (FailureKind::Slow, ""),
        // A shard is unreachable, shuts down or elects a primary.
        6 | 7 | 89 | 91 | 133 | 189 | 9_001 | 10_107 | 11_600 | 11_602 | 13_435 | 13_436 => {
            (FailureKind::Away, "")
        }
        // UserWritesBlocked.
        371 => (FailureKind::ReadOnly, ""),
        14_031 => (FailureKind::Full, ""),
        // TransactionTooLargeForCache.
        388 => (FailureKind::Other, "; raise the shards' wiredTigerCacheSizeGB"),
        _ => (FailureKind::Other, ""),
    };
    // A refusal quotes the command, which may contain records.
    let text = text.split(" to execute command ").next().unwrap_or(text);
    Fault::new(kind, format!("{text} (code {code}){remedy}"), kind == FailureKind::Away)
}
