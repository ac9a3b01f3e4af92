//! A provider's session with a global cache in another thread, over real sockets.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, Fence, Mono, NodeId};
use bytes::Bytes;
use global_cache::{Config, Env as ServerEnv, Server};
use net::{Security, Tcp};
use node::Clock;
use node::config::Time;
use parking_lot::Mutex;
use store::StoreId;
use tables::global_cache_client::client::{Addresses, Client, Env};
use tables::{Arbiter, ArbiterListener, FromArbiter, Mode, ToArbiter};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use wire::code;

/// Upper bound for any wait.
const PATIENCE: Duration = Duration::from_secs(20);

async fn within<F: Future>(future: F) -> F::Output {
    tokio::time::timeout(PATIENCE, future).await.expect("it takes too long")
}

/// Any port, no grace, and a lease of a second.
fn config() -> Config {
    Config {
        listen: net::port::reserve().unwrap(),
        grace: Some(Time::secs(0)),
        renew: Time::millis(100),
        self_release: Time::millis(1_000),
        flush: Time::millis(500),
        ping: Time::millis(50),
        eviction: Time::millis(2_600),
        ..Config::default()
    }
}

/// The default lease, for sessions that must not expire on a busy machine.
fn patient() -> Config {
    Config { listen: net::port::reserve().unwrap(), grace: Some(Time::secs(0)), ..Config::default() }
}

async fn global_cache(config: &Config, epoch: u64) -> Server {
    let node = NodeId::new("global-cache-1").unwrap();
    let env = ServerEnv { cluster: "test".into(), node, epoch: Epoch(epoch), security: Security::Insecure };
    global_cache::start(config, env).await.unwrap()
}

/// A listener call made by the session.
#[derive(Debug, PartialEq)]
enum Call {
    Message(FromArbiter),
    Opened(Fence),
    Reopened(Fence),
    Resumed,
    Extended,
    Released,
    Lost,
}

/// Records listener calls.
struct Recorder {
    calls: mpsc::UnboundedSender<Call>,
    held: Mutex<Vec<ToArbiter>>,
}

impl Recorder {
    fn note(&self, call: Call) {
        // A test that has ended listens no more.
        let _ = self.calls.send(call);
    }
}

impl ArbiterListener for Recorder {
    fn receive(&self, words: &mut Vec<FromArbiter>, _: std::collections::BTreeMap<usize, bytes::Bytes>) {
        words.drain(..).for_each(|word| self.note(Call::Message(word)));
    }

    fn opened(&self, epoch: Epoch, fence: Fence, until: Mono) {
        assert!(epoch == fence.epoch && until > Mono::ZERO);
        self.note(Call::Opened(fence));
    }

    fn reopened(&self, _epoch: Epoch, fence: Fence) -> Vec<ToArbiter> {
        self.note(Call::Reopened(fence));
        self.held.lock().clone()
    }

    fn resumed(&self) {
        self.note(Call::Resumed);
    }

    fn extended(&self, _until: Mono) {
        self.note(Call::Extended);
    }

    fn released(&self) {
        self.note(Call::Released);
    }

    fn lost(&self) {
        self.note(Call::Lost);
    }
}

struct Provider {
    client: Client,
    recorder: Arc<Recorder>,
    calls: mpsc::UnboundedReceiver<Call>,
}

impl Provider {
    fn start(addr: SocketAddr, node: &str, epoch: u64) -> Self {
        Self::with(Addresses::Listed(vec![addr.to_string()]), node, epoch, Vec::new())
    }

    fn with(addresses: Addresses, node: &str, epoch: u64, storages: Vec<(String, StoreId)>) -> Self {
        let (cluster, node) = ("test".to_owned(), NodeId::new(node).unwrap());
        let (security, clock, epoch) = (Security::Insecure, Clock::start(), Epoch(epoch));
        let client = Client::new(Env { cluster, node, epoch, security, clock, storages, place: addresses });
        let (sender, calls) = mpsc::unbounded_channel();
        let recorder = Arc::new(Recorder { calls: sender, held: Mutex::default() });
        client.start(recorder.clone()).unwrap();
        Self { client, recorder, calls }
    }

    /// The next call, renewals left out.
    async fn call(&mut self) -> Call {
        loop {
            match within(self.calls.recv()).await.expect("the session goes on") {
                Call::Extended => {}
                call => return call,
            }
        }
    }

    async fn opened(&mut self) -> Fence {
        match self.call().await {
            Call::Opened(fence) => fence,
            other => panic!("{other:?}"),
        }
    }

    fn say(&self, word: ToArbiter) {
        self.client.say(&mut vec![word]);
        self.client.send();
    }

    fn ask(&self, request: u64, key: &'static [u8]) {
        self.say(ToArbiter::Ask { request, want: Mode::Modify, have: 0, key: Bytes::from_static(key) });
    }

    /// The number of the grant that answers the next request.
    async fn granted(&mut self) -> u64 {
        match self.call().await {
            Call::Message(FromArbiter::Granted { mode: Mode::Modify, seq, .. }) => seq,
            other => panic!("{other:?}"),
        }
    }
}

/// How a relay treats its connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Relaying {
    On,
    Frozen,
    Disconnected,
}

/// A TCP relay to the global cache that can be cut or frozen.
struct Relay {
    addr: SocketAddr,
    mode: watch::Sender<Relaying>,
}

impl Relay {
    fn new(to: SocketAddr) -> Self {
        let listener: TcpListener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let addr = listener.local_addr().unwrap();
        let (mode, modes) = watch::channel(Relaying::On);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(relay(stream, to, modes.clone()));
            }
        });
        Self { addr, mode }
    }
}

async fn relay(mut near: TcpStream, to: SocketAddr, mut modes: watch::Receiver<Relaying>) {
    if *modes.borrow() == Relaying::Disconnected {
        return;
    }
    let mut far = Tcp::dial(&to.to_string()).await.unwrap();
    loop {
        let mode = *modes.borrow_and_update();
        tokio::select! {
            biased;
            changed = modes.changed() => if changed.is_err() { return },
            _ = tokio::io::copy_bidirectional(&mut near, &mut far), if mode == Relaying::On => return,
        }
        if *modes.borrow() == Relaying::Disconnected {
            return;
        }
    }
}

#[tokio::test]
async fn record_is_acquired_granted_and_transferred() {
    let global_cache = global_cache(&patient(), 7).await;
    let mut a = Provider::start(global_cache.addr, "game-1", 1);
    let mut b = Provider::start(global_cache.addr, "game-2", 2);
    let fence = a.opened().await;
    b.opened().await;
    a.ask(1, b"role/1");
    let seq = a.granted().await;
    b.ask(9, b"role/1");
    let Call::Message(FromArbiter::Reduce { record, seq: of, to, .. }) = a.call().await else {
        panic!("not asked")
    };
    assert_eq!((record, of, to), (wire::cache::record(b"role/1"), seq, Mode::Invalid));
    a.say(ToArbiter::Refused { record, seq, until: base::Span::millis(1) });
    a.say(ToArbiter::Reduced { record, seq, to: Mode::Invalid, flushed: 40 });
    match b.call().await {
        Call::Message(FromArbiter::Granted { request: 9, version_min: 40, must_reload: true, .. }) => {}
        other => panic!("{other:?}"),
    }
    let status = a.client.status();
    assert!(status.connected && status.fence == Some(fence) && !status.outlived, "{status:?}");
    assert!(status.left > base::Span::ZERO && status.words_dropped == 0, "{status:?}");
    // A large call is split into frames within the size and count limits, in order.
    for (first, width) in [(100, 1_000), (10_000, 1)] {
        let key = |request: u64| Bytes::from(format!("{request:0width$}"));
        let ask = |request| ToArbiter::Ask { request, want: Mode::Modify, have: 0, key: key(request) };
        a.client.say(&mut (first..first + 5_000).map(ask).collect());
        a.client.send();
        for request in first..first + 5_000 {
            match a.call().await {
                Call::Message(FromArbiter::Granted { request: granted, .. }) => assert_eq!(granted, request),
                other => panic!("{other:?}"),
            }
        }
    }
}

#[tokio::test]
async fn unsendable_messages_are_dropped_and_counted() {
    let global_cache = global_cache(&patient(), 7).await;
    let (addresses, known) = watch::channel(Vec::new());
    let mut a = Provider::with(Addresses::Watched(known), "game-1", 1, Vec::new());
    a.ask(1, b"role/1");
    assert_eq!(a.client.status().words_dropped, 1);
    addresses.send_replace(vec![global_cache.addr.to_string()]);
    a.opened().await;
    a.ask(2, b"");
    a.ask(3, b"role/3");
    a.granted().await;
    assert_eq!(a.client.status().words_dropped, 2);
}

#[tokio::test]
async fn session_resumes_after_disconnect() {
    let global_cache = global_cache(&patient(), 7).await;
    let relay = Relay::new(global_cache.addr);
    let mut a = Provider::start(relay.addr, "game-1", 1);
    let fence = a.opened().await;
    a.ask(1, b"role/1");
    let seq = a.granted().await;
    relay.mode.send_replace(Relaying::Disconnected);
    // A reduce request sent meanwhile arrives when the session resumes.
    let mut b = Provider::start(global_cache.addr, "game-2", 2);
    b.opened().await;
    b.ask(1, b"role/1");
    relay.mode.send_replace(Relaying::On);
    assert_eq!(a.call().await, Call::Resumed);
    let Call::Message(FromArbiter::Reduce { seq: of, .. }) = a.call().await else { panic!("not asked") };
    assert_eq!((of, a.client.status().fence), (seq, Some(fence)));
}

#[tokio::test]
async fn grants_are_reasserted_after_restart() {
    // The reassertions take two seconds of CPU time, which on a busy machine outlasts the default lease.
    let config = Config { self_release: Time::secs(15), eviction: Time::secs(30), ..patient() };
    let before = global_cache(&config, 7).await;
    let addr = before.addr;
    let mut a = Provider::start(addr, "game-1", 1);
    a.opened().await;
    let record = wire::cache::record(b"role/1");
    // More than one frame of them.
    let word = |record| ToArbiter::Reassert { record, mode: Mode::Modify };
    *a.recorder.held.lock() = (0..5_000).map(|n| word(record.wrapping_add(n))).collect();
    before.stop().await;
    let after = global_cache(&Config { listen: addr, grace: Some(Time::secs(30)), ..config }, 8).await;
    assert_eq!(a.call().await, Call::Reopened(Fence::new(Epoch(8), 1)));
    for n in 0..5_000 {
        match within(a.calls.recv()).await.unwrap() {
            // Commits rest until the last one.
            Call::Message(FromArbiter::Reasserted { record: of, seq: Some(_) }) => {
                assert_eq!(of, record.wrapping_add(n))
            }
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(within(a.calls.recv()).await, Some(Call::Extended));
    within(after.statuses().wait_for(|status| status.keys == 5_000)).await.unwrap();
}

/// A session whose records were dropped is not resumed, although the global cache still has it. It is evicted
/// first.
#[tokio::test]
async fn unresponsive_cache_leads_to_a_new_session() {
    let global_cache = global_cache(&config(), 7).await;
    let relay = Relay::new(global_cache.addr);
    let mut a = Provider::start(relay.addr, "game-1", 1);
    let first = a.opened().await;
    relay.mode.send_replace(Relaying::Frozen);
    assert_eq!(a.call().await, Call::Released);
    assert_eq!(a.call().await, Call::Lost);
    assert_eq!(a.client.status().left, base::Span::ZERO);
    // Delayed messages now arrive and renew the abandoned lease.
    relay.mode.send_replace(Relaying::On);
    let second = a.opened().await;
    assert!(second > first, "{second}");
}

#[tokio::test]
async fn other_storage_is_rejected_until_others_leave() {
    let global_cache = global_cache(&patient(), 7).await;
    let addresses = || Addresses::Listed(vec![global_cache.addr.to_string()]);
    let storage = |id| vec![("sled".to_owned(), StoreId(id))];
    let mut a = Provider::with(addresses(), "game-1", 1, storage(1));
    a.opened().await;
    let mut b = Provider::with(addresses(), "game-2", 2, storage(2));
    while b.client.status().refused != Some(code::OTHER_STORAGE.number) {
        // Sleep: a rejection is visible only by polling the status.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(b.calls.try_recv().is_err() && !b.client.status().connected);
    within(a.client.leave()).await;
    b.opened().await;
    assert_eq!(b.client.status().refused, None);
}

#[tokio::test]
async fn newer_instance_supersedes_the_client() {
    let global_cache = global_cache(&patient(), 7).await;
    let mut before = Provider::start(global_cache.addr, "game-1", 1);
    before.opened().await;
    let mut after = Provider::start(global_cache.addr, "game-1", 2);
    after.opened().await;
    assert_eq!(before.call().await, Call::Lost);
    within(before.client.outlived()).await;
    assert!(before.client.status().outlived && !before.client.status().connected);
}

#[tokio::test]
async fn leave_releases_all_records_at_once() {
    let global_cache = global_cache(&patient(), 7).await;
    let mut a = Provider::start(global_cache.addr, "game-1", 1);
    a.opened().await;
    a.ask(1, b"role/1");
    a.granted().await;
    within(a.client.leave()).await;
    assert_eq!(a.call().await, Call::Lost);
    within(global_cache.statuses().wait_for(|status| status.sessions == 0)).await.unwrap();
    let mut b = Provider::start(global_cache.addr, "game-2", 2);
    b.opened().await;
    b.ask(1, b"role/1");
    b.granted().await;
}

/// A fence that the storage has rejected is not used again.
#[tokio::test]
async fn an_abandoned_session_is_followed_by_another() {
    let global_cache = global_cache(&patient(), 7).await;
    let mut a = Provider::start(global_cache.addr, "game-1", 1);
    let first = a.opened().await;
    a.client.abandon();
    assert_eq!(a.call().await, Call::Lost);
    assert!(a.opened().await > first);
}
