//! Errors that prevent a provider from starting.

use node::config::{BadSetting, Problem};
use node::directory::JoinError;
use node::lifecycle::BadBudgets;
use node::telemetry::TelemetryError;

/// Why a provider did not start. The operator's or the programmer's to mend; starting again without a change helps only
/// with [`StartError::Threads`].
#[derive(Debug, Clone, thiserror::Error)]
pub enum StartError {
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Config(Vec<Problem>),
    #[error(transparent)]
    Setting(#[from] BadSetting),
    #[error(transparent)]
    Budgets(#[from] BadBudgets),
    #[error("the provider has no modules; add one with `.module(…)`")]
    NoModules,
    #[error(
        "module {name} ({id}) and module {other} ({other_id}) can't both be here: ids and names are unique; give one of \
         them another"
    )]
    DuplicateModule { name: &'static str, id: i32, other: &'static str, other_id: i32 },
    #[error("module {name} can't be built: {why}")]
    Module { name: &'static str, why: String },
    /// The programmer's: a table does not fit beside what other versions of the game have registered at the storage. Which,
    /// where, and the way out.
    #[error("{0}")]
    Schema(String),
    #[error("the provider was stopped before it had started")]
    Stopped,
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error("node.id: {0}")]
    NodeId(#[from] base::id::IdError),
    #[error(transparent)]
    Telemetry(#[from] TelemetryError),
    #[error("the system gives no threads or ports: {0}")]
    Threads(String),
    #[cfg(feature = "cluster")]
    #[error("provider.{0}")]
    Mesh(#[from] mesh::StartError),
}

impl From<std::io::Error> for StartError {
    fn from(error: std::io::Error) -> Self {
        Self::Threads(error.to_string())
    }
}
