//! A call on its way, from its caller's side.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Sleep;
use wire::node::Kind;

use super::Link;
use crate::calls::{CallError, Pending};

/// A call that waits at least so long is timed by the beat of its connection, not by a timer of its own.
pub(super) const LONG: Duration = Duration::from_secs(10);

/// A call on its way. Dropping it tells the callee that nobody waits any more.
#[derive(Debug)]
pub struct Called {
    link: Link,
    pending: Pending,
    /// `None`: the connection's beat sees to it.
    timeout: Option<Pin<Box<Sleep>>>,
}

impl Called {
    pub(super) fn new(link: &Link, pending: Pending, timeout: Duration) -> Self {
        let timeout = (timeout < LONG).then(|| Box::pin(tokio::time::sleep(timeout)));
        Self { link: link.clone(), pending, timeout }
    }

    /// Waits for the answer, as long as the call said.
    pub async fn answer(mut self) -> Result<Bytes, CallError> {
        std::future::poll_fn(|cx| self.poll(cx)).await
    }

    /// As [`answer`](Self::answer), for a hand-written future; not after it was ready.
    pub fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes, CallError>> {
        if let Poll::Ready(answer) = self.pending.poll(cx) {
            return Poll::Ready(answer);
        }
        match &mut self.timeout {
            Some(timeout) => timeout.as_mut().poll(cx).map(|()| Err(CallError::Timeout)),
            None => Poll::Pending,
        }
    }
}

impl Drop for Called {
    fn drop(&mut self) {
        if self.pending.give_up() {
            // When the outbox is full the callee's own deadline ends the call.
            let _ = self.link.notice_call(Kind::CANCEL, self.pending.call);
        }
    }
}
