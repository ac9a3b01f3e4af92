//! In-flight calls on one connection. Each ends exactly once: with a reply, a timeout, a cancellation or the
//! loss of the connection.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;
use wire::code::{self, Code};
use wire::hello::Refusal;

use crate::outbox::NotQueued;

/// Maximum number of in-flight calls on one connection.
pub(crate) const PENDING_MAX: usize = 65_536;

/// The reason a call returned no result.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum CallError {
    /// The callee rejected the call, or the call failed there.
    #[error("rejected with {}", crate::link::describe(.0))]
    Refused(Refusal),
    /// The outcome is unknown: repeat it only with a request id.
    #[error("the call timed out; the outcome is unknown")]
    Timeout,
    /// The outcome is unknown: repeat it only with a request id.
    #[error("the connection was lost; the outcome is unknown")]
    Broken,
    /// Nothing was sent; try again later.
    #[error("too many calls or bytes are queued for this peer; nothing was sent")]
    Busy,
    /// The peer sent a malformed reply.
    #[error("failed to decode the reply")]
    BadAnswer,
}

impl From<NotQueued> for CallError {
    fn from(error: NotQueued) -> Self {
        match error {
            NotQueued::Full { .. } => CallError::Busy,
            NotQueued::Closed => CallError::Broken,
        }
    }
}

impl CallError {
    pub fn code(&self) -> &'static Code {
        match self {
            CallError::Refused(refusal) => Code::find(refusal.code).unwrap_or(&code::EXCEPTION),
            CallError::Timeout => &code::TIMEOUT,
            CallError::Broken => &code::UNAVAILABLE,
            CallError::Busy => &code::BUSY,
            CallError::BadAnswer => &code::BAD_MESSAGE,
        }
    }
}

type Reply = Result<Bytes, CallError>;

/// The in-flight calls of one connection. Clones share the table.
#[derive(Debug, Clone, Default)]
pub struct Calls(Arc<Mutex<Table>>);

#[derive(Debug, Default)]
struct Table {
    last: u64,
    /// Ordered by call number, so that calls fail in a deterministic order when the connection is lost.
    pending: BTreeMap<u64, Waiting>,
    closed: bool,
}

#[derive(Debug)]
struct Waiting {
    sender: oneshot::Sender<Reply>,
    /// The deadline, if the table enforces it.
    until: Option<Instant>,
}

/// A call's entry in the table. Dropping it abandons the call.
#[derive(Debug)]
pub struct Pending {
    pub call: u64,
    calls: Calls,
    answer: oneshot::Receiver<Reply>,
    /// The reply was taken and the entry removed.
    over: bool,
}

impl Calls {
    /// Registers a call.
    pub fn begin(&self) -> Result<Pending, CallError> {
        self.begin_until(None)
    }

    /// Like [`begin`](Self::begin), for a call that [`expire`](Self::expire) fails after `until`.
    pub fn begin_until(&self, until: Option<Instant>) -> Result<Pending, CallError> {
        let mut table = self.0.lock();
        if table.closed {
            return Err(CallError::Broken);
        }
        if table.pending.len() >= PENDING_MAX {
            return Err(CallError::Busy);
        }
        table.last += 1;
        let call = table.last;
        let (sender, answer) = oneshot::channel();
        table.pending.insert(call, Waiting { sender, until });
        Ok(Pending { call, calls: self.clone(), answer, over: false })
    }

    /// Delivers a reply. Returns false if the caller is no longer waiting.
    pub fn answer(&self, call: u64, answer: Reply) -> bool {
        let waiting = self.0.lock().pending.remove(&call);
        waiting.is_some_and(|waiting| waiting.sender.send(answer).is_ok())
    }

    /// Fails the calls whose deadline has passed, and returns them so that the callee can be notified.
    pub fn expire(&self, now: Instant) -> Vec<u64> {
        let mut table = self.0.lock();
        let late = |(call, waiting): (&u64, &Waiting)| {
            waiting.until.is_some_and(|until| until <= now).then_some(*call)
        };
        let late: Vec<u64> = table.pending.iter().filter_map(late).collect();
        for call in &late {
            if let Some(waiting) = table.pending.remove(call) {
                // A dropped receiver has already abandoned its call.
                let _ = waiting.sender.send(Err(CallError::Timeout));
            }
        }
        late
    }

    /// Fails every current and future call, because the connection is lost.
    pub fn close(&self) {
        let mut table = self.0.lock();
        table.closed = true;
        let pending = std::mem::take(&mut table.pending);
        drop(table);
        for waiting in pending.into_values() {
            // A dropped receiver has already abandoned its call.
            let _ = waiting.sender.send(Err(CallError::Broken));
        }
    }

    pub fn in_flight(&self) -> usize {
        self.0.lock().pending.len()
    }
}

impl Pending {
    /// Waits for the reply. Cancel-safe.
    pub async fn wait(&mut self) -> Reply {
        std::future::poll_fn(|cx| self.poll(cx)).await
    }

    /// Like [`wait`](Self::wait), for a hand-written future. Do not poll again after it is ready.
    pub fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Reply> {
        let answer = ready!(Pin::new(&mut self.answer).poll(cx));
        self.over = true;
        Poll::Ready(answer.unwrap_or(Err(CallError::Broken)))
    }

    /// Abandons the call. Returns true if it had no reply yet, so the callee should be notified.
    pub fn give_up(&self) -> bool {
        !self.over && self.calls.0.lock().pending.remove(&self.call).is_some()
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        self.give_up();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn every_call_ends_exactly_once() {
        let calls = Calls::default();
        let (mut a, mut b, c) = (calls.begin().unwrap(), calls.begin().unwrap(), calls.begin().unwrap());
        assert!(calls.answer(a.call, Ok(Bytes::from_static(b"x"))));
        assert!(!calls.answer(a.call, Ok(Bytes::new())));
        assert_eq!(a.wait().await, Ok(Bytes::from_static(b"x")));
        drop(c);
        assert_eq!(calls.in_flight(), 1);
        calls.close();
        assert_eq!(b.wait().await, Err(CallError::Broken));
        assert!(!b.give_up());
        assert_eq!(calls.begin().unwrap_err(), CallError::Broken);
    }

    #[test]
    fn the_table_is_bounded() {
        let calls = Calls::default();
        let held: Vec<_> = (0..PENDING_MAX).map(|_| calls.begin().unwrap()).collect();
        assert_eq!(calls.begin().unwrap_err(), CallError::Busy);
        drop(held);
        assert!(calls.begin().is_ok());
    }
}
