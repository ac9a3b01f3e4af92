//! What errors of the server and of its driver mean.

use std::error::Error;

use tokio_postgres::error::{DbError, SqlState};

use super::super::driver::Fault;
use crate::backend::BackendError;
use crate::backend::error::Trouble;

impl From<tokio_postgres::Error> for Fault {
    fn from(error: tokio_postgres::Error) -> Self {
        if let Some(said) = error.as_db_error() {
            return of_server(said);
        }
        // The driver's words name only the step; what went wrong stands behind it.
        let mut text = error.to_string();
        let mut source = error.source();
        while let Some(cause) = source {
            text = format!("{text}: {cause}");
            source = cause.source();
        }
        Fault::trouble(Trouble::Away, text, true)
    }
}

fn of_server(said: &DbError) -> Fault {
    let code = said.code();
    let (class, text) = (&code.code()[..2], format!("{} ({})", said.message(), code.code()));
    let (trouble, broken) = match (class, code) {
        ("08", _) => (Trouble::Away, true),
        // Too many connections, and a server that starts or stops.
        (_, &SqlState::TOO_MANY_CONNECTIONS) => (Trouble::Away, true),
        (_, &SqlState::QUERY_CANCELED | &SqlState::LOCK_NOT_AVAILABLE) => (Trouble::Slow, false),
        ("57", _) => (Trouble::Away, true),
        (_, &SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT) => (Trouble::Slow, true),
        // Others were in the way; nothing was done.
        ("40", _) => (Trouble::Slow, false),
        (_, &SqlState::DISK_FULL) => (Trouble::Full, false),
        (_, &SqlState::READ_ONLY_SQL_TRANSACTION) => (Trouble::ReadOnly, true),
        ("28" | "3D", _) | (_, &SqlState::INSUFFICIENT_PRIVILEGE) => (Trouble::Denied, true),
        // The server's own files.
        ("XX", _) if code != &SqlState::INTERNAL_ERROR => {
            let what = format!("the server says: {text}");
            return Fault { error: BackendError::Damaged { what }, broken: true };
        }
        _ => (Trouble::Other, true),
    };
    Fault::trouble(trouble, text, broken)
}
