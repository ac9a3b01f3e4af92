//! The start that every launcher uses.

use std::sync::Arc;

use net::machine::Listener;
use node::service::LaunchError;
use node::task::Boxed;
use store::StoreError;
use tokio_util::sync::CancellationToken;

use super::{ClaimStore, Parts, STORE, ServeError, run_with};
use crate::config::ServiceManagerConfig;

/// Serves while it is polled, until the cancellation or the end of the shutdown.
pub type Running = Boxed<'static, Result<(), LaunchError>>;

/// Starts a service manager, and waits until its store is open. A Raft member does not wait for its group.
///
/// `host_store` is for nodes that start and end with this process, and needs the store `memory`.
#[inline(never)]
pub fn launch(
    config: ServiceManagerConfig,
    listener: Listener,
    parts: Parts,
    host_store: Option<Arc<dyn ClaimStore>>,
    cancel: CancellationToken,
) -> Boxed<'static, Result<Running, LaunchError>> {
    let readiness = parts.readiness.clone();
    let mut running: Running =
        Box::pin(async move { Ok(run_with(&config, listener, parts, host_store, cancel).await?) });

    Box::pin(async move {
        tokio::select! {
            biased;
            () = readiness.until_met(STORE) => {}
            ended = &mut running => {
                ended?;
                running = Box::pin(async { Ok(()) });
            }
        }
        Ok(running)
    })
}

impl From<ServeError> for LaunchError {
    fn from(error: ServeError) -> Self {
        use StoreError::{InUse, Newer, OtherKind, OtherNode};
        let needs_a_fix = match &error {
            ServeError::Config(_) | ServeError::NodeId(_) | ServeError::Budgets(_) => true,
            ServeError::Group(error) => !error.is_transient(),
            ServeError::Store(error) => {
                matches!(error, InUse { .. } | OtherKind { .. } | OtherNode { .. } | Newer { .. })
            }
            ServeError::Transport(_) | ServeError::Ops(_) | ServeError::Member(_) => false,
        };

        if needs_a_fix {
            Self::Setting(error.to_string())
        } else {
            Self::Transient(format!("the service manager failed: {error}"))
        }
    }
}
