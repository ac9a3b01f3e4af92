//! Classification of PostgreSQL server and driver errors.

use std::error::Error;

use tokio_postgres::error::{DbError, SqlState};

use super::super::driver::Fault;
use crate::backend::BackendError;
use crate::backend::error::FailureKind;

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
        Fault::new(FailureKind::Away, text, true)
    }
}

fn of_server(reported: &DbError) -> Fault {
    let code = reported.code();
    let (class, text) = (&code.code()[..2], format!("{} ({})", reported.message(), code.code()));
    let (trouble, broken) = match (class, code) {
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
