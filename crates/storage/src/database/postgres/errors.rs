//! Classification of PostgreSQL server and driver errors.

use std::error::Error;

use tokio_postgres::error::{DbError, SqlState};

use super::super::driver::Fault;
use super::super::tls;
use crate::BackendError;
use crate::error::FailureKind;

/// The driver's message for any failure of the TLS negotiation.
const TLS_STEP: &str = "error performing TLS handshake";

/// Messages with which poolers and hosting proxies reject a login for good. They use generic error codes.
const POOLER_REJECTIONS: [&str; 7] = [
    "authentication failed",
    "no such database",
    "no such user",
    "Tenant or user not found",
    "SSL required",
    "connection is insecure",
    "unsupported startup parameter",
];

impl From<tokio_postgres::Error> for Fault {
    fn from(error: tokio_postgres::Error) -> Self {
        if let Some(reported) = error.as_db_error() {
            return of_server(reported);
        }
        // The driver's message names only the step; the cause is in the source chain.
        let mut text = error.to_string();
        let mut source = error.source();
        while let Some(cause) = source {
            text = format!("{text}: {cause}");
            source = cause.source();
        }
        if let Some(cause) = error.source().and_then(|source| tls::cause(source.downcast_ref()?)) {
            return Fault::new(FailureKind::Setting, tls::failure(cause), true);
        }
        // The driver exposes the kind of an error only as text.
        match error.to_string().as_str() {
            TLS_STEP if text.contains("does not support TLS") => {
                Fault::new(FailureKind::Setting, tls::NOT_OFFERED, true)
            }
            "authentication error" => Fault::new(FailureKind::Denied, text, true),
            "invalid configuration" if text.contains("password missing") => {
                let text = "the server demands a password; set password_file, or put it in the URL";
                Fault::new(FailureKind::Denied, text, true)
            }
            "invalid configuration" => Fault::new(FailureKind::Setting, text, true),
            _ => Fault::new(FailureKind::Away, text, true),
        }
    }
}

/// Returns whether the TLS negotiation failed.
pub(super) fn is_tls_failure(error: &tokio_postgres::Error) -> bool {
    error.to_string() == TLS_STEP
}

/// Returns whether a notice reports a cancelled wait for the synchronous standby. The source location is the
/// same in every language of the server's messages.
pub(super) fn is_unreplicated(notice: &DbError) -> bool {
    notice.routine() == Some("SyncRepWaitForLSN") || notice.message().contains("synchronous replication")
}

/// Classifies an error of the session setup, where the server may reject a setting of the URL.
pub(super) fn of_setup(error: tokio_postgres::Error) -> Fault {
    let invalid = |code: &SqlState| {
        code == &SqlState::CANT_CHANGE_RUNTIME_PARAM || matches!(&code.code()[..2], "22" | "42")
    };
    match error.as_db_error() {
        Some(reported) if invalid(reported.code()) => {
            let text = format!("{}; check the URL's parameter `options`", reported.message());
            Fault::new(FailureKind::Setting, text, true)
        }
        _ => error.into(),
    }
}

fn of_server(reported: &DbError) -> Fault {
    let code = reported.code();
    let (class, text) = (&code.code()[..2], format!("{} ({})", reported.message(), code.code()));
    let (trouble, broken) = match (class, code) {
        ("08" | "XX", _) if POOLER_REJECTIONS.iter().any(|words| text.contains(words)) => {
            (FailureKind::Denied, true)
        }
        (_, &SqlState::INVALID_SQL_STATEMENT_NAME | &SqlState::DUPLICATE_PSTATEMENT) => {
            let text = format!("{text}; a connection pooler must run in session mode");
            return Fault::new(FailureKind::Setting, text, true);
        }
        // The search path names no existing schema, or the login has an invalid `options`.
        (_, &SqlState::INVALID_SCHEMA_NAME | &SqlState::SYNTAX_ERROR) => (FailureKind::Setting, true),
        ("08", _) => (FailureKind::Away, true),
        // Too many connections, and a server that starts or stops.
        (_, &SqlState::TOO_MANY_CONNECTIONS) => (FailureKind::Away, true),
        (_, &SqlState::QUERY_CANCELED | &SqlState::LOCK_NOT_AVAILABLE) => (FailureKind::Slow, false),
        ("57", _) => (FailureKind::Away, true),
        (_, &SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT) => (FailureKind::Slow, true),
        // Serialization failure or deadlock; the transaction was rolled back.
        ("40", _) => (FailureKind::Slow, false),
        (_, &SqlState::DISK_FULL) => (FailureKind::Full, false),
        (_, &SqlState::READ_ONLY_SQL_TRANSACTION) => (FailureKind::ReadOnly, true),
        ("28" | "3D", _) | (_, &SqlState::INSUFFICIENT_PRIVILEGE) => (FailureKind::Denied, true),
        // Corrupt server files.
        ("XX", _) if code != &SqlState::INTERNAL_ERROR => {
            let what = format!("the server reported: {text}");
            return Fault { error: BackendError::Damaged { what }, broken: true };
        }
        _ => (FailureKind::Other, true),
    };
    Fault::new(trouble, text, broken)
}
