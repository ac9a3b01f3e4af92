//! Unsolicited events: pushes from providers, error reports, and changes of the connection state.

use std::fmt;
use std::sync::Arc;

use base::TypeId;
use bytes::Bytes;
use tokio::sync::{Mutex, mpsc};
use wire::code::Code;

use crate::Cause;

/// One event, in the order of arrival.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// A push from a provider.
    Push(Push),
    /// The gateway or a provider reported an error. The connection may stay open.
    Report(Report),
    /// The connection is gone and is being dialled again. Requests in flight failed with
    /// [`Error::Lost`](crate::Error::Lost).
    Lost(Cause),
    /// A new connection is authenticated at `addr`, after `tries` attempts. Providers see a new session, so
    /// the caller must repeat the game's own login.
    Reconnected {
        /// The linkd's address.
        addr: String,
        /// The number of attempts.
        tries: u32,
    },
    /// A [resumable](crate::Options::resumable) client has resumed its session at `addr`, with its role, binds
    /// and channels. Missed reliable pushes follow. After a move off a draining linkd, no `Lost` precedes it.
    Resumed {
        /// The linkd's address.
        addr: String,
        /// The number of attempts.
        tries: u32,
    },
    /// The session's queue of reliable pushes overflowed and some are lost, so the caller must reload its state.
    Resync,
    /// The last event: the client is closed.
    Closed(Cause),
}

/// A message that a provider pushed, not yet decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Push {
    /// The message's module and protocol id.
    pub type_id: TypeId,
    /// The encoded message.
    pub body: Bytes,
}

impl Push {
    /// Decodes the push as a `P`. Returns `None` if it is another type.
    ///
    /// ```
    /// # use linkstead_client::Push;
    /// # #[derive(Clone, PartialEq, prost::Message)]
    /// # struct Posted { #[prost(string, tag = "1")] text: String }
    /// # impl wire::Push for Posted {
    /// # const TYPE_ID: base::TypeId = base::TypeId(0x2_0000_0001);
    /// # const NAME: &'static str = "Rooms.Posted";
    /// # }
    /// # let push = Push { type_id: <Posted as wire::Push>::TYPE_ID, body: prost::Message::encode_to_vec(&Posted::default()).into() };
    /// if let Some(posted) = push.decode::<Posted>() {
    ///     println!("{:?}", posted?);
    /// }
    /// # Ok::<(), prost::DecodeError>(())
    /// ```
    pub fn decode<P: wire::Push>(&self) -> Option<Result<P, prost::DecodeError>> {
        (self.type_id == P::TYPE_ID).then(|| P::decode(self.body.clone()))
    }
}

/// An error that the server reports outside any request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The source: 0 the gateway or the session service, 1 a provider, 2 an unbound dynamic module.
    pub from: i64,
    /// A registry code from the gateway; a game code or KICKED from a provider; the module id for a dynamic
    /// module.
    pub number: i64,
    /// The server's description.
    pub text: String,
    /// Set if a ban is the cause.
    pub ban: Option<crate::Ban>,
}

impl Report {
    /// The registry's entry, when the gateway reported it.
    pub fn code(&self) -> Option<&'static Code> {
        let gateway = self.from == wire::report::From::Link as i64;
        let kick = self.number == i64::from(wire::code::KICKED.number);
        if gateway || kick { Code::find(i32::try_from(self.number).ok()?) } else { None }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.code() {
            Some(code) if code.name == self.text || self.text.is_empty() => write!(f, "{code}"),
            Some(code) => write!(f, "{code}: {}", self.text),
            None if self.text.is_empty() => write!(f, "code {} of the game", self.number),
            None => write!(f, "{} (code {} of the game)", self.text, self.number),
        }
    }
}

pub(crate) type Queue = Arc<Mutex<mpsc::Receiver<Event>>>;

/// Takes events off the client's one queue. Several handles share it: each event goes to one of them.
#[derive(Debug, Clone)]
pub struct Events(pub(crate) Queue);

impl Events {
    /// Returns the next event, or `None` once the client is closed and the queue is empty. Cancel-safe.
    pub async fn next(&self) -> Option<Event> {
        self.0.lock().await.recv().await
    }

    /// An event that has already arrived.
    pub fn ready(&self) -> Option<Event> {
        self.0.try_lock().ok()?.try_recv().ok()
    }
}

/// Receives only pushes. Other events are logged and skipped, so use either this or [`Events`].
#[derive(Debug, Clone)]
pub struct Pushes(pub(crate) Events);

impl Pushes {
    /// Returns the next push, or `None` once the client is closed and the queue is empty. Cancel-safe.
    pub async fn next(&self) -> Option<Push> {
        loop {
            match self.0.next().await? {
                Event::Push(push) => return Some(push),
                Event::Report(report) => tracing::info!(target: "client", %report, "skipped an error report"),
                Event::Lost(cause) => {
                    tracing::info!(target: "client", %cause, "skipped a connection-lost event")
                }
                Event::Resync => {
                    tracing::warn!(target: "client", "skipped a resync event; reliable pushes are lost")
                }
                Event::Reconnected { addr, tries } | Event::Resumed { addr, tries } => {
                    tracing::info!(target: "client", addr, tries, "skipped a reconnect event")
                }
                Event::Closed(cause) => tracing::info!(target: "client", %cause, "skipped the close event"),
            }
        }
    }
}
