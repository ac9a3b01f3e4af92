//! Errors that prevent a provider from starting.

use node::config::{BadSetting, Problem};
use node::discovery::JoinError;
use node::lifecycle::BadBudgets;
use node::telemetry::TelemetryError;

/// Why a provider failed to start. The operator or programmer must fix it; only [`StartError::Transient`] and
/// [`StartError::Threads`] may succeed on an unchanged retry.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StartError {
    /// The configuration could not be loaded.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Config(Vec<Problem>),
    /// A setting is invalid.
    #[error(transparent)]
    Setting(#[from] BadSetting),
    /// The shutdown time limits are inconsistent.
    #[error(transparent)]
    Budgets(#[from] BadBudgets),
    /// No module was added.
    #[error("the provider has no modules; add one with `.module(…)`")]
    NoModules,
    /// Two modules have the same id or name.
    #[error(
        "module {name} ({id}) conflicts with module {other} ({other_id}): ids and names must be \
             unique; change one of them"
    )]
    DuplicateModule {
        /// The module's name.
        name: &'static str,
        /// Its id.
        id: i32,
        /// The name of the module added before.
        other: &'static str,
        /// That module's id.
        other_id: i32,
    },
    /// A module failed to build.
    #[error("failed to {}: {why}", failed_step(name))]
    Module {
        /// The module's name, or "with" and another part of the game, such as "with sessions".
        name: &'static str,
        /// The cause.
        why: String,
    },
    /// A step that depends on the storage or on another system failed, such as an `#[on_start]` hook.
    #[error("failed to {}: {why}", failed_step(name))]
    Transient {
        /// As in [`Module`](Self::Module).
        name: &'static str,
        /// The cause.
        why: String,
    },
    /// A table is incompatible with the schema that other versions of the game registered in the storage. The
    /// text names the table, the location and the fix for the programmer.
    #[error("{0}")]
    Schema(String),
    /// Startup was cancelled.
    #[error("the provider was stopped during startup")]
    Stopped,
    /// Joining the cluster through the service manager failed.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// The node id is invalid.
    #[error("node.id: {0}")]
    NodeId(#[from] base::id::IdError),
    /// Logging or metrics could not be set up.
    #[error(transparent)]
    Telemetry(#[from] TelemetryError),
    /// The operating system refused a thread or port.
    #[error("failed to spawn a thread or bind a port: {0}")]
    Threads(String),
    /// The mesh failed to start.
    #[cfg(feature = "cluster")]
    #[error("provider.{0}")]
    Mesh(#[from] mesh::StartError),
}

fn failed_step(name: &str) -> String {
    name.strip_prefix("with ").map_or_else(|| format!("build module {name}"), |part| format!("set up {part}"))
}

impl From<std::io::Error> for StartError {
    fn from(error: std::io::Error) -> Self {
        Self::Threads(error.to_string())
    }
}

/// Returns whether the configuration or the game's code must change before a restart can succeed.
pub fn needs_a_fix(error: &StartError) -> bool {
    match error {
        StartError::Join(error) => error.is_misconfiguration(),
        StartError::Telemetry(error) => matches!(error, node::telemetry::TelemetryError::Level { .. }),
        StartError::Transient { .. } => false,
        #[cfg(feature = "cluster")]
        StartError::Mesh(mesh::StartError::NoEpoch | mesh::StartError::Thread(_)) => false,
        StartError::Stopped | StartError::Threads(_) => false,
        _ => true,
    }
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_of_the_game_is_not_called_a_module() {
        let text = |name| StartError::Module { name, why: "no key".to_owned() }.to_string();
        assert_eq!(text("Bank"), "failed to build module Bank: no key");
        assert_eq!(text("with an authenticator"), "failed to set up an authenticator: no key");
    }
}
