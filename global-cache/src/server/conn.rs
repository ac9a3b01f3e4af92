//! A provider's connection: handshake, login and requests.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;

use base::{Epoch, Fence, Generation, NodeId, RequestId, Span};
use net::admission::HandshakeLimit;
use net::hello::{self, HELLO_TIMEOUT, HelloError, LocalIdentity, Role};
use net::link::{self, Closed, Handler, IgnoreFrames, Link};
use net::tls::HANDSHAKE_TIMEOUT;
use net::{Peer, Secured, Security};
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use wire::cache::{self, Reduced, Refused, message};
use wire::code;
use wire::node::Frame;

use super::groups::ShardConnection;
use super::hub::Hub;
use super::storage_check::{self, MARKS_MAX, Provider};
use crate::lock_manager::{self, AcquireRequest, Event, Key, Mode, Seq, SessionId, SessionInfo, Storage};

/// Admission settings for incoming connections.
#[derive(Debug, Clone)]
pub(super) struct Admission {
    pub ours: LocalIdentity,
    pub security: Security,
    pub strangers: HandshakeLimit,
    /// This node's shard.
    pub group: Rc<str>,
    /// The accepted roles. Other global cache nodes are accepted only in Raft mode.
    pub roles: &'static [Role],
}

impl Admission {
    /// `group` is the shard name in Raft mode.
    pub fn new(
        ours: LocalIdentity,
        security: Security,
        strangers: HandshakeLimit,
        group: Option<&String>,
    ) -> Self {
        let roles: &[Role] =
            if group.is_some() { &[Role::Provider, Role::Arbiter] } else { &[Role::Provider] };
        Self { ours, security, strangers, group: group.map_or("", String::as_str).into(), roles }
    }
}

/// Bytes that one read may bring.
const SCRATCH_BYTES: usize = 64 * 1024;
/// Responses are flushed after this many acquires of one message, so that the provider can proceed.
const EARLY_FLUSH: usize = 256;

/// The largest epoch that a provider may report. Databases store epochs as signed integers.
const EPOCH_MAX: u64 = 1 << 62;

/// Accepts a connection and spawns its task.
pub(super) fn open<S>(hub: &Rc<Hub>, admission: &Admission, stream: S, addr: SocketAddr)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (hub, group) = (hub.clone(), admission.group.clone());
    welcome(admission, stream, addr, async move |stream, peer| {
        let (read, write) = tokio::io::split(stream);
        let (conn, role) = (hub.generation(), peer.role);
        let link = Link::new(peer, conn, write);
        if role == Role::Arbiter {
            let handler = ShardConnection { hub: hub.clone(), conn, link: link.clone(), group, begun: None };
            return serve(hub, link, read, handler).await;
        }
        link.probe_path();
        let (asked, storages, checking) = Default::default();
        let inbound = Inbound { hub: hub.clone(), conn, link: link.clone(), asked, storages, checking };
        serve(hub, link, read, inbound).await;
    });
}

/// Accepts a connection only to redirect it to `leader`, which is empty if unknown.
pub(super) fn redirect<S>(admission: &Admission, stream: S, addr: SocketAddr, leader: String)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    welcome(admission, stream, addr, async move |stream, peer| {
        let (mut read, write) = tokio::io::split(stream);
        let link = Link::new(peer, Generation(0), write);
        link.goodbye(&code::NOT_LEADER, &leader);
        // Wait for the peer to close.
        let (mut scratch, mut handler) = (vec![0; 1_024], IgnoreFrames::default());
        let served = link::serve(&link, &mut read, &mut scratch, &mut handler);
        let _ = tokio::time::timeout(HELLO_TIMEOUT, served).await;
    });
}

/// Spawns a task that authenticates the peer and then runs `then`.
fn welcome<S, F>(admission: &Admission, stream: S, addr: SocketAddr, then: F)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    F: AsyncFnOnce(Secured<S>, Peer) + 'static,
{
    let slot = match admission.strangers.enter(addr.ip()) {
        Ok(slot) => slot,
        Err(full) => {
            turned_away(full.label());
            return tracing::debug!(%addr, %full, "rejected a connection before its handshake");
        }
    };
    let admission = admission.clone();
    tokio::task::spawn_local(async move {
        let log = admission.strangers.log();
        let greeting =
            tokio::time::timeout(HANDSHAKE_TIMEOUT + HELLO_TIMEOUT, greet(stream, addr, &admission));
        let (stream, peer) = match greeting.await.unwrap_or(Err(HelloError::Timeout)) {
            Ok(greeted) => greeted,
            Err(error) => {
                turned_away(error.label());
                if error.is_disconnect() {
                    tracing::debug!(%addr, %error, "connection closed before its hello");
                } else if let Some(not_logged) = log.turn() {
                    tracing::warn!(%addr, %error, not_logged, "rejected a provider: handshake failed");
                }
                return;
            }
        };
        drop(slot);
        then(stream, peer).await;
    });
}

fn turned_away(cause: &'static str) {
    metrics::counter!("linkstead_arbiter_turned_away_total", "cause" => cause).increment(1);
}

async fn greet<S>(
    stream: S,
    addr: SocketAddr,
    admission: &Admission,
) -> Result<(Secured<S>, Peer), HelloError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let secured = admission.security.accept(stream, addr, HANDSHAKE_TIMEOUT).await;
    let (mut stream, proof) = secured.map_err(HelloError::Tls)?;
    let peer = hello::accept(&mut stream, &proof, &admission.ours, admission.roles).await?;
    Ok((stream, peer))
}

async fn serve<R: AsyncRead + Unpin>(hub: Rc<Hub>, link: Link, mut read: R, mut inbound: impl Handler) {
    let (node, role, conn) = (link.peer.node.clone(), link.peer.role.as_str(), link.generation);
    hub.opened(link.clone());
    let mut scratch = vec![0; SCRATCH_BYTES];
    let closed = link::serve(&link, &mut read, &mut scratch, &mut inbound).await;
    tracing::info!(%node, role, %closed, "connection to the global cache closed");
    // The session stays, and can be resumed until its lease expires.
    hub.closed(conn);
}

struct Inbound {
    hub: Rc<Hub>,
    conn: Generation,
    link: Link,
    /// The records of the current ACQUIRE.
    asked: Vec<Key>,
    /// The storages of its login.
    storages: Vec<Storage>,
    /// Whether its storage check is running.
    checking: Rc<Cell<bool>>,
}

impl Inbound {
    fn session(&self) -> Result<SessionId, Closed> {
        let text = || "log in first".to_owned();
        self.hub
            .session(self.conn)
            .ok_or_else(|| Closed::Refused { code: &code::NOT_LOGGED_IN, text: text() })
    }

    fn login(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let login = message::Login::decode(frame.body).map_err(|error| unreadable(&error))?;
        let storage = |storage: message::Storage| {
            let id = storage.id.as_ref().try_into().map(u128::from_be_bytes);
            let id = id.map_err(|_| unreadable(&"a storage ID must have 16 bytes"))?;
            Ok(Storage { backend: storage.backend, id })
        };
        let long = |storage: &message::Storage| storage.backend.len() > cache::BACKEND_BYTES_MAX;
        if login.storages.len() > cache::STORAGES_MAX || login.storages.iter().any(long) {
            let (most, bytes) = (cache::STORAGES_MAX, cache::BACKEND_BYTES_MAX);
            let text = format!("a provider has at most {most} storages, with names of at most {bytes} bytes");
            return Err(refused(&code::LIMIT, &text));
        }
        let storages: Result<Vec<_>, Closed> = login.storages.into_iter().map(storage).collect();
        let (node, epoch) = (self.link.peer.node.clone(), self.link.peer.epoch);
        let (conn, storages) = (self.conn, storages?);
        let options = message::LoginOptions::decode(frame.body).map_err(|error| unreadable(&error))?;
        if options.epoch_min > EPOCH_MAX {
            return Err(unreadable(&format!("an epoch must be at most {EPOCH_MAX}")));
        }

        // Before any change, since the epochs and fences of another cluster mean nothing here.
        if let Some(backend) = self.hub.mismatched_backend(&self.link.peer, &storages) {
            let why = lock_manager::Refused::Storage { backend };
            return Err(self.refuse(frame, why.code(), &why.to_string()));
        }
        self.check_listing(frame, |session| session.storages == storages)?;

        self.hub.require_epoch(&node, Epoch(options.epoch_min));
        self.serving()?;
        if !self.hub.checks.admits(self.hub.now(), &storages) {
            return Err(refused(&code::WARMING, &"the grace period has ended only for another storage"));
        }
        self.hub.abandon(&node, Fence::new(Epoch(options.dropped_epoch), options.dropped_session));
        self.storages.clone_from(&storages);
        self.hub.ask(self.conn, frame.meta.call, Event::Login { conn, node, epoch, storages });
        Ok(())
    }

    /// Refuses a provider whose service manager does not list this process, unless a session proves that it belongs to
    /// this cluster. With another storage, it would lock out the cluster's own providers.
    fn check_listing(&self, frame: Frame<'_>, proves: impl Fn(&SessionInfo) -> bool) -> Result<(), Closed> {
        let listing = message::Listing::decode(frame.body).map_err(|error| unreadable(&error))?;
        if !listing.unlisted || self.hub.has_session(proves) {
            return Ok(());
        }

        let text = "the provider's service manager does not list this global cache; the provider is cut off from \
                    it, or belongs to another cluster with the same node.cluster";
        Err(self.refuse(frame, &code::BAD_HELLO, text))
    }

    /// Refuses a call, and returns the reason to close the connection.
    fn refuse(&self, frame: Frame<'_>, code: &'static code::Code, text: &str) -> Closed {
        // The goodbye has the same reason.
        let _ = self.link.refuse(frame.meta.call, code, text);
        refused(code, &text)
    }

    /// Fails if the hub is being replaced. NOT_LEADER makes the provider reconnect at once.
    fn serving(&self) -> Result<(), Closed> {
        if self.hub.is_retired() { Err(refused(&code::NOT_LEADER, &"")) } else { Ok(()) }
    }

    fn provider(&self) -> Result<Provider, Closed> {
        self.session()?;
        Ok(Provider { link: self.link.clone(), storages: self.storages.clone() })
    }

    fn acquire(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let (session, now) = (self.session()?, self.hub.now());
        let hub = &self.hub;
        self.asked.clear();
        let asked = &mut self.asked;
        // The second pass reports a malformed body.
        let _ = cache::acquires(frame.body, |ask| asked.push(Key(cache::record(ask.key))));
        hub.expect(asked);
        let mut next = 0;
        let asks = cache::acquires(frame.body, |ask| {
            let (key, raw) = (asked[next], ask.key);
            next += 1;
            let have = Some(ask.have).filter(|seq| *seq > 0).map(Seq);
            // The core denies an invalid mode per request.
            let want = Mode::of_byte(ask.want).unwrap_or(Mode::Invalid);
            let ask = AcquireRequest { request: RequestId(ask.request.0), key, want, have };
            hub.acquire(now, session, ask, raw);
            if next.is_multiple_of(EARLY_FLUSH) {
                hub.flush();
            }
        });
        asks.map_err(|error| match error {
            cache::BadBody::Key(_) => refused(&code::KEY_INVALID, &error),
            _ => unreadable(&error),
        })
    }

    fn check_storage(&self, frame: Frame<'_>) -> Result<(), Closed> {
        let request = message::CheckStorage::decode(frame.body).map_err(|error| unreadable(&error))?;
        check_marks(request.mark.as_slice())?;
        let (provider, call) = (self.provider()?, frame.meta.call);
        let (hub, checking) = (self.hub.clone(), self.checking.clone());
        // A provider that does not read its replies loses its lease.
        if checking.replace(true) {
            let _ = provider.link.refuse(call, &code::BUSY, "a storage check is already running");
            return Ok(());
        }
        tokio::task::spawn_local(async move {
            let verdict = storage_check::check(&hub, &provider, request).await;
            checking.set(false);
            let _ = match verdict {
                Some(verdict) => provider.link.reply(call, &verdict),
                None => provider.link.refuse(call, &code::WARMING, "repeat the storage check later"),
            };
        });
        Ok(())
    }

    fn storage_report(&self, frame: Frame<'_>) -> Result<(), Closed> {
        let report = message::StorageReport::decode(frame.body).map_err(|error| unreadable(&error))?;
        check_marks(&report.marks)?;
        self.hub.checks.report(&self.provider()?, report.marks);
        // A provider that does not read its replies loses its lease.
        let _ = self.link.reply(frame.meta.call, &message::GraceState { warming: self.hub.status().warming });
        Ok(())
    }
}

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        self.serving()?;
        let hub = &self.hub;
        match frame.meta.kind {
            cache::LOGIN => self.login(frame)?,
            cache::CHECK_STORAGE => self.check_storage(frame)?,
            cache::STORAGE_REPORT => self.storage_report(frame)?,
            cache::JOIN => {
                let message::Join { epoch, session } =
                    message::Join::decode(frame.body).map_err(|error| unreadable(&error))?;
                let (node, conn, fence) =
                    (self.link.peer.node.clone(), self.conn, Fence::new(Epoch(epoch), session));
                self.check_listing(frame, |session| session.node == node && session.fence == fence)?;
                let join = Event::Join { conn, node, epoch: self.link.peer.epoch, fence };
                hub.ask(self.conn, frame.meta.call, join);
            }
            cache::RENEW => {
                let renewal = message::Renewal::decode(frame.body).map_err(|error| unreadable(&error))?;
                hub.set_renewal(self.conn, renewal);
                hub.ask(self.conn, frame.meta.call, Event::Renew { session: self.session()? });
            }
            cache::BYE => hub.ask(self.conn, frame.meta.call, Event::Bye { session: self.session()? }),
            cache::EXITED => {
                hub.exited(&self.link.peer.node, self.link.peer.epoch);
                self.link.goodbye(&code::SUPERSEDED, "the incarnation has no session any more");
            }
            cache::ACQUIRE => self.acquire(frame)?,
            cache::REDUCED => {
                let Reduced { record, seq, to, flushed } =
                    Reduced::decode(frame.head).map_err(|error| unreadable(&error))?;
                let to = Mode::of_byte(to).ok_or_else(|| unreadable(&format!("unknown mode {to}")))?;
                let (session, key, seq) = (self.session()?, Key(record), Seq(seq));
                hub.reduced(Event::Reduced { session, key, seq, to, flushed }, key, frame.body);
            }
            cache::REFUSED => {
                let Refused { record, seq, until_ms } =
                    Refused::decode(frame.head).map_err(|error| unreadable(&error))?;
                let (session, until) = (self.session()?, Span::millis(until_ms.into()));
                hub.step(Event::Refused { session, key: Key(record), seq: Seq(seq), until });
            }
            cache::REASSERT => {
                let session = self.session()?;
                if frame.body.is_empty() {
                    // An empty message ends the reasserts.
                    hub.step(Event::Settled { session });
                    return Ok(());
                }
                let held = cache::held(frame.body, |held| {
                    let mode = Mode::of_byte(held.mode).unwrap_or(Mode::Invalid);
                    hub.step(Event::Reassert { session, key: Key(held.record), mode });
                });
                held.map_err(|error| unreadable(&error))?;
            }
            kind => return Err(unreadable(&format!("unexpected message kind {}", kind.0))),
        }
        Ok(())
    }

    fn batch_end(&mut self) {
        self.hub.flush();
    }
}

fn check_marks(marks: &[message::Mark]) -> Result<(), Closed> {
    if marks.len() > MARKS_MAX {
        return Err(refused(&code::LIMIT, &format!("a message has at most {MARKS_MAX} marks")));
    }
    marks.iter().try_for_each(|mark| NodeId::new(&mark.writer).map(drop).map_err(|error| unreadable(&error)))
}

fn refused(code: &'static code::Code, error: &impl std::fmt::Display) -> Closed {
    Closed::Refused { code, text: error.to_string() }
}

fn unreadable(error: &impl std::fmt::Display) -> Closed {
    refused(&code::BAD_MESSAGE, error)
}
