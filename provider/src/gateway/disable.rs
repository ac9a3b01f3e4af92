//! Disables this provider for new players, or enables it, with an acknowledgement from every linkd.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::NodeId;
use wire::link::{self, message};

use super::connection::Conn;
use super::moves::Scope;
use super::state::Gateways;
use crate::shared::error::{Error, Result};

/// The linkds' acknowledgements of a change of the disabled state.
#[derive(Debug, Clone, Default)]
pub struct Acknowledged {
    /// Number of linkd workers that acknowledged.
    pub workers: usize,
    /// Linkd workers that did not acknowledge in time.
    pub failed: Vec<(NodeId, Error)>,
}

pub(crate) async fn set(gateways: &Arc<Gateways>, disabled: bool, timeout: Duration) -> Acknowledged {
    // Stored before the list is read: a connection that is added later reads the flag itself.
    gateways.closed.store(disabled, Ordering::SeqCst);
    if !disabled && !gateways.stopping.load(Ordering::SeqCst) {
        gateways.moves.scope.send_replace(Scope::None);
    }
    gateways.connections_changed();

    let mut acks = Acknowledged::default();
    let mut asked = Vec::new();
    for conn in gateways.conns.announced() {
        let node = conn.link.peer.node.clone();
        asked.push((node, gateways.common.spawn(async move { sync_state(&conn, timeout).await })));
    }
    for (node, answer) in asked {
        let stopped = || {
            Error::framework(&wire::code::SHUTTING_DOWN, "the provider stopped before the linkd responded")
        };
        match answer.await.unwrap_or_else(|_| Err(stopped())) {
            Ok(()) => acks.workers += 1,
            Err(error) => acks.failed.push((node, error)),
        }
    }
    tracing::info!(
        disabled,
        workers = acks.workers,
        failed = acks.failed.len(),
        "sent the disabled state to the linkds"
    );
    acks
}

/// Sends the current state to one linkd until it has acknowledged it. One call at a time, so that an older
/// state never arrives last. While sessions move, this also updates their progress.
pub(crate) async fn sync_state(conn: &Arc<Conn>, timeout: Duration) -> Result<()> {
    let telling = async {
        let mut acked = conn.acked_disabled.lock().await;
        let mut sent = None;
        loop {
            if let Some(request) = conn.move_request() {
                if sent.as_ref() == Some(&request) {
                    return Ok(());
                }
                *acked = None;
                let progress = conn.link.call(link::MOVE, &request, timeout).await?;
                (*conn.moves.progress.lock(), sent) = (Some(progress), Some(request));
                continue;
            }
            *conn.moves.progress.lock() = None;
            let disabled = conn.gateways.is_disabled();
            if *acked == Some(disabled) {
                return Ok(());
            }
            // Unknown until the reply arrives.
            *acked = None;
            conn.link.call::<()>(link::DISABLE, &message::Disable { disabled }, timeout).await?;
            *acked = Some(disabled);
        }
    };
    let late = |_| {
        Err(Error::framework(&wire::code::TIMEOUT, format!("timed out waiting for {}", conn.link.peer.node)))
    };
    tokio::time::timeout(timeout, telling).await.unwrap_or_else(late)
}
