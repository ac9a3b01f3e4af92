//! Sends the reply to a client's request.

use std::sync::Arc;
use std::time::Duration;

use base::{LinkSid, Mono, TypeId};
use client::ErrorCode;
use net::outbox::NotQueued;
use prost::Message;
use wire::Level;
use wire::arena::Refusal;
use wire::code::{self, Code};
use wire::frame::PAYLOAD_BYTES_CEILING;
use wire::payload::{Family, Head};

use super::backpressure;
use super::connection::Conn;
use super::job::Work;
use super::send::{self, Body, HEAD_BYTES_MAX};
use super::session::Session;
use crate::shared::descriptor::Protocol;
use crate::shared::error::{Error, Result};
use crate::shared::game_codes::GameCodes;
use crate::shared::metrics::{Drop, HandlerIndex};

/// The destination of a request's reply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Answer {
    pub type_id: TypeId,
    /// The client's request id; `None` if it expects no reply.
    pub request: Option<i64>,
    pub handler: HandlerIndex,
    pub level: Level,
    /// When the request was read.
    pub arrived: Mono,
}

impl Answer {
    /// Returns `None` for a response frame, which has no handler.
    pub fn to(type_id: TypeId, head: Head, arrived: Mono) -> Option<Self> {
        let request = match head.family {
            Family::Request => Some(head.session),
            Family::Protocol => None,
            Family::Response => return None,
        };
        Some(Self { type_id, request, handler: HandlerIndex::NONE, level: Level::Normal, arrived })
    }

    /// Sends a handler's result. If the send buffer is full, returns it for [`wait`](Self::wait).
    pub fn finish<A: Message>(
        self,
        session: Option<&Arc<Session>>,
        protocol: &'static Protocol,
        codes: GameCodes,
        result: Result<A>,
    ) -> Result<(), Unsent<A>> {
        // Only requests of a client session are replied to here.
        let Some(session) = session else { return Ok(()) };
        session.conn.gateways.common.metrics.handled(self.handler, result.is_err());
        let mut name = None;
        let result = result.map_err(|error| {
            let code;
            (code, name) =
                session.conn.gateways.common.game.codes.resolve(self.type_id.module(), codes, &error);
            log_failure(protocol, name, &error);
            code
        });
        let Some(request) = self.request else { return Ok(()) };
        let reply = match result {
            Ok(reply) if reply.encoded_len() + HEAD_BYTES_MAX > PAYLOAD_BYTES_CEILING as usize => {
                let bytes = reply.encoded_len();
                tracing::warn!(
                    protocol = protocol.name,
                    bytes,
                    "failed to send a reply: it exceeds the frame size limit; replying REPLY_TOO_LARGE"
                );
                Err(code::REPLY_TOO_LARGE.result())
            }
            result => result,
        };
        let unsent = Unsent { request, reply, name, retry: None };
        match unsent.send(&session.conn, session.sid, self.type_id) {
            Err(NotQueued::Full { .. }) => Err(unsent),
            sent => {
                sent.unwrap_or_else(|_| lost(&session.conn));
                Ok(())
            }
        }
    }

    /// Sends a reply from the commit queue. If the send buffer is full, returns the future that sends it later.
    pub fn finish_encoded(
        self,
        conn: &Arc<Conn>,
        sid: LinkSid,
        body: Result<Vec<u8>, tables::Error>,
    ) -> Result<(), Work> {
        conn.gateways.common.metrics.handled(self.handler, body.is_err());
        let Some(request) = self.request else { return Ok(()) };
        let body = body.map_err(|error| {
            let _scope = conn.scope(sid).enter();
            // The client is referred to this log.
            tracing::warn!(
                protocol = conn.protocol_name(self),
                "handler failed: {error}; replying EXCEPTION"
            );
            code::EXCEPTION.result()
        });
        let send = move |conn: &Conn| {
            let (result, body) = match &body {
                Ok(body) => (0, Body::<()>::Encoded(body)),
                Err(result) => (*result, Body::Refusal),
            };
            send::to_one(conn, sid, self.type_id, Head::response(request, result), Level::Normal, body)
        };
        match send(conn) {
            Ok(()) => {}
            Err(NotQueued::Closed) => lost(conn),
            Err(NotQueued::Full { .. }) => {
                let conn = conn.clone();
                return Err(Box::pin(async move {
                    let sent = backpressure::retry(&conn.link.outbox, || send(&conn)).await;
                    sent.unwrap_or_else(|_| lost(&conn));
                }));
            }
        }
        Ok(())
    }

    /// Sends a reply once the send buffer of a slow linkd has space.
    pub async fn wait<A: Message>(self, session: Option<&Arc<Session>>, unsent: Unsent<A>) {
        let Some(session) = session else { return };
        let conn = &session.conn;
        let sent =
            backpressure::retry(&conn.link.outbox, || unsent.send(conn, session.sid, self.type_id)).await;
        sent.unwrap_or_else(|_| lost(conn));
    }

    /// Rejects a request that never reached a handler.
    pub fn refuse(self, conn: &Arc<Conn>, sid: LinkSid, code: &Code) {
        conn.gateways.common.metrics.refused(code);
        if code == &code::BUSY {
            conn.gateways.common.metrics.shed(self.level);
        }
        self.fail(conn, sid, code);
    }

    /// Replies with an error code. Never waits: if the send buffer is full, a pool task retries.
    pub fn fail(self, conn: &Arc<Conn>, sid: LinkSid, code: &Code) {
        let Some(request) = self.request else { return };
        let retry = (code == &code::BUSY).then(|| conn.gateways.common.gauge.retry_after());
        let unsent = Unsent::<()> { request, reply: Err(code.result()), name: None, retry };
        let sent = unsent.send(conn, sid, self.type_id);
        if matches!(sent, Err(NotQueued::Full { .. })) {
            let (conn, gateways, type_id) = (conn.clone(), conn.gateways.clone(), self.type_id);
            gateways.common.spawn_unboxed(async move {
                let sent = backpressure::retry(&conn.link.outbox, || unsent.send(&conn, sid, type_id)).await;
                sent.unwrap_or_else(|_| lost(&conn));
            });
        }
    }
}

#[cold]
fn log_failure(protocol: &Protocol, name: Option<&str>, error: &Error) {
    // A client that waits for its match polls with these, several times a second.
    let is_poll =
        [Refusal::Queued, Refusal::Starting].iter().any(|it| error.was_created_from(&it.describe()));
    if !is_poll {
        node::trace::fail_current(error);
    }

    match error {
        // The client is referred to this log.
        Error::Framework { code, text } if code.number == code::EXCEPTION.number => {
            tracing::warn!(protocol = protocol.name, "handler failed: {text}; replying EXCEPTION");
        }
        _ => tracing::debug!(protocol = protocol.name, code = name, %error, "refused"),
    }
}

/// A reply that is not queued yet.
pub(crate) struct Unsent<A> {
    request: i64,
    /// The reply, or the result code to send instead.
    reply: Result<A, i64>,
    /// The name of the game's code.
    name: Option<&'static str>,
    /// The retry time of a BUSY reply.
    retry: Option<Duration>,
}

impl<A: Message> Unsent<A> {
    fn send(&self, conn: &Conn, sid: LinkSid, type_id: TypeId) -> Result<(), NotQueued> {
        let mut named = self.name.and_then(client::game_code::encode_name);
        if let Some(retry) = self.retry {
            wire::busy::encode_retry(retry, named.insert(Default::default()));
        }
        let (result, body) = match &self.reply {
            Ok(reply) => (0, Body::Message(reply)),
            Err(result) => (*result, named.as_deref().map_or(Body::Refusal, Body::Encoded)),
        };
        let head = Head::response(self.request, result);
        send::to_one(conn, sid, type_id, head, Level::Normal, body)
    }
}

/// Counts a lost reply. The linkd itself notifies its clients that this provider is gone.
fn lost(conn: &Conn) {
    conn.gateways.common.metrics.dropped(Drop::ReplyLinkClosed);
}
