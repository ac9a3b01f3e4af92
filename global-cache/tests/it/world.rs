//! Test helpers: a global cache and scripted providers.

use std::time::Duration;

use base::{Epoch, Generation, NodeId, RequestId};
use global_cache::Config;
use global_cache::server::{self, Env, Server};
use net::calls::CallError;
use net::hello::{self, LocalIdentity, Proof, Role};
use net::link::{Closed, Handler, Link};
use net::{Network, Security, outbox};
use node::config::Time;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use wire::cache::{self, Acquire, Deny, Grant, Reduce, Reduced, message, mode};
use wire::node::{Frame, Owned};

/// The timeout of every step.
pub const TIMEOUT: Duration = Duration::from_secs(10);

pub async fn within<F: Future>(future: F) -> F::Output {
    tokio::time::timeout(TIMEOUT, future).await.expect("it takes too long")
}

/// Any port, no grace.
pub fn config() -> Config {
    Config { listen: net::port::reserve().unwrap(), grace: Some(Time::secs(0)), ..Config::default() }
}

pub async fn global_cache(config: &Config) -> Server {
    let node = NodeId::new("global-cache-1").unwrap();
    let env = Env { cluster: "test".into(), node, epoch: Epoch(7), security: Security::Insecure };
    server::start(config, env).await.unwrap()
}

/// A provider's connection.
pub struct Provider {
    pub link: Link,
    words: mpsc::Receiver<Owned>,
    pub ended: JoinHandle<String>,
}

struct Inbound(mpsc::Sender<Owned>);

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        self.0.try_send(frame.into()).expect("the test must read its messages");
        Ok(())
    }
}

/// A message from the global cache.
#[derive(Debug, PartialEq, Eq)]
pub enum Received {
    Grant(Grant, Vec<message::Eviction>),
    Deny(Deny),
    Reduce(Reduce),
    Held(cache::Held),
}

impl Provider {
    /// Connects without logging in.
    pub async fn dial(global_cache: &Server, node: &str, epoch: u64) -> Self {
        Self::dial_as(Role::Provider, global_cache, node, epoch).await
    }

    pub async fn dial_as(role: Role, global_cache: &Server, node: &str, epoch: u64) -> Self {
        let mut stream = Network::machine().connect(&global_cache.addr.to_string()).await.unwrap();
        let (cluster, node) = ("test".to_owned(), NodeId::new(node).unwrap());
        let ours = LocalIdentity { cluster, node, role, epoch: Epoch(epoch), worker: 0 };
        let proof = Proof::Loopback(global_cache.addr);
        let peer = within(hello::offer(&mut stream, &proof, &ours, &[Role::Arbiter])).await.unwrap();
        let (mut read, write) = tokio::io::split(stream);
        let link = Link::new(peer, Generation(1), write);
        tokio::spawn(outbox::drive(link.outbox.clone()));
        let (sender, words) = mpsc::channel(10_000);
        let running = link.clone();
        let ended = tokio::spawn(async move {
            net::link::run(&running, &mut read, &mut vec![0; 65_536], &mut Inbound(sender)).await.to_string()
        });
        Self { link, words, ended }
    }

    pub async fn login(&self, storages: Vec<message::Storage>) -> Result<message::Welcome, CallError> {
        self.link.call(cache::LOGIN, &message::Login { storages }, TIMEOUT).await
    }

    /// Connects and logs in.
    pub async fn join(global_cache: &Server, node: &str, epoch: u64) -> Self {
        let provider = Self::dial(global_cache, node, epoch).await;
        provider.login(Vec::new()).await.unwrap();
        provider
    }

    pub fn ask(&self, request: u64, want: u8, have: u64, key: &[u8]) {
        let mut body = Vec::new();
        Acquire { request: RequestId(request), want, have, key }.encode(&mut body);
        self.link.notice(cache::ACQUIRE, &[], &body).unwrap();
    }

    pub fn reduced(&self, key: &[u8], seq: u64, to: u8, flushed: u64) {
        let head = Reduced { record: cache::record(key), seq, to, flushed }.encode();
        self.link.notice(cache::REDUCED, &head, &[]).unwrap();
    }

    /// Releases a record with its value.
    pub fn pass(&self, key: &[u8], seq: u64, value: &[u8]) {
        let head = Reduced { record: cache::record(key), seq, to: mode::INVALID, flushed: 1 }.encode();
        self.link.notice(cache::REDUCED, &head, value).unwrap();
    }

    /// Waits for a grant, and returns its value.
    pub async fn granted_value(&mut self) -> Vec<u8> {
        let frame = within(self.words.recv()).await.expect("the connection is open");
        assert_eq!(frame.meta.kind, cache::GRANT);
        // Earlier releases decode the body only as evictions.
        <message::Evictions as prost::Message>::decode(&frame.body[..]).unwrap();
        <message::GrantOptions as prost::Message>::decode(frame.body).unwrap().value.to_vec()
    }

    pub async fn recv(&mut self) -> Received {
        let frame = within(self.words.recv()).await.expect("the connection is open");
        match frame.meta.kind {
            cache::GRANT => {
                let evictions = <message::Evictions as prost::Message>::decode(frame.body).unwrap();
                Received::Grant(Grant::decode(&frame.head).unwrap(), evictions.evictions)
            }
            cache::DENY => Received::Deny(Deny::decode(&frame.head).unwrap()),
            cache::REDUCE => Received::Reduce(Reduce::decode(&frame.head).unwrap()),
            cache::REASSERTED => {
                let mut held = None;
                cache::held(&frame.body, |one| held = Some(one)).unwrap();
                Received::Held(held.unwrap())
            }
            kind => panic!("{kind:?}"),
        }
    }

    pub async fn granted(&mut self) -> Grant {
        match self.recv().await {
            Received::Grant(grant, _) => grant,
            other => panic!("{other:?}"),
        }
    }

    /// Waits for a denial, and returns its request ID and code.
    pub async fn denied(&mut self) -> (u64, &'static str) {
        match self.recv().await {
            Received::Deny(deny) => (deny.request, wire::Code::find(deny.code).unwrap().name),
            other => panic!("{other:?}"),
        }
    }

    /// Acquires a record in Modify and waits for the grant.
    pub async fn modify(&mut self, request: u64, key: &[u8]) -> Grant {
        self.ask(request, mode::MODIFY, 0, key);
        self.granted().await
    }
}
