//! The start and the stop that every launcher uses.

use std::sync::Arc;

use node::Directory;
use node::service::{Context, LaunchError};
use node::task;

use crate::{Config, Env, Operator, StartError, start};

/// Waits until the service manager has admitted the node, and starts a global cache.
///
/// # Errors
///
/// Fails if a setting is invalid, a port is in use or the service manager refuses the node.
pub async fn launch(
    config: &Config,
    context: Context,
    service_manager: Directory,
) -> Result<Operator, LaunchError> {
    let Context { cluster, node, security, readiness, shutdown } = context;
    let epoch = service_manager.epoch().await?;

    let server = Arc::new(start(config, Env { cluster, node: node.clone(), epoch, security }).await?);
    server.announce(&service_manager);
    server.show_readiness_in(&readiness);
    Ok(Operator { node, server, directory: service_manager, shutdown })
}

impl Operator {
    /// Waits for the shutdown, hands over a Raft group's leadership, and leaves the cluster.
    ///
    /// # Errors
    ///
    /// Fails if the server had ended before the shutdown.
    pub async fn run(self) -> Result<(), LaunchError> {
        // A Raft member that cannot continue exits, so that its supervisor restarts it.
        let watching = task::spawn({
            let cache = self.clone();
            async move {
                cache.server.over().await;
                cache.shutdown.stop();
            }
        });
        let resign = || async {
            if let Some(group) = self.server.group() {
                group.resign().await;
            }
        };
        if let Err(error) = self.shutdown.run(resign, || async { Ok(()) }).await {
            tracing::warn!(%error, "failed to stop gracefully; stopping anyway");
        }

        let has_failed = watching.is_finished();
        watching.abort();
        self.server.stop().await;
        self.directory.leave().await;
        if has_failed {
            return Err(LaunchError::Transient(
                "the global cache stopped after a fatal error; see its log".into(),
            ));
        }
        Ok(())
    }
}

impl From<StartError> for LaunchError {
    fn from(error: StartError) -> Self {
        match &error {
            StartError::Config(_) => Self::Setting(error.to_string()),
            StartError::Listen(_) => Self::InUse(error.to_string()),
            StartError::Group(cause) if !cause.is_transient() => Self::Setting(error.to_string()),
            StartError::Group(_) | StartError::Thread(_) => {
                Self::Transient(format!("failed to start: {error}"))
            }
        }
    }
}
