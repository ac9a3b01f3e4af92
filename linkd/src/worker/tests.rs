//! Sessions, channels and the login queue on two workers, over loopback sockets.

use std::time::Duration;

use base::{Epoch, Generation, ModuleId, NodeId, ProtocolId, TypeId};
use bytes::{Buf, BytesMut};
use net::admission::HandshakeLimit;
use net::hello::{self, LocalIdentity, Proof, Role};
use net::link::{Closed, Handler, Link};
use net::machine::{Detached, Stream};
use net::{Security, Tcp};
use node::Placement;
use node::config::NodeConfig;
use node::discovery::{Directory, Join};
use prost::Message;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use wire::auth::{AUTH, Auth};
use wire::frame::{self, Decoded};
use wire::link::message::{Announce, Bind, Module, Opened};
use wire::node::{Frame, Kind, Owned};
use wire::payload::{self, Head};
use wire::session::message::*;
use wire::{Push, code, handshake, link, session};

use super::{Command, PendingProvider, Shared, Transport};
use crate::admission::AdmissionControl;
use crate::auth::attempts::Attempts;
use crate::auth::{AuthMode, Authenticator};
use crate::config::{Config, Handshake};
use crate::gateway::Env;
use crate::pool::{WorkerPool, start_workers};
use crate::router::queue::{Applicant, Entry, LoginKind};

const TIMEOUT: Duration = Duration::from_secs(20);
const NEWS: TypeId = TypeId::new(ModuleId(7), ProtocolId(1));

async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIMEOUT, future).await.unwrap()
}

struct Gateway {
    pool: WorkerPool,
    limits: AdmissionControl,
    directory: Directory,
    gate: std::sync::Arc<Authenticator>,
}

impl Gateway {
    fn start(base: &Config, mode: AuthMode) -> Self {
        let config = Config { workers: 2, unauthed_max: 1, handshake: Handshake::None, ..base.clone() };
        let node = NodeId::new("linkd-1").unwrap();
        let node_config =
            NodeConfig { cluster: "dev".into(), service_manager: Vec::new(), ..NodeConfig::default() };
        let service_manager = Directory::alone(Join::new(
            &node_config,
            node.clone(),
            "linkd",
            String::new(),
            Security::Insecure,
        ));
        let gate = Authenticator::new(mode, Attempts::new(1, 1), 1);
        let env = Env { is_development: true, ..Env::insecure("dev", node, service_manager.clone()) };
        let shared = Shared::new(2, gate);
        let (pool, _) = start_workers(Placement::Threads, &config, &env, &shared).unwrap();
        Self {
            pool,
            limits: AdmissionControl::new(config.caps()),
            directory: service_manager,
            gate: shared.gate,
        }
    }

    async fn pair() -> (TcpStream, Detached) {
        let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let (near, far) = tokio::join!(Tcp::dial(&addr), Tcp::accept(&listener));
        (near.unwrap(), Stream::Real(far.unwrap().0).detach().unwrap())
    }

    /// Connects a client to this worker and sends its Auth.
    async fn client(&self, worker: usize, options: &LoginOptions) -> Client {
        let (socket, stream) = Self::pair().await;
        let addr = socket.local_addr().unwrap();
        let admission = self.limits.admit(addr.ip()).unwrap();
        let command = Command::Client { stream, addr, admission, transport: Transport::Tcp };
        assert!(self.pool.workers[worker].mailbox.post(command).is_ok());
        let (mut client, auth) =
            (Client(socket, BytesMut::new()), Auth { account: b"ann", ..Auth::default() });
        client.request(AUTH, |out| session::encode_auth(&auth, options, out)).await;
        client
    }

    /// Connects a provider of the session module to this worker.
    async fn provider(&self, worker: u32) -> Provider {
        let (mut socket, stream) = Self::pair().await;
        let addr = socket.local_addr().unwrap();
        let identity = |node: &str, role| LocalIdentity {
            cluster: "dev".into(),
            node: NodeId::new(node).unwrap(),
            role,
            epoch: Epoch(1),
            worker,
        };
        let guest = Box::new(PendingProvider {
            addr,
            wanted: worker,
            workers: 2,
            conn: self.pool.generation(),
            ours: identity("linkd-1", Role::Linkd),
            security: Security::Insecure,
            directory: self.directory.clone(),
            place: HandshakeLimit::new(1, 1).enter(addr.ip()).unwrap(),
        });
        assert!(self.pool.workers[worker as usize].mailbox.post(Command::Provider { stream, guest }).is_ok());
        let (proof, identity) = (Proof::Loopback(addr), identity("game-1", Role::Provider));
        let peer = within(hello::offer(&mut socket, &proof, &identity, &[Role::Linkd])).await.unwrap();
        let (mut read, write) = tokio::io::split(socket);
        let (link, (sender, frames)) = (Link::new(peer, Generation(1), write), mpsc::channel(100));
        let running = link.clone();
        tokio::spawn(net::outbox::drive(link.outbox.clone()));
        tokio::spawn(async move {
            net::link::run(&running, &mut read, &mut vec![0; 65_536], &mut Recorder(sender)).await
        });
        let announce = Announce { authenticator: true, ..Announce::default() };
        let features: AnnounceResult = link.call(link::ANNOUNCE, &announce, TIMEOUT).await.unwrap();
        assert!(features.sessions);
        let modules = vec![Module { id: session::MODULE.0, ..Module::default() }];
        link.call::<()>(link::BIND, &Bind { modules, link_sids: Vec::new() }, TIMEOUT).await.unwrap();
        Provider { link, frames }
    }

    /// Takes the login tokens of the next seconds, so that a slow machine does not empty the queue.
    fn use_up_logins(&self, seconds: u64) {
        let applicant =
            Applicant { sid: base::LinkSid(0), kind: LoginKind::Login, notices: true, prechecked: false };
        let queue = self.pool.login_queue.as_ref().unwrap();
        assert_eq!(
            queue.with(|queue, now| queue.enter(now + base::Span::secs(seconds), applicant)),
            Entry::Admitted
        );
    }

    async fn stop(self) {
        for worker in &self.pool.workers {
            let (done, stopped) = oneshot::channel();
            assert!(worker.mailbox.post(Command::Stop(done)).is_ok());
            within(stopped).await.unwrap();
        }
    }
}

struct Recorder(mpsc::Sender<Owned>);

impl Handler for Recorder {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        self.0.try_send(frame.into()).unwrap();
        Ok(())
    }
}

struct Provider {
    link: Link,
    frames: mpsc::Receiver<Owned>,
}

impl Provider {
    async fn next(&mut self, kind: Kind) -> Owned {
        let frame = within(self.frames.recv()).await.unwrap();
        assert_eq!(frame.meta.kind, kind);
        frame
    }

    /// Accepts the next login as session 5, after a push to it. Returns its sid.
    async fn accept(&mut self, client: &mut Client) -> u64 {
        let call = self.next(session::ATTACH).await;
        let sid = Attach::decode(call.body).unwrap().link_sid;
        self.link.notice(link::SEND, &sid.to_le_bytes(), &news(0)).unwrap();
        let result = Some(LoginResult { session: 5, ..LoginResult::default() });
        self.link.reply(call.meta.call, &Attached { result: result.clone(), ..Attached::default() }).unwrap();
        assert_eq!(session::decode_result(&client.next(AUTH).await.1), result);
        assert_eq!(client.next(NEWS).await.1, [0]);
        let opened = self.next(link::OPENED).await.body;
        assert_eq!(Opened::decode(opened.clone()).unwrap().link_sid, sid);
        assert_eq!(OpenedOptions::decode(opened).unwrap().session, 5);
        sid
    }
}

fn news(number: u8) -> BytesMut {
    let mut out = BytesMut::new();
    payload::encode_frame(&mut out, NEWS, Head::PROTOCOL, |out| out.extend_from_slice(&[number]));
    out
}

struct Client(TcpStream, BytesMut);

impl Client {
    async fn request(&mut self, type_id: TypeId, body: impl FnOnce(&mut BytesMut)) {
        let mut out = BytesMut::new();
        payload::encode_frame(&mut out, type_id, Head::request(1), body);
        self.0.write_all(&out).await.unwrap();
    }

    /// Returns the result and the body of the next frame, which must have this type. Skips later queue notices.
    async fn next(&mut self, type_id: TypeId) -> (i64, Vec<u8>) {
        loop {
            let Decoded::Frame(frame) = frame::decode(&self.1, u32::MAX).unwrap() else {
                assert_ne!(within(self.0.read_buf(&mut self.1)).await.unwrap(), 0);
                continue;
            };
            let (head, body) = payload::decode(frame.payload).unwrap();
            let (received, body, len) = (frame.type_id, body.to_vec(), frame.whole.len());
            self.1.advance(len);
            if received == type_id {
                return (head.code, body);
            }
            assert_eq!(received, Queued::TYPE_ID);
        }
    }

    async fn position(&mut self) -> u32 {
        Queued::decode(&*self.next(Queued::TYPE_ID).await.1).unwrap().position
    }
}

/// The provider sends the joins and the publishes to worker 0 only.
#[tokio::test]
async fn publish_reaches_the_members_on_every_worker() {
    let gateway = Gateway::start(&Config::default(), AuthMode::Open);
    let mut providers = [gateway.provider(0).await, gateway.provider(1).await];
    let (first, mut clients) = (providers[0].link.clone(), Vec::new());
    for (worker, provider) in providers.iter_mut().enumerate() {
        let mut client = gateway.client(worker, &LoginOptions::default()).await;
        clients.push((provider.accept(&mut client).await, client));
    }
    for &(link_sid, _) in &clients {
        let join = Membership { link_sid, join: vec!["world".into()], leave: Vec::new() };
        first.notice(session::MEMBERSHIP, &[], &join.encode_to_vec()).unwrap();
    }
    for number in 1..=200 {
        first.notice(session::PUBLISH, b"world", &news(number)).unwrap();
        first.notice(session::PUBLISH, b"other", &news(0)).unwrap();
    }
    for (_, mut client) in clients {
        for number in 1..=200 {
            assert_eq!(client.next(NEWS).await.1, [number]);
        }
    }
    gateway.stop().await;
}

#[tokio::test]
async fn refused_resume_counts_as_a_failed_login() {
    let gateway = Gateway::start(&Config::default(), AuthMode::Open);
    let mut provider = gateway.provider(0).await;
    let secret = bytes::Bytes::from(vec![1; session::SECRET_BYTES]);
    let resume = Resume { session: 5, secrets: vec![secret.clone()], next_secret: secret, received: 0 };
    let options = LoginOptions { resume: Some(resume), ..LoginOptions::default() };
    let mut client = gateway.client(0, &options).await;
    let call = provider.next(session::ATTACH).await.meta.call;
    provider.link.refuse(call, &code::BUSY, "").unwrap();
    assert_eq!(client.next(AUTH).await.0, code::BUSY.result());
    let auth = Auth { account: b"ann", ..Auth::default() };
    client.request(AUTH, |out| session::encode_auth(&auth, &options, out)).await;
    let call = provider.next(session::ATTACH).await.meta.call;
    provider.link.refuse(call, &code::RESUME_REFUSED, "").unwrap();
    assert_eq!(client.next(AUTH).await.0, code::RESUME_REFUSED.result());
    assert_eq!(gateway.gate.failures()["RESUME_REFUSED"], 1);
    drop(client);
    gateway.stop().await;
}

/// One unauthenticated connection is allowed, so waiting clients must not count as such.
#[tokio::test]
async fn login_queue_is_shared_by_the_workers() {
    let mut config = Config::default();
    let queue = &mut config.login_queue;
    (queue.logins_per_second, queue.logins_burst, queue.waiting_max) = (1, 1, 3);
    let gateway = Gateway::start(&config, AuthMode::Open);
    let options = LoginOptions { queue_notices: true, ..LoginOptions::default() };
    let mut first = gateway.client(0, &options).await;
    assert_eq!(first.next(AUTH).await.0, 0);
    gateway.use_up_logins(3);
    let mut waiting = Vec::new();
    for position in 1..=3 {
        let mut client = gateway.client(position as usize % 2, &options).await;
        assert_eq!(client.position().await, position);
        waiting.push(client);
    }
    let mut refused = gateway.client(0, &options).await;
    assert_eq!(refused.next(AUTH).await.0, code::LOGIN_QUEUE_FULL.result());
    waiting.remove(1);
    waiting[1].request(handshake::KEEP_ALIVE, |out| out.extend_from_slice(&[0])).await;
    waiting[1].next(handshake::KEEP_ALIVE).await;
    while waiting[1].position().await == 3 {}
    for mut client in waiting {
        assert_eq!(client.next(AUTH).await.0, 0);
    }
    let status = &gateway.pool.login_queue.as_ref().unwrap().status()["logins"];
    assert_eq!([&status["waiting"], &status["abandoned"]], [0, 1]);
    drop((first, refused));
    gateway.stop().await;
}

/// A credential may be single-use, so a full queue must refuse the login before the authenticator sees it.
#[tokio::test]
async fn full_queue_refuses_before_verification() {
    let mut config = Config::default();
    let queue = &mut config.login_queue;
    (queue.logins_per_second, queue.logins_burst, queue.waiting_max) = (1, 1, 0);
    let gateway = Gateway::start(&config, AuthMode::Module { timeout: TIMEOUT });
    let mut provider = gateway.provider(0).await;
    gateway.use_up_logins(60);
    let mut client = gateway.client(0, &LoginOptions::default()).await;
    assert_eq!(client.next(AUTH).await.0, code::LOGIN_QUEUE_FULL.result());
    assert!(provider.frames.try_recv().is_err());
    drop(client);
    gateway.stop().await;
}
