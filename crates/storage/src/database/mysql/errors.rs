//! Classification of MySQL server and driver errors.

use mysql_async::{DriverError, Error, IoError, ServerError};

use super::super::driver::Fault;
use super::super::tls;
use crate::BackendError;
use crate::error::FailureKind;

/// Server error code for an out-of-range column value.
pub(super) const OUT_OF_RANGE: u16 = 1264;
/// Server error code for a missing table.
pub(super) const NO_TABLE: u16 = 1146;

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        match error {
            Error::Server(reported) => of_server(&reported),
            Error::Driver(DriverError::NoClientSslFlagFromServer) => {
                Fault::new(FailureKind::Setting, tls::NOT_OFFERED, true)
            }
            Error::Driver(
                DriverError::UnknownAuthPlugin { .. }
                | DriverError::CleartextPluginDisabled
                | DriverError::MysqlOldPasswordDisabled,
            )
            | Error::Io(IoError::Tls(_)) => Fault::new(FailureKind::Setting, error, true),
            error => match tls_cause(&error) {
                Some(cause) => Fault::new(FailureKind::Setting, tls::failure(cause), true),
                None => Fault::new(FailureKind::Away, error, true),
            },
        }
    }
}

fn tls_cause(error: &Error) -> Option<&rustls::Error> {
    match error {
        Error::Io(IoError::Io(error)) => tls::cause(error),
        _ => None,
    }
}

/// Returns whether the server has no TLS or the handshake failed.
pub(super) fn is_tls_failure(error: &Error) -> bool {
    matches!(error, Error::Driver(DriverError::NoClientSslFlagFromServer) | Error::Io(IoError::Tls(_)))
        || tls_cause(error).is_some()
}

/// Returns whether the server rejected the login, as it does without TLS if it demands TLS.
pub(super) fn is_rejected_login(error: &Error) -> bool {
    matches!(error, Error::Server(reported) if matches!(reported.code, 1045 | 3159))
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
        1036 | 1290 | 1792 | 1836 | 1874 => (FailureKind::ReadOnly, true),
        1044 | 1045 | 1049 | 1142 | 1143 | 1227 | 1698 => (FailureKind::Denied, true),
        // The client's host is not allowed; the password has expired; the account is locked.
        1130 | 1820 | 1862 | 3118 | 4151 => (FailureKind::Denied, true),
        // No database in the URL; a packet is too large; no common login method; the server demands TLS.
        1046 | 1153 | 1251 | 3159 => (FailureKind::Setting, true),
        // Corrupt server files.
        1034 | 1035 | 1194 | 1712 => {
            let what = format!("the server reported: {text}");
            return Fault { error: BackendError::Damaged { what }, broken: true };
        }
        _ => (FailureKind::Other, true),
    };
    Fault::new(trouble, text, broken)
}
