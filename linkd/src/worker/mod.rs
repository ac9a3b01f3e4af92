//! One worker: a thread with its own runtime, sessions and router. Its tasks read and decode without awaiting in
//! between, so they share the worker's state through a `RefCell`.

mod auth;
mod bursts;
mod client;
mod drain;
mod entry;
mod perform;
mod provider;
#[cfg(feature = "quic")]
mod quic;
mod relay;
mod sessions;
mod state;
#[cfg(test)]
mod tests;
mod trace;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use base::{Generation, ModuleId};
use net::admission::HandshakeSlot;
use net::hello::LocalIdentity;
use net::machine::Detached;
use net::shortcuts::Shortcuts;
use net::ws::{Origins, forwarded};
use net::{Security, ServerTls};
use node::Directory;
use tokio::sync::oneshot;
use wire::code::Code;

use crate::admission::{Admission, Rejection};
use crate::auth::Authenticator;
use crate::config::{Config, Net};
use crate::counters::Counters;
use crate::drain::SharedDrain;
use crate::login_queue::SharedLoginQueue;
use crate::mailbox::Mailbox;
use crate::router::{Bounds, Event, Found, Refusals, Rules, SessionSelector, Summary};

use relay::RelayInbox;
use state::Worker;

/// How often deadlines are checked.
const TICK: Duration = Duration::from_millis(250);
/// The longest time between two ticks of a worker without events.
const IDLE_TICK: Duration = Duration::from_secs(4);
/// In a burst of new connections, the established ones get a turn after this many.
const ARRIVALS_PER_TURN: u64 = 8;

/// A command from another thread to a worker.
pub enum Command {
    Client {
        stream: Detached,
        addr: SocketAddr,
        admission: Admission,
        transport: Transport,
    },
    #[cfg(feature = "quic")]
    QuicClient(Box<crate::quic::Admitted>),
    Provider {
        stream: Detached,
        guest: Box<PendingProvider>,
    },
    Kick {
        who: SessionSelector,
        code: &'static Code,
        text: String,
        kicked: oneshot::Sender<usize>,
    },
    Lookup {
        who: SessionSelector,
        found: oneshot::Sender<Vec<Found>>,
    },
    /// Close every session, answer when the last one is gone, and end.
    Stop(oneshot::Sender<()>),
}

/// A connection on the provider port that has sent its preface but not authenticated.
#[derive(Debug)]
pub struct PendingProvider {
    pub addr: SocketAddr,
    /// The worker that its preface names.
    pub wanted: u32,
    /// How many workers there are.
    pub workers: usize,
    pub conn: Generation,
    pub ours: LocalIdentity,
    pub security: Security,
    /// Notified of the provider's epoch.
    pub directory: Directory,
    /// Its slot among the pending handshakes.
    pub place: HandshakeSlot,
}

/// How a client's bytes travel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Transport {
    Tcp,
    WebSocket,
    /// Includes WebTransport.
    Quic,
}

impl Transport {
    pub(crate) const ALL: [Transport; 3] = [Transport::Tcp, Transport::WebSocket, Transport::Quic];

    /// The counter's label.
    pub const fn as_str(self) -> &'static str {
        match self {
            Transport::Tcp => "tcp",
            Transport::WebSocket => "websocket",
            Transport::Quic => "quic",
        }
    }
}

/// Settings of the transport handshakes: PROXY header, TLS, WebSocket.
#[derive(Debug, Clone)]
pub struct Layers {
    /// For all of them together.
    pub handshake_timeout: Duration,
    /// Each connection begins with a balancer's PROXY line.
    pub proxy: bool,
    pub origins: Origins,
    pub message_bytes_max: u64,
}

/// A worker's settings.
#[derive(Debug, Clone)]
pub struct Settings {
    pub rules: Rules,
    pub layers: Layers,
    /// Of each provider.
    pub bounds: Bounds,
    pub frame_bytes_max: u32,
    pub out_bytes_max: usize,
    pub frame_timeout: Duration,
    /// A client that reads nothing for this long while data is queued for it is closed.
    pub write_timeout: Duration,
    /// Whether linkd starts the handshake.
    pub greet: bool,
    /// TLS for the client ports; `None` is plaintext.
    pub tls: Option<ServerTls>,
}

/// The settings and the state that the workers share. Each worker has a clone.
#[derive(Debug, Clone)]
pub struct Options {
    /// Each worker's snapshot from its last tick.
    pub(crate) refusals: Arc<[ArcSwap<Refusals>]>,
    out_burst_bytes_max: usize,
    /// This worker's share.
    out_burst_total_bytes_max: usize,
    auth_alias: base::TypeId,
    trusted_proxies: Vec<Net>,
    forwarded_header: forwarded::Header,
    ping_every: Option<Duration>,
    /// By worker.
    inboxes: Arc<[RelayInbox]>,
    pub(crate) login_queue: Option<Arc<SharedLoginQueue>>,
    pub(crate) drain: Arc<SharedDrain>,
}

impl Options {
    pub fn new(config: &Config) -> Self {
        Self {
            refusals: (0..config.worker_count()).map(|_| ArcSwap::default()).collect(),
            out_burst_bytes_max: config.out_burst_max.bytes(),
            out_burst_total_bytes_max: config.out_burst_total_max.bytes() / config.worker_count(),
            auth_alias: config.auth_alias(),
            trusted_proxies: config.websocket.trusted_proxies.clone(),
            forwarded_header: config.websocket.forwarded_header.into(),
            ping_every: config.ping_every(),
            inboxes: (0..config.worker_count()).map(|_| RelayInbox::default()).collect(),
            login_queue: SharedLoginQueue::new(&config.login_queue).map(Arc::new),
            drain: Arc::new(SharedDrain::new(config)),
        }
    }

    fn is_trusted_proxy(&self, address: IpAddr) -> bool {
        self.trusted_proxies.iter().any(|net| net.contains(address))
    }
}

/// State shared by all workers of a linkd.
#[derive(Debug, Clone)]
pub struct Shared {
    /// Each worker's snapshot from its last tick.
    pub summaries: Arc<[ArcSwap<Summary>]>,
    /// The modules registered at the service manager; empty while the list may be incomplete.
    pub registered: Arc<ArcSwapOption<BTreeSet<ModuleId>>>,
    /// Authenticates logins.
    pub gate: Arc<Authenticator>,
    pub shortcuts: Shortcuts,
}

impl Shared {
    pub fn new(workers: usize, gate: Authenticator) -> Self {
        let summaries = (0..workers).map(|_| ArcSwap::default()).collect();
        Self { summaries, registered: Arc::default(), gate: Arc::new(gate), shortcuts: Shortcuts::default() }
    }
}

/// Runs a worker until [`Command::Stop`]. Must run in a `LocalSet` on a current-thread runtime.
pub async fn run(
    settings: Settings,
    options: Options,
    shared: Shared,
    counters: Arc<Counters>,
    mailbox: Mailbox<Command>,
) {
    let worker = Worker::new(settings, options, counters, &shared);
    let relay = node::task::spawn_local(node::watchdog::essential(
        "the relay of a worker",
        relay::receive(worker.clone()),
    ));

    let drain = node::task::spawn_local(drain::follow(worker.clone()));
    receive(worker, shared, mailbox).await;
    relay.abort();
    drain.abort();
}

async fn count_arrival(arrivals: &mut u64) {
    *arrivals += 1;
    if arrivals.is_multiple_of(ARRIVALS_PER_TURN) {
        tokio::task::yield_now().await;
    }
}

/// The worker's loop.
async fn receive(worker: Rc<Worker>, shared: Shared, mailbox: Mailbox<Command>) {
    let mut tick = std::pin::pin!(worker.ticker.tick(Duration::ZERO, Duration::ZERO));
    let fan = worker.with(|state| state.fan.clone());
    let mut stopping = Vec::new();
    let mut arrivals = 0_u64;

    loop {
        tokio::select! {
            biased;
            message = mailbox.next() => match message {
                Command::Client { stream, addr, admission, transport } => {
                    arrive(&worker, stream.attach(), addr, admission, transport);
                    count_arrival(&mut arrivals).await;
                }
                #[cfg(feature = "quic")]
                Command::QuicClient(admitted) => {
                    quic::arrive(&worker, *admitted);
                    count_arrival(&mut arrivals).await;
                }
                Command::Provider { stream, guest } => match stream.attach() {
                    Ok(stream) => provider::open(&worker, stream, *guest),
                    Err(error) => tracing::warn!(addr = %guest.addr, %error, "failed to attach a provider connection to its worker; closing it"),
                },
                Command::Kick { who, code, text, kicked } => {
                    let before = worker.sessions();
                    worker.step(Event::Kick { who, code, text });
                    // The caller may have timed out.
                    let _ = kicked.send(before - worker.sessions());
                }
                Command::Lookup { who, found } => {
                    // The caller may have timed out.
                    let _ = found.send(worker.lookup(&who));
                }
                Command::Stop(done) => {
                    worker.closing.cancel();
                    worker.step(Event::Stop);
                    drain::publish(&worker);
                    stopping.push(done);
                }
            },
            () = &mut tick => {
                // The tick's own accesses must not cause another tick.
                worker.ticker.reset();
                worker.apply_registered();
                worker.step(Event::Tick);
                worker.publish_refusals();
                if let Some(summary) = shared.summaries.get(worker.index()) {
                    summary.store(Arc::new(worker.summary()));
                }

                let idle_time = worker.with(|state| state.router.idle_time(worker.now(), IDLE_TICK.into()));
                worker.ticker.reset();
                tick.set(worker.ticker.tick(TICK, if stopping.is_empty() { idle_time.into() } else { TICK }));
            }
            // Last, because a steady stream of publishes keeps it ready.
            () = fan.notified() => {
                worker.step(Event::FanOut);
                // Let other tasks run between broadcast batches.
                tokio::task::yield_now().await;
            }
        }

        if !stopping.is_empty() && worker.is_empty() {
            worker.part();
            mailbox.close();
            for done in stopping {
                // The caller may have stopped waiting.
                let _ = done.send(());
            }
            return;
        }
    }
}

fn arrive(
    worker: &Rc<Worker>,
    attached: std::io::Result<impl entry::Stream>,
    addr: SocketAddr,
    admission: Admission,
    transport: Transport,
) {
    match attached {
        Ok(stream) => entry::enter(worker, stream, addr, admission, transport),
        Err(error) => {
            tracing::warn!(%addr, %error, "failed to attach a client connection to its worker; closing it");
            admission.limits().count_rejection(Rejection::Handover);
        }
    }
}
