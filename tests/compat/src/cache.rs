//! An in-process global cache on a given data directory, and a minimal provider that speaks its protocol.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use base::{Epoch, Generation, NodeId, RequestId};
use global_cache::config::{Grants, Mode};
use global_cache::{Config, Env, Server};
use net::hello::{self, LocalIdentity, Proof, Role};
use net::link::{Closed, Handler, Link};
use net::{Security, Tcp};
use node::config::Time;
use prost::Message;
use tokio::sync::mpsc;
use wire::cache::{self, Acquire, Grant, message};
use wire::node::{Frame, Owned};

use crate::{CLUSTER, TIMEOUT, retry, single_member};

/// The node ID stored in the fixtures.
pub const NODE: &str = "global-cache-1";

/// Starts a Raft group of one member that replicates every grant.
pub async fn start(data_dir: &Path, epoch: u64) -> Result<Server> {
    let config = Config {
        listen: net::port::reserve()?,
        mode: Mode::Raft,
        grants: Grants::Replicated,
        raft: single_member(NODE, data_dir)?,
        grace: Some(Time::secs(0)),
        // The providers never renew their leases, and must not be evicted during a test.
        eviction: Time::secs(3_600),
        ..Config::default()
    };
    let (cluster, node) = (CLUSTER.to_owned(), NodeId::new(NODE)?);
    let env = Env { cluster, node, epoch: Epoch(epoch), security: Security::Insecure };
    Ok(global_cache::start(&config, env).await?)
}

/// A provider's session.
pub struct Provider {
    pub welcome: message::Welcome,
    link: Link,
    frames: mpsc::Receiver<Owned>,
    requests: u64,
}

struct Inbound(mpsc::Sender<Owned>);

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        // A frame that does not fit is dropped, and the caller that waits for it times out.
        drop(self.0.try_send(frame.into()));
        Ok(())
    }
}

impl Provider {
    /// Logs in, retrying until the server has become the leader.
    pub async fn login(server: &Server, node: &str, epoch: u64) -> Result<Self> {
        retry(async || Self::try_login(server, node, epoch).await).await
    }

    async fn try_login(server: &Server, node: &str, epoch: u64) -> Result<Self> {
        let mut stream = Tcp::dial(&server.addr.to_string()).await?;
        let (cluster, node) = (CLUSTER.to_owned(), NodeId::new(node)?);
        let identity = LocalIdentity { cluster, node, role: Role::Provider, epoch: Epoch(epoch), worker: 0 };
        let peer =
            hello::offer(&mut stream, &Proof::Loopback(server.addr), &identity, &[Role::Arbiter]).await?;
        let (mut read, write) = tokio::io::split(stream);
        let link = Link::new(peer, Generation(1), write);
        tokio::spawn(net::outbox::drive(link.outbox.clone()));
        let ((sender, frames), reader) = (mpsc::channel(64), link.clone());
        tokio::spawn(async move {
            net::link::run(&reader, &mut read, &mut vec![0; 65_536], &mut Inbound(sender)).await;
        });
        let storages = vec![message::Storage { backend: "postgres".to_owned(), id: vec![7; 16].into() }];
        let welcome = link.call(cache::LOGIN, &message::Login { storages }, TIMEOUT).await?;
        Ok(Self { welcome, link, frames, requests: 0 })
    }

    /// Acquires a record, and returns the grant with the evictions that it reports.
    pub async fn acquire(&mut self, key: &str, mode: u8) -> Result<(Grant, Vec<message::Eviction>)> {
        self.requests += 1;
        let mut body = Vec::new();
        Acquire { request: RequestId(self.requests), want: mode, have: 0, key: key.as_bytes() }
            .encode(&mut body);
        self.link.notice(cache::ACQUIRE, &[], &body)?;
        let frame = tokio::time::timeout(TIMEOUT, self.frames.recv()).await?.context("connection closed")?;
        ensure!(frame.meta.kind == cache::GRANT, "failed to acquire {key}: received {:?}", frame.meta.kind);
        Ok((Grant::decode(&frame.head)?, message::Evictions::decode(frame.body)?.evictions))
    }
}
