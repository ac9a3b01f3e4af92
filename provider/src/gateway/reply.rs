//! Sends the reply to a client's request.

use std::sync::Arc;

use base::{LinkSid, Mono, TypeId};
use bytes::BytesMut;
use client::ErrorCode;
use net::machine::{Usage, report};
use net::outbox::NotQueued;
use wire::arena::Refusal;
use wire::code::{self, Code};
use wire::payload::{EMPTY_BEAN_REPLY, Family, Head};
use wire::{Level, busy};

use super::backpressure;
use super::commit_queue::EncodedReply;
use super::connection::Conn;
use super::job::Work;
use super::send::{self, Body};
use super::session::Session;
use crate::shared::descriptor::Protocol;
use crate::shared::error::{Cause, Error, Result};
use crate::shared::game_codes::GameCodes;
use crate::shared::metrics::{Drop, HandlerIndex};

/// The tagged field of a refusal's body that has the text of a script's mistake.
const MISTAKE_FIELD: u32 = 4_094;

/// The destination of a request's reply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Answer {
    pub type_id: TypeId,
    /// The client's request id; `None` if it expects no reply.
    pub request: Option<i64>,
    pub handler: HandlerIndex,
    pub level: Level,
    /// The request is a bean. Zeze's clients decode the body of every response to it as the result bean,
    /// even that of an error, and disconnect if that fails.
    pub is_bean: bool,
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
        let handler = HandlerIndex::NONE;
        Some(Self { type_id, request, handler, level: Level::Normal, is_bean: false, arrived })
    }

    /// Sends a handler's result. If the send buffer is full, returns the future that sends it later.
    #[must_use]
    pub fn finish(
        self,
        session: Option<&Arc<Session>>,
        protocol: &'static Protocol,
        codes: GameCodes,
        result: Result<Body<'_>, &Error>,
    ) -> Option<Work> {
        // Only requests of a client session are replied to here.
        let Session { conn, sid, .. } = &**session?;
        conn.metrics().handled(self.handler, result.is_err());

        match result {
            Ok(body) if self.request.is_some() && body.len() > EncodedReply::BYTES_MAX => {
                tracing::warn!(
                    protocol = protocol.name,
                    bytes = body.len(),
                    "failed to send a reply: it exceeds the frame size limit; replying REPLY_TOO_LARGE"
                );
                self.send(conn, *sid, code::REPLY_TOO_LARGE.result(), Body::Refusal)
            }
            Ok(body) => self.send(conn, *sid, 0, body),
            Err(error) => {
                let (result, name) = conn.error_codes().resolve(self.type_id.module(), codes, error);
                log_failure(protocol, name, error);

                let mistake = conn.mistake_for_client(error).filter(|_| !self.is_bean).map(encode_mistake);
                let body = name.and_then(client::game_code::encode_name).or(mistake);
                self.send(conn, *sid, result, body.as_deref().map_or(Body::Refusal, Body::Encoded))
            }
        }
    }

    /// Sends a reply from the commit queue. If the send buffer is full, returns the future that sends it later.
    #[must_use]
    pub fn finish_encoded(
        self,
        conn: &Arc<Conn>,
        sid: LinkSid,
        body: Result<Vec<u8>, tables::Error>,
    ) -> Option<Work> {
        conn.metrics().handled(self.handler, body.is_err());

        match body {
            Ok(body) => self.send(conn, sid, 0, Body::Encoded(&body)),
            Err(error) => {
                let _scope = conn.scope(sid).enter();
                let code = error.code();
                tracing::warn!(
                    protocol = conn.protocol_name(self),
                    "handler failed: {error}; replying {}",
                    code.name
                );
                self.send(conn, sid, code.result(), Body::Refusal)
            }
        }
    }

    /// Rejects a request that never reached a handler.
    pub fn refuse(self, conn: &Arc<Conn>, sid: LinkSid, code: &Code) {
        conn.metrics().refused(code);
        if code == &code::BUSY {
            conn.metrics().shed(self.level);
        }
        self.fail(conn, sid, code);
    }

    /// Replies with an error code. Never waits: if the send buffer is full, a pool task retries.
    pub fn fail(self, conn: &Arc<Conn>, sid: LinkSid, code: &Code) {
        let mut retry = Vec::new();
        let body = if code == &code::BUSY && self.request.is_some() {
            let after = conn.gauge().retry_after();
            if self.is_bean {
                busy::encode_retry_after_bean(after, &mut retry);
            } else {
                busy::encode_retry(after, &mut retry);
            }
            Body::Encoded(&retry)
        } else {
            Body::Refusal
        };

        if let Some(later) = self.send(conn, sid, code.result(), body) {
            conn.spawn_unboxed(later);
        }
    }

    /// Queues the response, if the client expects one. If the send buffer is full, returns the future that sends it.
    fn send(self, conn: &Arc<Conn>, sid: LinkSid, result: i64, body: Body<'_>) -> Option<Work> {
        let head = Head::response(self.request?, result);
        let body = if self.is_bean && body.len() == 0 { Body::Encoded(EMPTY_BEAN_REPLY) } else { body };

        match send::to_one(conn, sid, self.type_id, head, Level::Normal, body) {
            Ok(()) => None,
            Err(NotQueued::Closed) => {
                lost(conn);
                None
            }
            Err(NotQueued::Full { .. }) => Some(self.send_later(conn.clone(), sid, head, body)),
        }
    }

    /// Returns the future that sends a response once the send buffer of a slow linkd has space.
    #[cold]
    fn send_later(self, conn: Arc<Conn>, sid: LinkSid, head: Head, body: Body<'_>) -> Work {
        let mut encoded = BytesMut::with_capacity(body.len());
        body.write(&mut encoded);

        Box::pin(async move {
            let push =
                || send::to_one(&conn, sid, self.type_id, head, Level::Normal, Body::Encoded(&encoded));
            backpressure::retry(&conn.link.outbox, push).await.unwrap_or_else(|_| lost(&conn));
        })
    }
}

fn encode_mistake(text: &str) -> Vec<u8> {
    let mut body = Vec::new();
    let mut bean = wire::tagged::Writer::new(&mut body);
    bean.bytes(MISTAKE_FIELD, text.as_bytes());
    bean.end();
    body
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
        Error::Framework { code, text }
            if [code::EXCEPTION, code::PROVIDER_BROKEN].contains(code)
                && !Cause::Abandoned.explains(error) =>
        {
            report("handler", &protocol.name, Usage::Failed(text));
            tracing::warn!(protocol = protocol.name, "handler failed: {text}; replying {}", code.name);
        }
        _ => tracing::debug!(protocol = protocol.name, code = name, %error, "refused"),
    }
}

/// Counts a lost reply. The linkd itself notifies its clients that this provider is gone.
fn lost(conn: &Conn) {
    conn.metrics().dropped(Drop::ReplyLinkClosed);
}
