//! Classification of MySQL server and driver errors.

use mysql_async::{Error, ServerError};

use super::super::driver::Fault;
use crate::backend::BackendError;
use crate::backend::error::FailureKind;

/// Server error code for an out-of-range column value.
pub(super) const OUT_OF_RANGE: u16 = 1264;
/// Server error code for a missing table.
pub(super) const NO_TABLE: u16 = 1146;

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        match error {
            Error::Server(reported) => of_server(&reported),
            error => Fault::new(FailureKind::Away, error, true),
        }
    }
}

fn of_server(reported: &ServerError) -> Fault {
    let text = format!("{} ({})", reported.message, reported.code);
    let (trouble, broken) = match reported.code {
        // Too many connections; the server stops; the connection or the statement was killed.
        1040 | 1053 | 1317 | 1927 | 3169 => (FailureKind::Away, true),
        // Lock wait timeout, deadlock or statement timeout.
        1205 | 1213 | 1969 | 3024 => (FailureKind::Slow, false),
        1021 | 1114 => (FailureKind::Full, false),
        _ if text.contains("errno: 28") || text.contains("error 28") => (FailureKind::Full, false),
        1290 | 1792 | 1836 => (FailureKind::ReadOnly, true),
        1044 | 1045 | 1049 | 1142 | 1227 | 1698 => (FailureKind::Denied, true),
        // Corrupt server files.
        1034 | 1035 | 1194 | 1712 => {
            let what = format!("the server reported: {text}");
            return Fault { error: BackendError::Damaged { what }, broken: true };
        }
        _ => (FailureKind::Other, true),
    };
    Fault::new(trouble, text, broken)
}
