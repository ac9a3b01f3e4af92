//! The listener of the ops and probe ports. It accepts even when the process is out of file descriptors.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum::extract::connect_info::Connected;
use axum::serve::IncomingStream;
use net::Security;
use net::admission::HandshakeLimit;
use net::hello::Proof;
use tokio::net::TcpListener;
use tokio_stream::StreamExt;

use super::{Bounded, Caller, Held, Incoming, refused, spares};

/// Maximum pending handshakes, in total and per address; a fraction of the port's connections.
const HANDSHAKES_MAX: usize = 64;
const HANDSHAKES_PER_ADDRESS_MAX: usize = 32;

/// Serves loopback in plaintext. With [`Security::Tls`], other peers need a certificate of this cluster.
pub(crate) struct OpsListener {
    incoming: Incoming,
    cluster: Option<String>,
}

impl OpsListener {
    pub fn new(
        port: &'static str,
        listener: TcpListener,
        security: Security,
        connections_max: usize,
        silence_max: Duration,
    ) -> Self {
        spares::fill();
        let cluster = match &security {
            Security::Tls(tls) => Some(tls.identity().cluster),
            Security::Insecure | Security::Simulated => None,
        };
        let bounded = Bounded { port, is_ops: true, ..Bounded::new(listener, connections_max, silence_max) };
        let limit = HandshakeLimit::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
        Self { incoming: Incoming { limit, ..bounded.incoming(security) }, cluster }
    }
}

impl axum::serve::Listener for OpsListener {
    type Io = Held;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Held, SocketAddr) {
        loop {
            // The stream has neither errors nor an end.
            let Some(Ok(held)) = self.incoming.next().await else { continue };
            let addr = held.caller.addr;
            match &held.caller.proof {
                Proof::Certificate(peer) if Some(&peer.cluster) != self.cluster.as_ref() => {
                    refused(self.incoming.listener.port, "identity");
                    tracing::warn!(%addr, %peer, "rejected an operator: its certificate is for another cluster");
                }
                _ => return (held, addr),
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.incoming.listener.listener.local_addr()
    }
}

impl Connected<IncomingStream<'_, OpsListener>> for Caller {
    fn connect_info(stream: IncomingStream<'_, OpsListener>) -> Self {
        stream.io().caller.clone()
    }
}
