//! Connections that others dial: bounded while nobody knows who they are, judged by their hello.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use net::hello::{self, HELLO_TIMEOUT, HelloError};
use net::io::is_transient;
use net::strangers::{Place, Strangers};
use net::tls::HANDSHAKE_TIMEOUT;
use net::{Peer, Secured};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;

use super::state::Shell;
use super::{Inbound, caller, dial};
use crate::meters::Meters;

/// How long accepting rests when the system has no room for another connection.
const REST: Duration = Duration::from_millis(50);

/// Takes in one connection, or rests when there is none to be had.
pub(super) async fn take<S, F: Future<Output = ()> + 'static>(
    connections: &mut JoinSet<()>,
    strangers: &Strangers,
    accepted: io::Result<(S, SocketAddr)>,
    serve: impl FnOnce(S, SocketAddr, Place) -> F,
) {
    match accepted {
        Ok((stream, addr)) => match strangers.enter(addr.ip()) {
            Ok(place) => drop(connections.spawn_local(serve(stream, addr, place))),
            Err(full) => Meters::refused(full.label()),
        },
        Err(error) => {
            Meters::refused("accept");
            if !is_transient(&error) {
                tracing::error!(%error, "accepting fails");
            }
            tokio::time::sleep(REST).await;
        }
    }
}

/// One connection, to its end.
pub(super) async fn serve<S, I>(stream: S, addr: SocketAddr, place: Place, shell: Rc<Shell>, inbound: I)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    I: Inbound,
{
    let log = place.log();
    let greeted = tokio::time::timeout(HANDSHAKE_TIMEOUT + HELLO_TIMEOUT, greet(stream, addr, place, &shell));
    match greeted.await.unwrap_or(Err(HelloError::Timeout)) {
        Ok((stream, peer)) => caller::serve(stream, peer, shell, inbound).await,
        Err(error) => {
            Meters::refused(error.label());
            if let Some(not_logged) = log.turn() {
                tracing::warn!(%addr, %error, not_logged, "a node was not let into the mesh");
            }
        }
    }
}

/// TLS and hello. The place among the strangers is free when it ends.
async fn greet<S>(
    stream: S,
    addr: SocketAddr,
    _place: Place,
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
    if let Some(directory) = &env.directory {
        directory.met(peer.epoch);
    }
    Ok((stream, peer))
}
