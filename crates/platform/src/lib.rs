//! The calls that differ between Unix and Windows, each with one signature for both. The differences of sockets
//! are in `net`. This crate has no policy: its callers decide when to sync, stop or refuse.
//!
//! | module | purpose |
//! |---|---|
//! | [`files`] | durable writes, renames and permissions |
//! | [`own`] | this process's output, limits and supervisor |
//! | [`process`] | child processes |
//! | [`signals`] | requests to stop and to reload |

pub mod files;
pub mod own;
pub mod process;
pub mod signals;

use std::io;

/// Succeeds on Unix.
///
/// # Errors
///
/// Fails elsewhere, with a message that names `feature`.
pub fn require_unix(feature: &str) -> io::Result<()> {
    if cfg!(unix) { Ok(()) } else { Err(needs_unix(feature)) }
}

/// Returns the error of a feature that Windows lacks.
pub fn needs_unix(feature: &str) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, format!("{feature} needs Linux or macOS; on Windows, use WSL"))
}
