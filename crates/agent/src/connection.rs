//! JSON calls in both directions over a node connection.

use std::time::Duration;

use base::Generation;
use net::Peer;
use net::calls::CallError;
use net::inbox::SCRATCH_BYTES;
use net::link::{Closed, Handler, Link};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};
use wire::code;
use wire::node::{Frame, Kind, Meta};

/// The only frame kind of this protocol. The body is JSON.
const CALL: Kind = Kind(96);

/// The reason that a call has no reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the call was not sent: {0}")]
    NotSent(String),
    /// The peer may have received the call.
    #[error("{0}")]
    NoReply(String),
}

/// The sending side of a connection. Clones share it.
#[derive(Debug, Clone)]
pub struct Connection(Link);

/// The means to reply to one call.
#[derive(Debug)]
pub struct Responder {
    link: Link,
    call: u64,
}

impl Connection {
    pub fn new(peer: Peer, write: impl AsyncWrite + Send + Unpin + 'static) -> Self {
        // `protocol::Generation` identifies the session instead.
        Self(Link::new(peer, Generation::default(), write))
    }

    pub fn peer(&self) -> &Peer {
        &self.0.peer
    }

    /// Calls the peer.
    ///
    /// # Errors
    ///
    /// See [`Error`].
    pub async fn call<R: DeserializeOwned>(
        &self,
        message: &impl Serialize,
        timeout: Duration,
    ) -> Result<R, Error> {
        let body = serde_json::to_vec(message).map_err(|error| Error::NotSent(error.to_string()))?;
        let called =
            self.0.begin_call(Meta::notice(CALL), &mut [], |_| {}, &body, timeout).map_err(|error| {
                Error::NotSent(match error {
                    CallError::Busy => "too many calls are queued".to_owned(),
                    _ => "the connection is closed".to_owned(),
                })
            })?;
        // The connection checks long timeouts only every few seconds.
        let reply = tokio::time::timeout(timeout, called.answer()).await.unwrap_or(Err(CallError::Timeout));
        let reply = reply.map_err(|error| match error {
            CallError::Refused(refusal) => Error::NotSent(refusal.text),
            other => Error::NoReply(other.to_string()),
        })?;
        serde_json::from_slice(&reply)
            .map_err(|error| Error::NoReply(format!("failed to decode the reply: {error}")))
    }

    /// Passes each incoming call to `receive` until the connection ends, and returns the reason.
    pub async fn serve<M: DeserializeOwned>(
        &self,
        mut read: impl AsyncRead + Unpin,
        receive: impl FnMut(M, Responder),
    ) -> Closed {
        let mut receive = receive;
        let mut receiver = Receiver(|frame: Frame<'_>| {
            let responder = Responder { link: self.0.clone(), call: frame.meta.call };
            match serde_json::from_slice(frame.body) {
                Ok(message) => receive(message, responder),
                Err(error) => responder.reject(format!("failed to decode the call: {error}")),
            }
        });
        net::link::serve(&self.0, &mut read, &mut vec![0; SCRATCH_BYTES], &mut receiver).await
    }

    /// Sends the queued replies and the reason, and fails the pending calls.
    pub fn close(&self, reason: &str) {
        self.0.goodbye(&code::SHUTTING_DOWN, reason);
        self.0.calls.close();
        self.0.outbox.abandon();
    }
}

impl Responder {
    pub fn reply(self, reply: &impl Serialize) {
        // If the connection is closed or full, the caller reports an unknown outcome.
        if let Ok(body) = serde_json::to_vec(reply) {
            let _ = self.link.reply_bytes(self.call, &body);
        }
    }

    /// Rejects a call that was not processed.
    pub fn reject(self, reason: String) {
        // As in `reply`.
        let _ = self.link.refuse(self.call, &code::BAD_MESSAGE, reason);
    }
}

struct Receiver<F>(F);

impl<F: FnMut(Frame<'_>)> Handler for Receiver<F> {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        if frame.meta.kind != CALL {
            let text = format!("frame kind {} is not part of the agent protocol", frame.meta.kind.0);
            return Err(Closed::Refused { code: &code::BAD_MESSAGE, text });
        }
        (self.0)(frame);
        Ok(())
    }
}
