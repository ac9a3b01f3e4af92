//! The error of starting an instance or opening its store.

use node::config::BadSetting;

/// The reason that an instance failed to start.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    #[error(transparent)]
    Setting(#[from] BadSetting),
    #[error(transparent)]
    Store(#[from] control_store::Error),
    #[error("failed to start the control instance: {0}")]
    System(String),
}

impl StartError {
    /// Returns whether a restart with the same settings would fail again.
    pub fn is_misconfiguration(&self) -> bool {
        matches!(self, Self::Setting(_) | Self::Store(control_store::Error::Setting(_)))
    }
}
