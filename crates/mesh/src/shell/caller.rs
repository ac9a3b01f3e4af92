//! An inbound connection: acknowledges heartbeats, runs calls, and passes other protocols' frames on.

use std::rc::Rc;
use std::sync::Arc;

use base::Generation;
use net::inbox::SCRATCH_BYTES;
use net::link::{Closed, Handler, Link};
use net::{Peer, Secured};
use tokio::io::{AsyncRead, AsyncWrite};
use wire::mesh::{self, Heartbeat};
use wire::node::Frame;

use super::Inbound;
use super::dial::{FAREWELL, bad};
use super::state::Shell;
use crate::callee::InboundCalls;
use crate::peers::Event;

/// Serves it until it is over.
pub(super) async fn serve<S, I>(stream: Secured<S>, peer: Peer, shell: Rc<Shell>, inbound: I)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    I: Inbound,
{
    let (mut read, write) = tokio::io::split(stream);
    let (node, epoch, generation) = (peer.node.clone(), peer.epoch, shell.begin());
    let link = Link::new(peer, generation, write);
    let close = shell.open(&link);
    let proxied = InboundCalls::new(shell.hub.clone(), link.clone());
    // Aborts the connection's methods however this task ends.
    let ends = Ends(proxied.clone());
    let other = inbound.open(&link);
    let mut caller = Caller { shell: shell.clone(), generation, proxied, other };
    shell.step(Event::Accepted { generation, node: node.clone(), epoch });
    let mut scratch = vec![0; SCRATCH_BYTES];
    let closed = tokio::select! {
        biased;
        closed = net::link::serve(&link, &mut read, &mut scratch, &mut caller) => closed,
        () = async { close.cancelled().await; tokio::time::sleep(FAREWELL).await } => Closed::ByPeer,
    };
    drop(ends);
    link.calls.close();
    link.outbox.abandon();
    tracing::debug!(%node, %epoch, %closed, "an inbound mesh connection ended");
    shell.closed(generation);
}

/// Aborts a connection's methods when dropped.
struct Ends(Arc<InboundCalls>);

impl Drop for Ends {
    fn drop(&mut self) {
        self.0.close();
    }
}

struct Caller<H> {
    shell: Rc<Shell>,
    generation: Generation,
    proxied: Arc<InboundCalls>,
    other: H,
}

impl<H: Handler> Handler for Caller<H> {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        match frame.meta.kind {
            mesh::BEAT => {
                let beat = Heartbeat::decode(frame.head).map_err(bad)?;
                self.shell.step(Event::Beat { generation: self.generation, beat });
                Ok(())
            }
            mesh::CALL | mesh::SEND => self.proxied.frame(frame),
            kind if mesh::KINDS.contains(&kind.0) => {
                Err(bad(format!("frame kind {} is not valid on an inbound connection", kind.0)))
            }
            _ => self.other.frame(frame),
        }
    }

    fn around<W, R>(whole: &mut W, part: impl Fn(&mut W) -> &mut Self, batch: impl FnOnce(&mut W) -> R) -> R {
        H::around(whole, |whole| &mut part(whole).other, batch)
    }

    fn batch_end(&mut self) {
        self.other.batch_end();
    }

    fn stray_reply(&mut self) {
        self.other.stray_reply();
    }

    fn cancelled(&mut self, call: u64) {
        self.proxied.cancel(call);
        self.other.cancelled(call);
    }
}
