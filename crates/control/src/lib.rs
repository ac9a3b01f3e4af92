//! The control plane: game-master functions, tasks, audit and a console.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | the `[control]` section |
//! | [`cluster`] | agents, their owners, forwarding and tasks |
//! | [`audit`] | the hash chain of operators' actions |
//! | [`access`] | operators, roles, sessions, tokens and approvals |
//! | [`http`] | the API, its OpenAPI document and the probes |
//! | `console` | the files of the web console |
//! | [`Instance`] | starts and stops all of these |

pub mod access;
mod accounts;
mod api_error;
pub mod audit;
pub mod cluster;
pub mod config;
mod console;
pub mod http;
mod instance;
mod secret;
mod start_error;
mod url_path;

pub use cluster::fresh_id;
pub use config::Config;
pub use control_store::Store;
pub use instance::{Instance, Operator, STORE, launch};
pub use start_error::StartError;

/// Returns the wall-clock time. Instances compare expiry times with it, since they share no monotonic clock.
fn now_ms() -> u64 {
    node::clock::unix_micros() / 1_000
}
