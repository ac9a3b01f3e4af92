//! The start and the stop that every launcher uses.

use std::sync::Arc;

use net::ServerTls;
use net::shortcuts::Shortcuts;
use node::Directory;
use node::service::{Context, LaunchError};

use crate::{Config, Env, Operator, StartError, start_closed};

/// The parts of [`Env`] in which the launchers differ.
#[derive(Default)]
pub struct Options {
    pub tls: Option<ServerTls>,
    pub is_development: bool,
    pub shortcuts: Shortcuts,
}

/// Starts a gateway. Clients wait until the caller [opens its ports](crate::Linkd::open_ports).
///
/// # Errors
///
/// Fails if a setting is invalid, a port is in use or the service manager refuses the node.
pub async fn launch(
    config: &Config,
    context: Context,
    service_manager: Directory,
    options: Options,
) -> Result<Operator, LaunchError> {
    let env = Env {
        security: context.security,
        tls: options.tls,
        is_development: options.is_development,
        shortcuts: options.shortcuts,
        ..Env::insecure(&context.cluster, context.node, service_manager.clone())
    };

    let linkd = Arc::new(start_closed(config, env).await?);
    linkd.show_drain_in(context.readiness);
    Ok(Operator { linkd, directory: service_manager, shutdown: context.shutdown })
}

impl Operator {
    /// Waits for the shutdown, drains the clients and leaves the cluster.
    pub async fn run(self) {
        if let Err(error) = self.linkd.run_until_stopped(&self.shutdown).await {
            tracing::warn!(%error, "failed to stop gracefully; stopping anyway");
        }
        self.directory.leave().await;
    }
}

impl From<StartError> for LaunchError {
    fn from(error: StartError) -> Self {
        match error {
            StartError::Setting(_) => Self::Setting(error.to_string()),
            StartError::Listen { .. } => Self::InUse(error.to_string()),
            StartError::Join(error) => error.into(),
            StartError::Thread(_) => Self::Transient(format!("failed to start: {error}")),
        }
    }
}
