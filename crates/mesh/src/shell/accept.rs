//! Inbound connections: limited while unauthenticated, and validated by their hello.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use net::admission::{HandshakeLimit, HandshakeSlot};
use net::hello::{self, HELLO_TIMEOUT, HelloError};
use net::tls::HANDSHAKE_TIMEOUT;
use net::{Peer, Secured};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;

use super::state::Shell;
use super::{Inbound, caller, dial};
use crate::meters::Metrics;

/// Delay after a failed accept.
const REST: Duration = Duration::from_millis(50);

/// Starts serving an accepted connection, or pauses after a failed accept.
pub(super) async fn take<S, F: Future<Output = ()> + 'static>(
    connections: &mut JoinSet<()>,
    handshakes: &HandshakeLimit,
    accepted: io::Result<(S, SocketAddr)>,
    serve: impl FnOnce(S, SocketAddr, HandshakeSlot) -> F,
) {
    match accepted {
        Ok((stream, addr)) => match handshakes.enter(addr.ip()) {
            Ok(slot) => drop(connections.spawn_local(serve(stream, addr, slot))),
            Err(full) => Metrics::refused(full.label()),
        },
        Err(error) => {
            Metrics::refused("accept");
            node::listen::accept_failed("mesh", &error);
            tokio::time::sleep(REST).await;
        }
    }
}

/// Serves one connection until it ends.
pub(super) async fn serve<S, I>(
    stream: S,
    addr: SocketAddr,
    slot: HandshakeSlot,
    shell: Rc<Shell>,
    inbound: I,
) where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    I: Inbound,
{
    let log = slot.log();
    let handshaken =
        tokio::time::timeout(HANDSHAKE_TIMEOUT + HELLO_TIMEOUT, handshake(stream, addr, slot, &shell));
    match handshaken.await.unwrap_or(Err(HelloError::Timeout)) {
        Ok((stream, peer)) => caller::serve(stream, peer, shell, inbound).await,
        Err(error) => {
            Metrics::refused(error.label());
            if error.is_disconnect() {
                tracing::debug!(%addr, %error, "connection closed before its hello");
            } else if let Some(not_logged) = log.turn() {
                tracing::warn!(%addr, %error, not_logged, "rejected a mesh connection");
            }
        }
    }
}

/// Performs TLS and hello, then frees the handshake slot.
async fn handshake<S>(
    stream: S,
    addr: SocketAddr,
    _slot: HandshakeSlot,
    shell: &Shell,
) -> Result<(Secured<S>, Peer), HelloError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let env = &shell.hub.env;
    let secured = env.security.accept(stream, addr, HANDSHAKE_TIMEOUT).await;
    let (mut stream, proof) = secured.map_err(HelloError::Tls)?;
    // Only nodes with the same role may join the mesh.
    let peer =
        hello::accept(&mut stream, &proof, &dial::ours(shell), std::slice::from_ref(&env.role)).await?;
    if let Some(service_manager) = &env.directory {
        service_manager.met(peer.epoch);
    }
    Ok((stream, peer))
}
