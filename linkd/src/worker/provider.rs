//! A provider's connection to one worker.

use std::rc::Rc;

use base::{AppVersion, Generation, LinkSid, Mono};
use bytes::Bytes;
use net::hello::{self, HELLO_TIMEOUT, HelloError, Role};
use net::link::{self, Closed, Handler, Link};
use net::tls::HANDSHAKE_TIMEOUT;
use net::{Peer, Secured};
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use wire::code;
use wire::frame::{self, BadFrame, Decoded, PAYLOAD_BYTES_CEILING};
use wire::link::message::{LoadOptions, Move, Released};
use wire::link::{
    ANNOUNCE, BIND, BROADCAST, CHECK, DISABLE, KICK, LOAD, MOVE, RELEASED, SEND, SUBSCRIBE, UNBIND,
    USER_STATE, UserState, broadcast_version,
};
use wire::node::{Frame, Kind};
use wire::payload::{self, Family, Head};
use wire::session::message::Membership;
use wire::session::{CHANNEL_BYTES_MAX, MEMBERSHIP, PUBLISH};

use super::PendingProvider;
use super::state::Worker;
use crate::acceptor::provider_refused;
use crate::router::attach::SessionEvent;
use crate::router::channels::Publish;
use crate::router::{Event, Loss, Pushed, Request, RequestKey};

/// Starts the task that authenticates a provider's connection and then serves it.
pub fn open<S>(worker: &Rc<Worker>, stream: S, guest: PendingProvider)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let worker = worker.clone();
    tokio::task::spawn_local(async move {
        let (addr, conn, log) = (guest.addr, guest.conn, guest.place.log());
        // Also bounds a peer that never reads its refusal.
        let greeting = tokio::time::timeout(HANDSHAKE_TIMEOUT + HELLO_TIMEOUT, greet(stream, guest));
        let (stream, peer) = match greeting.await.unwrap_or(Err(HelloError::Timeout)) {
            Ok(greeted) => greeted,
            Err(error) => {
                provider_refused(error.label());
                if error.is_disconnect() {
                    tracing::debug!(%addr, %error, "connection closed before its hello");
                } else if let Some(not_logged) = log.turn() {
                    tracing::warn!(%addr, %error, not_logged, "provider handshake failed; closing the connection");
                }
                return;
            }
        };
        let (read, write) = tokio::io::split(stream);
        serve(worker, Link::new(peer, conn, write), read).await;
    });
}

/// Runs the TLS handshake and the hello, then releases the pending-handshake slot.
async fn greet<S>(stream: S, guest: PendingProvider) -> Result<(Secured<S>, Peer), HelloError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let PendingProvider {
        addr,
        wanted,
        workers,
        ours,
        security,
        directory: service_manager,
        place: _place,
        ..
    } = guest;

    let secured = security.accept(stream, addr, HANDSHAKE_TIMEOUT).await;
    let (mut stream, proof) = secured.map_err(HelloError::Tls)?;
    let accepted = hello::accept_with_options(&mut stream, &proof, &ours, &[Role::Provider], |peer| {
        if peer.worker != wanted {
            return Err(format!("the preface asks for worker {wanted} and the hello for {}", peer.worker));
        }
        match usize::try_from(wanted) {
            Ok(index) if index < workers => Ok(()),
            _ => Err(format!("there is no worker {wanted}; this linkd has 0 to {}", workers - 1)),
        }
    });

    let (peer, _) = accepted.await?;
    service_manager.met(peer.epoch);
    Ok((stream, peer))
}

async fn serve<R: AsyncRead + Unpin>(worker: Rc<Worker>, link: Link, mut read: R) {
    let (node, epoch, conn) = (link.peer.node.clone(), link.peer.epoch, link.generation);
    link.probe_path();
    let now = worker.now();
    worker.with(|state| {
        state.step(now, Event::ProviderOpened { conn, node: node.clone(), epoch }, &[]);
        match state.router.reference(conn) {
            Some(at) => state.add_provider(at, link.clone()),
            None => link.goodbye(&code::STALE_EPOCH, format!("{node} already connected with a newer epoch")),
        }
        state.flush();
    });

    tracing::info!(%node, %epoch, worker = link.peer.worker, "provider connected");
    let mut scratch = worker.scratch.clone();
    let mut inbound = Inbound { worker: worker.clone(), conn, batch: None };
    let closed = link::serve(&link, &mut read, &mut scratch, &mut inbound).await;
    tracing::info!(%node, %closed, "provider gone");
    let now = worker.now();
    worker.with(|state| {
        state.remove_provider(conn);
        state.step(now, Event::ProviderClosed { conn }, &[]);
        state.flush();
    });
}

struct Inbound {
    worker: Rc<Worker>,
    conn: Generation,
    /// Start time of the current batch, used for all its frames.
    batch: Option<Mono>,
}

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let (conn, now) = (self.conn, *self.batch.get_or_insert_with(|| self.worker.now()));
        match frame.meta.kind {
            SEND => {
                let Some(pushed) = self.pushed(frame)? else { return Ok(()) };
                let event = Event::Send { conn, call: frame.meta.call, head: frame.head, pushed };
                self.worker.with(|state| state.step(now, event, frame.body));
            }
            BROADCAST => {
                let version = AppVersion(broadcast_version(frame.head).map_err(bad)?);
                let Some(pushed) = self.pushed(frame)? else { return Ok(()) };
                let event = Event::Broadcast { conn, call: frame.meta.call, version, pushed };
                self.worker.with(|state| state.step(now, event, frame.body));
            }
            USER_STATE => {
                let UserState { link_sid: sid, role } = UserState::decode(frame.head).map_err(bad)?;
                self.worker.with(|state| state.step(now, Event::UserState { conn, sid, role }, &[]));
            }
            LOAD => {
                let (load, LoadOptions { records_unavailable, .. }) = (decode(frame)?, decode(frame)?);
                self.worker.with(|state| {
                    state.router.set_records_unavailable(now, conn, records_unavailable);
                    state.step(now, Event::Loaded { conn, load }, &[]);
                });
            }
            MOVE => self.move_sessions(now, frame.meta.call, &decode(frame)?),
            RELEASED => {
                let sid = LinkSid(decode::<Released>(frame)?.link_sid);
                self.worker.with(|state| state.step_session(now, SessionEvent::Released { conn, sid }));
            }
            MEMBERSHIP | PUBLISH => self.channel_op(now, frame)?,
            kind => {
                let (call, request) = (frame.meta.call, request(kind, frame)?);
                self.worker.with(|state| {
                    if kind == ANNOUNCE
                        && let Some(provider) = state.providers.iter_mut().flatten().find(|p| p.conn == conn)
                    {
                        let Peer { node, worker, .. } = &provider.link.peer;
                        provider.shortcut =
                            self.worker.shortcuts.take(node, *worker).or(provider.shortcut.take());
                        provider.announce_call = Some(call);
                    }
                    // A kick's options bypass the router, which does not depend on them.
                    let bytes = if kind == KICK { frame.body } else { &[] };
                    state.step(now, Event::ProviderCall { conn, call, request }, bytes);
                });
            }
        }
        Ok(())
    }

    fn stray_reply(&mut self) {
        self.worker.with(|state| state.counters.dropped(Loss::StrayReply));
    }

    fn batch_end(&mut self) {
        self.batch = None;
        self.worker.with(|state| state.flush());
    }
}

impl Inbound {
    /// Passes a Move to the router, and replies with the progress.
    fn move_sessions(&self, now: Mono, call: u64, request: &Move) {
        self.worker.with(|state| {
            let result = state.router.move_sessions(now, self.conn, request);
            state.perform_session_actions(now);
            let Some(provider) = state.providers.iter().flatten().find(|p| p.conn == self.conn) else {
                return;
            };
            // The provider repeats a call that times out.
            let _ = match result {
                Ok(progress) => provider.link.reply(call, &progress),
                Err((code, text)) => provider.link.refuse(call, code, text),
            };
        });
    }

    /// Validates a Membership or a Publish, and passes it to the workers that it concerns.
    fn channel_op(&self, now: Mono, frame: Frame<'_>) -> Result<(), Closed> {
        let too_long = || bad(format!("a channel's name has at most {CHANNEL_BYTES_MAX} bytes"));
        if !self.worker.with(|state| state.router.is_announced(self.conn)) {
            self.worker.with(|state| state.counters.dropped(Loss::ConnectionGone));
        } else if frame.meta.kind == MEMBERSHIP {
            let membership: Membership = decode(frame)?;
            if membership.join.iter().any(|channel| channel.len() > CHANNEL_BYTES_MAX) {
                return Err(too_long());
            }
            self.worker.change_membership(now, membership);
        } else if frame.head.len() > CHANNEL_BYTES_MAX {
            return Err(too_long());
        } else if let Some(Pushed { level, .. }) = self.pushed(frame)? {
            let channel = std::str::from_utf8(frame.head).map_err(bad)?.into();
            self.worker.publish(now, Publish { channel, frame: Bytes::copy_from_slice(frame.body), level });
        }
        Ok(())
    }

    /// Parses the single frame in a Send, Broadcast or Publish. Returns `None` if it was refused as too large for
    /// clients.
    fn pushed(&self, frame: Frame<'_>) -> Result<Option<Pushed>, Closed> {
        match frame::decode(frame.body, PAYLOAD_BYTES_CEILING) {
            Ok(Decoded::Frame(whole)) if whole.whole.len() == frame.body.len() => {
                let reply = match payload::decode(whole.payload) {
                    Ok((Head { family: Family::Response, session, .. }, _)) => {
                        Some(RequestKey { type_id: whole.type_id, session })
                    }
                    _ => None,
                };
                Ok(Some(Pushed { level: frame.meta.level, bytes: frame.body.len(), reply }))
            }
            Ok(_) => Err(bad("a Send's body is not exactly one frame")),
            Err(BadFrame::TooLarge { announced, limit }) => {
                let node = self.worker.with(|state| {
                    state.counters.dropped(Loss::TooLarge);
                    let provider = state.providers.iter().flatten().find(|p| p.conn == self.conn)?;
                    if frame.meta.call != 0 {
                        let text = format!("a client's frame of {announced} bytes, at most {limit}");
                        // A provider that does not read its replies is disconnected elsewhere.
                        let _ = provider.link.refuse(frame.meta.call, &code::LIMIT, text);
                    }
                    Some(provider.link.peer.node.clone())
                });
                tracing::warn!(
                    node = node.as_ref().map(|node| node.as_str()),
                    announced,
                    limit,
                    "dropped a provider's frame that exceeds the client frame limit"
                );
                Ok(None)
            }
            Err(error) => Err(bad(error)),
        }
    }
}

fn request(kind: Kind, frame: Frame<'_>) -> Result<Request, Closed> {
    Ok(match kind {
        ANNOUNCE => Request::Announce(decode(frame)?),
        BIND => Request::Bind(decode(frame)?),
        SUBSCRIBE => Request::Subscribe(decode(frame)?),
        UNBIND => Request::UnBind(decode(frame)?),
        DISABLE => Request::Disable(decode(frame)?),
        KICK => Request::Kick(decode(frame)?),
        CHECK => Request::Check(decode(frame)?),
        Kind(other) => return Err(bad(format!("kind {other} is not a provider's to send"))),
    })
}

fn decode<M: Message + Default>(frame: Frame<'_>) -> Result<M, Closed> {
    M::decode(frame.body).map_err(bad)
}

fn bad(why: impl ToString) -> Closed {
    Closed::Refused { code: &code::BAD_MESSAGE, text: why.to_string() }
}
