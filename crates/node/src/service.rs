//! The inputs and the errors of a service's start. A process of its own, `serve` and `dev` start each
//! service through the module `launch` of its crate.

use base::NodeId;
use net::Security;

use crate::Shutdown;
use crate::discovery::JoinError;
use crate::ops::Readiness;

/// The identity and the lifecycle of a node.
#[derive(Clone)]
pub struct Context {
    pub cluster: String,
    pub node: NodeId,
    /// How this node and the others authenticate each other.
    pub security: Security,
    pub readiness: Readiness,
    pub shutdown: Shutdown,
}

/// Why a service failed to start or to continue.
#[derive(Debug, Clone, thiserror::Error)]
pub enum LaunchError {
    /// A setting must change before a restart can succeed.
    #[error("{0}")]
    Setting(String),
    /// A port or a store that the settings name is unusable. Another process may hold it.
    #[error("{0}")]
    InUse(String),
    /// A restart may succeed.
    #[error("{0}")]
    Transient(String),
}

impl From<JoinError> for LaunchError {
    fn from(error: JoinError) -> Self {
        let text = format!("failed to start: {error}");
        if error.is_misconfiguration() { Self::Setting(text) } else { Self::Transient(text) }
    }
}
