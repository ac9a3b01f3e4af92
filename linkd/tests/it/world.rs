//! One worker, raw clients, and a provider that records and answers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, Generation, LinkSid, NodeId, Span};
use bytes::BytesMut;
use linkd::admission::{AdmissionControl, Caps};
use linkd::auth::attempts::Attempts;
use linkd::auth::{AuthMode, Authenticator};
use linkd::counters::{Counters, Totals};
use linkd::mailbox::Mailbox;
use linkd::router::{Bounds, Rate, Rules, Verifier};
use linkd::worker::{self, Command, Layers, PendingProvider, Settings, Shared, Transport};
use net::admission::HandshakeLimit;
use net::hello::{self, LocalIdentity, Proof, Role};
use net::link::{Closed, Handler, Link};
use net::machine::Stream;
use net::{Peer, Security, Tcp, outbox};
use node::Placement;
use node::config::NodeConfig;
use node::discovery::{Directory, Join};
use servers::Poll;
use tokio::io::AsyncWriteExt;
use tokio::sync::{mpsc, oneshot};
use wire::link;
use wire::link::message;
use wire::node::{Frame, Owned};
use wire::payload::{self, Head};

use crate::client::Client;
pub use crate::client::{SEVEN, auth, request};

/// The transports that need no feature.
pub const STREAMS: [Transport; 2] = [Transport::Tcp, Transport::WebSocket];

/// Longer than anything here takes on a busy machine; a wait that reaches it is a failure, not a pace.
pub const PATIENCE: Duration = Duration::from_secs(20);
/// The capacity of a pipe in each direction.
const PIPE_BYTES: usize = 256 * 1024;

pub struct World {
    mailbox: Mailbox<Command>,
    counters: Arc<Counters>,
    pub limits: AdmissionControl,
    /// Connections begin with a PROXY line.
    behind_balancer: bool,
    placement: Placement,
    /// Receives a message when the worker has returned.
    ended: oneshot::Receiver<()>,
}

pub fn settings() -> Settings {
    let rules = Rules {
        worker: 0,
        region: String::new(),
        narrow: Default::default(),
        owed_max: 1_024,
        sessions_max: 10_000,
        auth_timeout: Span::secs(10),
        idle_timeout: Span::ZERO,
        judge: Verifier::Nobody,
        is_development: false,
        unauthed_frames_max: 2,
        frames: Rate::OFF,
        bytes: Rate::OFF,
        out_bytes_per_second: 0,
        broadcasts_max: 16,
        broadcast_bytes_max: 64 * 1024,
        seed: 1,
    };
    let (frame_bytes_max, out_bytes_max) = (64 * 1024, 256 * 1024);
    let timeout = Duration::from_secs(10);
    let layers = Layers {
        handshake_timeout: timeout,
        proxy: false,
        origins: net::ws::Origins::Any,
        message_bytes_max: 256 * 1024,
    };
    Settings {
        rules,
        layers,
        bounds: Bounds { backlog_bytes_max: 8 << 20, requests_per_second_max: 0 },
        frame_bytes_max,
        out_bytes_max,
        frame_timeout: timeout,
        write_timeout: timeout,
        greet: true,
        tls: None,
    }
}

impl World {
    /// Starts a worker without authentication on the test's thread, which needs `flavor = "local"`.
    pub fn start(settings: Settings) -> Self {
        Self::guarded(settings, without_verification())
    }

    /// Starts a worker with this authenticator.
    pub fn guarded(settings: Settings, gate: Authenticator) -> Self {
        Self::new(Placement::Here, settings, gate)
    }

    /// Like [`start`](Self::start), with a thread of its own and real sockets.
    pub fn threaded(settings: Settings) -> Self {
        Self::guarded_threaded(settings, without_verification())
    }

    pub fn guarded_threaded(settings: Settings, gate: Authenticator) -> Self {
        Self::new(Placement::Threads, settings, gate)
    }

    fn new(placement: Placement, mut settings: Settings, gate: Authenticator) -> Self {
        settings.rules.judge = gate.judge();
        let behind_balancer = settings.layers.proxy;
        let (mailbox, counters) = (Mailbox::new(1_024), Arc::new(Counters::default()));
        let (theirs, counts) = (mailbox.clone(), counters.clone());
        let (done, ended) = oneshot::channel();
        let options = worker::Options::new(&linkd::Config { workers: 1, ..Default::default() });
        let work = move || worker::run(settings, options, Shared::new(1, gate), counts, theirs);
        placement.run("worker", work, |()| _ = done.send(())).unwrap();

        let limits = AdmissionControl::new(Caps {
            connections_max: 10_000,
            per_address_max: 10_000,
            unauthed_max: 10_000,
        });
        Self { mailbox, counters, limits, behind_balancer, placement, ended }
    }

    /// Both ends of a connection, and the address of the first.
    async fn pair(&self) -> (Stream, Stream, SocketAddr) {
        if self.placement == Placement::Here {
            let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
            return (Stream::Simulated(ours), Stream::Simulated(theirs), ([127, 0, 0, 1], 50_000).into());
        }

        let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let (ours, theirs) = tokio::join!(Tcp::dial(&addr), Tcp::accept(&listener));
        let (theirs, addr) = theirs.unwrap();
        (Stream::Real(ours.unwrap()), Stream::Real(theirs), addr)
    }

    /// Opens a connection without any transport handshake.
    pub async fn dial_raw(&self, transport: Transport) -> Stream {
        let (ours, theirs, addr) = self.pair().await;
        let stream = theirs.detach().unwrap();
        let admission = match self.behind_balancer {
            false => self.limits.admit(addr.ip()).unwrap(),
            true => self.limits.admit_unknown().unwrap(),
        };
        assert!(self.mailbox.post(Command::Client { stream, addr, admission, transport }).is_ok());
        ours
    }

    /// Opens a connection that has sent no frame.
    pub async fn connect(&self) -> Client {
        self.connect_by(Transport::Tcp).await
    }

    pub async fn connect_by(&self, transport: Transport) -> Client {
        let stream = self.dial_raw(transport).await;
        match transport {
            Transport::Tcp | Transport::Quic => Client::plain(stream),
            Transport::WebSocket => Client::upgrade(stream).await,
        }
    }

    /// A client that has shaken hands and logged in.
    pub async fn login(&self, account: &str) -> Client {
        self.login_by(Transport::Tcp, account).await
    }

    pub async fn login_by(&self, transport: Transport, account: &str) -> Client {
        let mut client = self.connect_by(transport).await;
        client.login(account).await;
        client
    }

    /// A provider of static module 7 that answers every request with its own body, as Send.
    pub async fn provider(&self, node: &str, echo: bool) -> Provider {
        let conn = Generation(base::hash::bytes(node.as_bytes()));
        self.announced(node, conn, false, echo).await
    }

    /// The same with a given connection, optionally as an authenticator.
    pub async fn announced(&self, node: &str, conn: Generation, authenticator: bool, echo: bool) -> Provider {
        let (ours, peer) = self.greeted(node, conn).await;
        let (mut read, write) = tokio::io::split(ours);
        let link = Link::new(peer, Generation(1), write);
        tokio::spawn(outbox::drive(link.outbox.clone()));
        let (frames, seen) = mpsc::channel(100_000);
        let mut inbound = Inbound { link: link.clone(), frames, echo };
        let running = link.clone();
        let ended = tokio::spawn(async move {
            net::link::run(&running, &mut read, &mut vec![0; 65_536], &mut inbound).await.to_string()
        });
        let server_id = base::hash::bytes(node.as_bytes()) as u32;
        let announce = message::Announce { server_id, authenticator, ..Default::default() };
        link.call::<()>(link::ANNOUNCE, &announce, PATIENCE).await.unwrap();
        let modules = vec![message::Module {
            id: 7,
            name: "Seven".into(),
            choice: "hash_account".into(),
            contract: 7,
            ..Default::default()
        }];
        link.call::<()>(link::BIND, &message::Bind { modules, link_sids: vec![] }, PATIENCE).await.unwrap();
        Provider { link, seen, ended }
    }

    /// A provider's connection after its hello.
    async fn greeted(&self, node: &str, conn: Generation) -> (Stream, Peer) {
        let (mut stream, theirs, addr) = self.pair().await;
        let ours = |node: &str, role| LocalIdentity {
            cluster: "dev".into(),
            node: NodeId::new(node).unwrap(),
            role,
            epoch: Epoch(1),
            worker: 0,
        };
        let place = HandshakeLimit::new(1, 1).enter(addr.ip()).unwrap();
        let (security, linkd) = (Security::Insecure, ours("linkd-1", Role::Linkd));
        let service_manager = alone(&linkd.node);
        let guest = Box::new(PendingProvider {
            addr,
            wanted: 0,
            workers: 1,
            conn,
            ours: linkd,
            security,
            directory: service_manager,
            place,
        });
        let message = Command::Provider { stream: theirs.detach().unwrap(), guest };
        assert!(self.mailbox.post(message).is_ok());
        let (proof, provider) = (Proof::Loopback(addr), ours(node, Role::Provider));
        let peer = within(hello::offer(&mut stream, &proof, &provider, &[Role::Linkd])).await.unwrap();
        (stream, peer)
    }

    /// A provider of static module 9 that announces itself and never reads again.
    pub async fn mute_provider(&self, node: &str) -> Stream {
        let (mut ours, _) = self.greeted(node, Generation(999)).await;
        let mut out = BytesMut::new();
        let announce = message::Announce { server_id: 999, ..Default::default() };
        wire::node::encode_message(&mut out, &wire::node::Meta::call(link::ANNOUNCE, 1, 0), &announce);
        let nine = message::Module { id: 9, name: "Nine".into(), contract: 9, ..Default::default() };
        let bind = message::Bind { modules: vec![nine], link_sids: vec![] };
        wire::node::encode_message(&mut out, &wire::node::Meta::call(link::BIND, 2, 0), &bind);
        ours.write_all(&out).await.unwrap();
        ours
    }

    /// Polls until the condition holds.
    pub async fn until(&self, is: impl Fn(&Self) -> bool) {
        Poll::every_ms(5).within(PATIENCE).until("the condition holds", async || is(self)).await;
    }

    pub fn totals(&self) -> Totals {
        let mut totals = Totals::default();
        self.counters.add_to(&mut totals);
        totals
    }

    /// Stops the worker and returns its counters.
    pub async fn stop(mut self) -> Totals {
        let (done, wait) = oneshot::channel();
        assert!(self.mailbox.post(Command::Stop(done)).is_ok());
        within(wait).await.unwrap();
        within(&mut self.ended).await.unwrap();
        self.totals()
    }
}

pub async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("it took too long")
}

struct Inbound {
    link: Link,
    frames: mpsc::Sender<Owned>,
    echo: bool,
}

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        if frame.meta.kind == link::DISPATCH && self.echo {
            let dispatch = link::Dispatch::decode(frame.head).unwrap();
            let (head, body) = payload::decode(frame.body).unwrap();
            let mut answer = BytesMut::new();
            payload::encode_frame(&mut answer, dispatch.type_id, Head::response(head.session, 0), |out| {
                out.extend_from_slice(body);
            });
            let sid = dispatch.link_sid.0.to_le_bytes();
            self.link.notice(link::SEND, &sid, &answer).unwrap();
        }
        // Frames that a test does not read may be dropped.
        let _ = self.frames.try_send(frame.into());
        Ok(())
    }
}

pub struct Provider {
    pub link: Link,
    seen: mpsc::Receiver<Owned>,
    ended: tokio::task::JoinHandle<String>,
}

impl Provider {
    /// Why its connection ended, in words, with the code's name.
    pub async fn closed(self) -> String {
        let text = within(self.ended).await.unwrap();
        let number = text.split(|c: char| !c.is_ascii_digit()).find_map(|word| word.parse().ok());
        let name = number.and_then(wire::Code::find).map_or("", |code| code.name);
        format!("{name} {text}")
    }

    /// The next frame of this kind; others before it are skipped.
    pub async fn next(&mut self, kind: wire::node::Kind) -> Owned {
        loop {
            let frame = within(self.seen.recv()).await.expect("the connection ended");
            if frame.meta.kind == kind {
                return frame;
            }
        }
    }

    /// The sid of the next session that is introduced.
    pub async fn opened(&mut self) -> LinkSid {
        LinkSid(self.introduced().await.link_sid)
    }

    /// The next introduction.
    pub async fn introduced(&mut self) -> message::Opened {
        prost::Message::decode(self.next(link::OPENED).await.body).unwrap()
    }
}

/// A membership with no service manager.
fn alone(node: &NodeId) -> Directory {
    let node_config =
        NodeConfig { cluster: "dev".into(), service_manager: Vec::new(), ..NodeConfig::default() };
    Directory::alone(Join::new(&node_config, node.clone(), "linkd", String::new(), Security::Insecure))
}

/// Accepts every account unverified.
fn without_verification() -> Authenticator {
    Authenticator::new(AuthMode::Open, Attempts::new(10, 20), 1)
}
