//! An outbound connection: sends calls, and receives heartbeat acknowledgements and service tables.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::Generation;
use net::hello::{self, HelloError, LocalIdentity};
use net::inbox::SCRATCH_BYTES;
use net::io::DIAL_TIMEOUT;
use net::link::{Closed, Handler, Link};
use net::machine::Stream;
use net::{Network, Peer, Secured};
use tokio::task::JoinSet;
use wire::code;
use wire::hello::HelloOptions;
use wire::mesh::{self, HeartbeatAck, Table};
use wire::node::Frame;

use super::state::Shell;
use crate::meters::Metrics;
use crate::peers::{Event, Slot};
use crate::snapshot::Traffic;

/// Time that a closing connection has to send its goodbye.
pub(super) const FAREWELL: Duration = Duration::from_millis(50);

/// Dials, and serves the connection until it ends.
pub(super) async fn connect(net: Network, shell: Rc<Shell>, slot: Slot, address: String) {
    let handshaken = tokio::time::timeout(DIAL_TIMEOUT, handshake(net, &shell, slot, &address)).await;
    let (stream, peer) = match handshaken.unwrap_or(Err(HelloError::Timeout)) {
        Ok(handshaken) => handshaken,
        Err(error) => {
            Metrics::refused(error.label());
            tracing::debug!(%address, %error, "failed to dial a mesh node; retrying");
            return shell.step(Event::DialFailed { slot });
        }
    };
    if let Some(service_manager) = &shell.hub.env.directory {
        service_manager.met(peer.epoch);
    }
    let (mut read, write) = tokio::io::split(stream);
    let (node, epoch, generation) = (peer.node.clone(), peer.epoch, shell.begin());
    let link = Link::new(peer, generation, write);
    let close = shell.open(&link);
    let mut dialled = Dialled { shell: shell.clone(), generation, traffic: shell.traffic(&node) };
    shell.step(Event::Dialled { slot, generation, node: node.clone(), epoch });
    let mut scratch = vec![0; SCRATCH_BYTES];
    let closed = tokio::select! {
        biased;
        closed = net::link::serve(&link, &mut read, &mut scratch, &mut dialled) => closed,
        () = async { close.cancelled().await; tokio::time::sleep(FAREWELL).await } => Closed::ByPeer,
    };
    link.calls.close();
    link.outbox.abandon();
    tracing::debug!(%node, %epoch, %closed, "an outbound mesh connection ended");
    shell.closed(generation);
}

async fn handshake(
    net: Network,
    shell: &Shell,
    slot: Slot,
    address: &str,
) -> Result<(Secured<Stream>, Peer), HelloError> {
    let env = &shell.hub.env;
    let listed = shell.hub.peers.lock().epoch_listed_at(slot);
    let options = HelloOptions { peer_epoch: listed.unwrap_or_default().0, ..HelloOptions::default() };
    hello::dial_with_options(&net, &env.security, address, &ours(shell), env.role, &options).await
}

/// Returns this node's identity for the hello.
pub(super) fn ours(shell: &Shell) -> LocalIdentity {
    let env = &shell.hub.env;
    LocalIdentity {
        cluster: env.cluster.clone(),
        node: env.node.clone(),
        role: env.role,
        epoch: env.epoch,
        worker: 0,
    }
}

struct Dialled {
    shell: Rc<Shell>,
    generation: Generation,
    traffic: Arc<Traffic>,
}

impl Handler for Dialled {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let generation = self.generation;
        match frame.meta.kind {
            mesh::ECHO => {
                let echo = HeartbeatAck::decode(frame.head).map_err(bad)?;
                self.shell.step(Event::Echo { generation, echo });
            }
            mesh::TABLE => {
                let table = Table::decode(frame.head).map_err(bad)?;
                let mut names = BTreeSet::new();
                let skipped = mesh::names(frame.body, |name| {
                    names.insert(name.to_owned());
                });
                let skipped = skipped.map_err(|error| refused(&code::LIMIT, error))?;
                (0..skipped).for_each(|_| Metrics::dropped("bad_name"));
                self.shell.step(Event::Table { generation, table, names: Arc::new(names) });
            }
            kind => return Err(bad(format!("frame kind {} is not valid on an outbound connection", kind.0))),
        }
        Ok(())
    }

    fn stray_reply(&mut self) {
        self.traffic.received();
        self.shell.hub.meters.late.count();
    }
}

pub(super) fn bad(why: impl ToString) -> Closed {
    refused(&code::BAD_MESSAGE, why)
}

fn refused(code: &'static code::Code, why: impl ToString) -> Closed {
    Closed::Refused { code, text: why.to_string() }
}

/// Waits until all connections are over; those that have not ended by then are cut.
pub(super) async fn farewell(mut connections: JoinSet<()>) {
    let ended = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(FAREWELL * 2, ended).await.is_err() {
        connections.shutdown().await;
    }
}
