//! What errors of the server and of its driver mean.

use mysql_async::{Error, ServerError};

use super::super::driver::Fault;
use crate::backend::BackendError;
use crate::backend::error::Trouble;

/// What the server says about a value that its column can't have.
pub(super) const OUT_OF_RANGE: u16 = 1264;
/// And about a table that is not there.
pub(super) const NO_TABLE: u16 = 1146;

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        match error {
            Error::Server(said) => of_server(&said),
            error => Fault::trouble(Trouble::Away, error, true),
        }
    }
}

fn of_server(said: &ServerError) -> Fault {
    let text = format!("{} ({})", said.message, said.code);
    let (trouble, broken) = match said.code {
        // Too many connections; the server stops; the connection or the statement was killed.
        1040 | 1053 | 1317 | 1927 | 3169 => (Trouble::Away, true),
        // Others hold what is wanted, or it took too long.
        1205 | 1213 | 1969 | 3024 => (Trouble::Slow, false),
        1021 | 1114 => (Trouble::Full, false),
        _ if text.contains("errno: 28") || text.contains("error 28") => (Trouble::Full, false),
        1290 | 1792 | 1836 => (Trouble::ReadOnly, true),
        1044 | 1045 | 1049 | 1142 | 1227 | 1698 => (Trouble::Denied, true),
        // Files of the server.
        1034 | 1035 | 1194 | 1712 => {
            let what = format!("the server says: {text}");
            return Fault { error: BackendError::Damaged { what }, broken: true };
        }
        _ => (Trouble::Other, true),
    };
    Fault::trouble(trouble, text, broken)
}
