//! The caller's side of an in-flight call.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Sleep;
use wire::node::Kind;

use super::Link;
use crate::calls::{CallError, Pending};

/// A call with at least this timeout is expired by the connection's ping timer instead of its own.
pub(super) const LONG: Duration = Duration::from_secs(10);

/// An in-flight call. Dropping it sends a cancellation to the callee.
#[derive(Debug)]
pub struct Called {
    link: Link,
    pending: Pending,
    /// `None` if the connection's ping timer enforces the deadline.
    timeout: Option<Pin<Box<Sleep>>>,
}

impl Called {
    pub(super) fn new(link: &Link, pending: Pending, timeout: Duration) -> Self {
        let timeout = (timeout < LONG).then(|| Box::pin(tokio::time::sleep(timeout)));
        Self { link: link.clone(), pending, timeout }
    }

    /// Waits for the reply until the call's timeout.
    pub async fn answer(mut self) -> Result<Bytes, CallError> {
        std::future::poll_fn(|cx| self.poll(cx)).await
    }

    /// Like [`answer`](Self::answer), for a hand-written future. Do not poll again after it is ready.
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
