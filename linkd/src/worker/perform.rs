//! Turns the router's actions into bytes on connections.

use base::{Account, LinkSid, Mono, TypeId};
use bytes::{BufMut, Bytes, BytesMut};
use net::outbox::NotQueued;
use prost::Message;
use wire::link::message::{Ban, KickOptions};
use wire::link::{self, Dispatch, LinkBroken, UserState};
use wire::node::Meta;
use wire::payload::{self, Head};
use wire::session::message::AnnounceResult;
use wire::{game_code, handshake, report, tagged};

use super::state::{Provider, State};
use super::trace;
use crate::router::{Action, Answer, Loss, ProviderRef, Weight};

/// More than any frame that linkd itself writes to a client.
pub const OWN_FRAME_BYTES: usize = 256;
/// The field of a reply to Auth that has the assigned account. A Zeze client's own fields have lower IDs.
const ACCOUNT_FIELD: u32 = 4095;

impl State {
    pub fn perform(&mut self, action: Action, bytes: &[u8]) {
        match action {
            Action::Forward { sid } => self.forward(sid, bytes),
            Action::Keep { broadcast } => {
                self.kept.insert(broadcast, Bytes::copy_from_slice(bytes));
            }
            Action::ForwardKept { sid, broadcast } => {
                let kept = self.kept.get(&broadcast).cloned().unwrap_or_default();
                self.forward(sid, &kept);
            }
            Action::Forget { broadcast } => {
                self.kept.remove(&broadcast);
            }
            Action::Refuse { sid, type_id, session, result } => {
                self.refuse(sid, type_id, Head::response(session, result), "");
            }
            Action::KeepAlive { sid, session } => {
                self.queue_for_client(sid, OWN_FRAME_BYTES, |out| handshake::keep_alive_answer(out, session));
            }
            Action::ServerHandshake { sid } => {
                self.queue_for_client(sid, OWN_FRAME_BYTES, handshake::server_handshake);
            }
            Action::Authed { sid, session } => {
                if let Some(client) = self.client(sid) {
                    client.admission.authed();
                    trace::replied(&mut client.traces, session, 0);
                }
                let (type_id, head) = (self.router.auth_id(sid), Head::response(session, 0));
                let account = self.router.assigned_account(sid);
                self.queue_for_client(sid, OWN_FRAME_BYTES, |out| {
                    payload::encode_frame(out, type_id, head, |out| encode_authed(account.as_ref(), out));
                });
            }
            Action::Report { sid, from, code, text } => {
                let len = OWN_FRAME_BYTES + text.len();
                self.queue_for_client(sid, len, |out| report::encode(out, from, code, &text));
            }
            Action::CloseClient { sid, from, code, text } => {
                self.counters.closing(code);
                if let Some(client) = self.end_client(sid) {
                    let ban = ban_in_kick(from, bytes);
                    client
                        .outbox
                        .close_with(|out| report::encode_with_ban(out, from, code, &text, ban.as_ref()));
                    client.ended.notify_one();
                }
            }
            Action::Authenticate { sid, proof } => self.authenticate(sid, *proof),
            Action::AuthFailed { addr, code } => self.gate.failed(addr.ip(), code),
            Action::Dropped(loss) => self.counters.dropped(loss),
            Action::Clash { code, text } => {
                tracing::warn!(code = code.name, "refused a provider's module: {text}")
            }
            // `client::open` handles the first two, and `client_frame` the third.
            Action::Accept { .. } | Action::RefuseClient { .. } | Action::Dispatch { .. } => {}
            other => self.perform_for_provider(other),
        }
    }

    fn perform_for_provider(&mut self, action: Action) {
        match action {
            Action::Opened { to, opened } => {
                self.introduce(to, &opened, self.router.cluster_session(LinkSid(opened.link_sid)));
            }
            Action::UserState { to, sid, role } => {
                let head = UserState { link_sid: sid, role }.encode();
                self.queue_for_provider(to, |provider| {
                    provider.link.push(&Meta::notice(link::USER_STATE), &head, &[])
                });
            }
            Action::LinkBroken { to, sid, cause } => {
                let head = LinkBroken { link_sid: sid, cause }.encode();
                self.queue_for_provider(to, |provider| {
                    provider.link.push(&Meta::notice(link::LINK_BROKEN), &head, &[])
                });
            }
            Action::Answer { conn, call, answer } => {
                let Some(provider) = self.providers.iter_mut().flatten().find(|p| p.conn == conn) else {
                    return;
                };
                let link = &provider.link;
                let sent = match answer {
                    Answer::Done if provider.announce_call == Some(call) => {
                        let broadcast_bytes_max = self.router.broadcast_bytes_max() as u32;
                        link.reply(call, &AnnounceResult { sessions: true, moves: true, broadcast_bytes_max })
                    }
                    Answer::Done => link.reply(call, &()),
                    Answer::Bound(result) => link.reply(call, &result),
                    Answer::Sent(result) => link.reply(call, &result),
                    Answer::Checked(result) => link.reply(call, &result),
                    Answer::Broadcast(result) => link.reply(call, &result),
                    Answer::Refused { code, text } => link.refuse(call, code, text),
                };
                overflow(provider, sent);
            }
            Action::CloseProvider { conn, code, text } => {
                if let Some(provider) = self.remove_provider(conn) {
                    tracing::warn!(node = %provider.link.peer.node, code = code.name, text, "provider closed");
                    provider.link.goodbye(code, text);
                }
            }
            _ => {}
        }
    }

    /// Replies to a request with an error. `name` is that of a game's code, or empty.
    pub(super) fn refuse(&mut self, sid: LinkSid, type_id: TypeId, head: Head, name: &str) {
        self.counters.refused(head.code);
        if let Some(client) = self.client(sid) {
            trace::replied(&mut client.traces, head.session, head.code);
        }

        self.queue_for_client(sid, OWN_FRAME_BYTES, |out| match game_code::encode_name(name) {
            Some(body) => payload::encode_frame(out, type_id, head, |out| out.put_slice(&body)),
            None => payload::encode_refusal(out, type_id, head.session, head.code),
        });
    }

    /// Queues a client's payload for its provider, if the guard lets it. The hot path: one copy, no allocation.
    #[inline]
    pub fn dispatch(
        &mut self,
        now: Mono,
        to: ProviderRef,
        dispatch: Dispatch,
        weight: Weight,
        payload: &[u8],
        trace: Option<[u8; 16]>,
    ) -> Result<(), Loss> {
        let bounds = self.bounds;
        let provider = self.provider(to).ok_or(Loss::NoProvider)?;
        if let Some(take) = &provider.shortcut
            && take(dispatch.link_sid, dispatch.type_id, payload, trace.is_some())
        {
            self.counters.dispatched();
            self.counters.took_shortcut();
            return Ok(());
        }

        let fresh = !provider.touched;
        if fresh {
            // Once per batch: the guard tracks what the batch itself adds.
            provider.guard.observe(now, provider.link.outbox.queued());
            provider.touched = true;
        }

        let admitted = provider.guard.admit(now, bounds, weight).and_then(|()| {
            let (meta, head) = (Meta { trace, ..Meta::notice(link::DISPATCH) }, dispatch.encode());
            provider.link.push(&meta, &head, payload).map_err(|error| match error {
                NotQueued::Full { .. } => Loss::ProviderFull,
                NotQueued::Closed => Loss::NoProvider,
            })
        });

        if fresh {
            self.touched_providers.push(to.slot);
        }

        admitted.inspect(|()| self.counters.dispatched())
    }

    /// Queues something a provider must not miss; a connection that can't take it is broken.
    pub fn queue_for_provider(
        &mut self,
        to: ProviderRef,
        push: impl FnOnce(&Provider) -> Result<(), NotQueued>,
    ) {
        let Some(provider) = self.provider(to) else { return };
        let pushed = push(provider);
        overflow(provider, pushed);
        if !provider.touched {
            provider.touched = true;
            self.touched_providers.push(to.slot);
        }
    }

    pub fn forward(&mut self, sid: LinkSid, frame: &[u8]) {
        if let Some(client) = self.client(sid).filter(|client| client.traces.is_some()) {
            trace::forwarded(&mut client.traces, frame);
        }
        if self.queue_for_client(sid, frame.len(), |out| out.put_slice(frame)) {
            self.counters.frame_out();
        }
    }

    /// Queues a frame for a client, or counts the drop and returns false. A client that does not read loses
    /// its connection, never individual frames.
    pub fn queue_for_client(&mut self, sid: LinkSid, len: usize, write: impl FnOnce(&mut BytesMut)) -> bool {
        let Some(client) = self.client(sid) else {
            self.counters.dropped(Loss::SessionGone);
            return false;
        };

        // A refused push has not called the closure, so `write` is left for the second one.
        let mut write = Some(write);
        let mut write = |out: &mut BytesMut| write.take().into_iter().for_each(|write| write(out));
        let (mut pushed, touched) =
            (client.outbox.push(len, &mut write), std::mem::replace(&mut client.touched, true));
        if let Err(NotQueued::Full { .. }) = pushed {
            let outbox = client.outbox.clone();
            if self.bursts.admit(sid, &outbox, len, &mut self.slow) {
                pushed = outbox.push_beyond(len, write);
            }
        }

        if !touched {
            self.touched_clients.push(sid);
        }

        match pushed {
            Ok(()) => true,
            Err(NotQueued::Full { .. }) => {
                self.slow.push(sid);
                self.counters.dropped(Loss::SlowReader);
                false
            }
            Err(NotQueued::Closed) => {
                self.counters.dropped(Loss::SessionGone);
                false
            }
        }
    }
}

/// Session control frames must not be skipped. If one cannot be queued the connection is dropped, which ends
/// all its sessions at the provider.
fn overflow(provider: &Provider, pushed: Result<(), NotQueued>) {
    if let Err(NotQueued::Full { queued, .. }) = pushed {
        tracing::error!(node = %provider.link.peer.node, queued, "send buffer to a provider is full; dropping its connection");
        provider.link.outbox.abandon();
    }
}

/// Encodes the body of a successful reply to Auth that has no LoginResult.
fn encode_authed(assigned: Option<&Account>, out: &mut BytesMut) {
    let mut writer = tagged::Writer::new(out);
    writer.bytes(ACCOUNT_FIELD, assigned.map_or("", Account::as_str).as_bytes());
    writer.end();
}

/// Returns the ban in the bytes of a provider's Kick. If its options are malformed, the client gets only the text.
fn ban_in_kick(from: report::From, bytes: &[u8]) -> Option<Ban> {
    if from != report::From::Provider {
        return None;
    }

    KickOptions::decode(bytes).ok()?.ban
}
