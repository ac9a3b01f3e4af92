//! The I/O shell of [`Peers`]: one thread that listens, dials, sends heartbeats and performs the core's
//! actions.

mod accept;
mod caller;
mod dial;
mod state;

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use base::NodeId;
use net::InOrder;
use net::Network;
use net::admission::HandshakeLimit;
use net::link::{Closed, Handler, Link};
use net::machine::Listener;
use node::{Directory, Services};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use wire::code;
use wire::node::Frame;

use crate::handle::Hub;
use crate::peers::{Event, Listed};
use state::Shell;

/// The service name under which mesh addresses are registered.
pub(crate) const SERVICE: &str = "mesh";
/// Maximum pending handshakes, in total and per address.
const HANDSHAKES_MAX: usize = 256;
const HANDSHAKES_PER_ADDRESS_MAX: usize = 64;

/// The receiver of other protocols' frames on each inbound connection.
pub trait Inbound: Clone + Send + 'static {
    /// Handles the frames of one connection, on the mesh's thread.
    type Handler: Handler + 'static;
    /// A node has connected.
    fn open(&self, link: &Link) -> Self::Handler;
}

/// Rejects such frames.
impl Inbound for () {
    type Handler = Refuses;

    fn open(&self, _: &Link) -> Refuses {
        Refuses
    }
}

/// The handler of a mesh that carries only service calls.
#[derive(Debug, Clone, Copy)]
pub struct Refuses;

impl Handler for Refuses {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let text = format!("kind {} is not served here", frame.meta.kind.0);
        Err(Closed::Refused { code: &code::BAD_MESSAGE, text })
    }
}

/// Runs a mesh until it is stopped. `started` receives the running mesh or the listen error.
pub(crate) async fn run<I: Inbound>(
    net: Network,
    listen: SocketAddr,
    inbound: I,
    started: oneshot::Sender<io::Result<Arc<Hub>>>,
    hub: impl FnOnce(SocketAddr) -> (Arc<Hub>, mpsc::Receiver<NodeId>),
) {
    let listener = match net.bind(listen).await {
        Ok(listener) => listener,
        // The caller may be gone.
        Err(error) => return drop(started.send(Err(error))),
    };
    let addr = match listener.local_addr() {
        Ok(addr) => addr,
        Err(error) => return drop(started.send(Err(error))),
    };
    let (hub, wants) = hub(addr);
    // Wakes all waiting callers however this task ends.
    let _stop = hub.stop.clone().drop_guard();
    let service_manager = hub.env.directory.clone().filter(|_| hub.config.peers.is_empty());
    let listed = service_manager.as_ref().map(|service_manager| offer(service_manager, &hub));
    let shell = Rc::new(Shell::new(hub.clone()));
    if listed.is_none() {
        let fixed = hub.config.peers.iter().map(|address| Listed { node: None, address: address.clone() });
        shell.step(Event::Listed(fixed.collect()));
    }
    tracing::info!(%addr, "the mesh is listening");
    if started.send(Ok(hub.clone())).is_err() {
        hub.stop.cancel();
    }
    work(net, listener, inbound, &shell, wants, listed).await;
    if let Some(service_manager) = service_manager {
        service_manager.register_part(SERVICE, Vec::new());
    }
    shell.end();
    tracing::info!("the mesh has stopped");
}

/// Registers this node's address and subscribes to the others'.
fn offer(service_manager: &Directory, hub: &Hub) -> watch::Receiver<Arc<Services>> {
    let service = node::Service {
        name: SERVICE.to_owned(),
        address: service_manager.reachable(hub.addr),
        extra: hub.env.extra.clone(),
        ..node::Service::default()
    };
    service_manager.register_part(SERVICE, vec![service]);
    let mut services = service_manager.subscribe(SERVICE);
    services.mark_changed();
    services
}

fn list(services: &Services) -> Vec<Listed> {
    let ours = services.values().filter(|instance| instance.service.name == SERVICE);
    let listed = |one: &node::Instance| Listed {
        node: Some((one.node.clone(), one.epoch)),
        address: one.service.address.clone(),
    };
    ours.map(listed).collect()
}

/// The loop.
async fn work<I: Inbound>(
    net: Network,
    listener: Listener,
    inbound: I,
    shell: &Rc<Shell>,
    mut wants: mpsc::Receiver<NodeId>,
    mut listed: Option<watch::Receiver<Arc<Services>>>,
) {
    let (hub, mut connections) = (shell.hub.clone(), JoinSet::new());
    let handshakes = HandshakeLimit::new(HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS_MAX);
    let mut assigned = hub.assigned.subscribe();
    if !assigned.borrow().is_empty() {
        assigned.mark_changed();
    }
    let mut offered = hub.services.changes();
    // A service may have been registered before this thread subscribed.
    offered.mark_changed();
    loop {
        for (slot, address) in shell.take_dials() {
            connections.spawn_local(dial::connect(net.clone(), shell.clone(), slot, address));
        }
        let due = shell.due();
        tokio::select! {
            biased;
            () = hub.stop.cancelled() => break,
            // Before accepting, so that a flood of connections cannot make a peer time out.
            () = tokio::time::sleep_until(due) => shell.step(Event::Tick),
            () = shell.woken() => {}
            Some(joined) = connections.join_next(), if !connections.is_empty() => {
                if let Err(error) = joined {
                    tracing::error!(%error, "a mesh connection task panicked; its connection is closed");
                }
            }
            Ok(()) = offered.changed().in_order() => {
                offered.mark_unchanged();
                shell.publish();
            }
            Some(now) = changed(&mut listed) => shell.step(Event::Listed(now)),
            Ok(()) = assigned.changed().in_order() => {
                let peers = assigned.borrow_and_update().clone();
                shell.step(Event::Listed(peers));
            }
            Some(node) = wants.recv() => shell.step(Event::Wanted { node }),
            accepted = listener.accept() => {
                let (shell, inbound) = (shell.clone(), inbound.clone());
                accept::take(&mut connections, &handshakes, accepted, |stream, addr, permit| {
                    accept::serve(stream, addr, permit, shell, inbound)
                }).await;
            }
        }
    }
    drop(listener);
    shell.goodbye();
    dial::farewell(connections).await;
}

/// Waits for a change of the node list and returns it.
async fn changed(listed: &mut Option<watch::Receiver<Arc<Services>>>) -> Option<Vec<Listed>> {
    let Some(services) = listed else { return std::future::pending().await };
    if services.changed().in_order().await.is_err() {
        return std::future::pending().await;
    }
    Some(list(&services.borrow_and_update()))
}
