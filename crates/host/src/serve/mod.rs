//! The `serve` subcommand, which starts in `command`, and the parts that it runs beside its provider. Each is the code
//! that also runs as a process of its own.
//!
//! | type | purpose |
//! |---|---|
//! | [`Config`] | `[linkd]` and `[control]`, and their checks |
//! | [`Storage`] | waits until this process is the storage's only user |
//! | [`Services`] | the service manager, the gateway and the console |
//! | [`Operator`] | one ops port for the provider and the gateway |

pub(crate) mod command;
mod config;
mod operator;
mod services;
mod sole_storage;
mod used_tickets;

use std::fmt::Display;

pub(crate) use command::{check_serve, prepare_serve, print_serve, run_serve};
pub use config::Config;
pub use operator::Operator;
pub use services::{Env, Services};
pub use sole_storage::Storage;

/// The default ops port. It is the service manager's, which the operators' commands use by default.
pub const OPS_PORT: u16 = service_manager::config::OPS_PORT;

/// Why the process cannot start or continue.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct Error {
    text: String,
    /// Whether a setting must change before a restart can succeed.
    needs_a_fix: bool,
}

impl Error {
    pub fn new(error: impl Display, needs_a_fix: bool) -> Self {
        Self { text: error.to_string(), needs_a_fix }
    }

    /// Returns 2 if a restart cannot help, and otherwise 1.
    pub fn exit_code(&self) -> i32 {
        if self.needs_a_fix { 2 } else { 1 }
    }
}
