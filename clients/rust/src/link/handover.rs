//! The part of the old and the new connection in a move to another linkd.

use std::future::pending;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use wire::payload::Head;
use wire::session::{SYNC, message};

use super::{CLOSE_TIMEOUT, Connection, Link, Outgoing};
use crate::Cause;
use crate::session::Session;

/// Events of the new connection that may wait for the last ones of the old. Beyond them it is not read.
const WAITING_EVENTS_MAX: usize = 1024;

impl Link {
    /// Waits until no request is in flight. A resume would fence the notifications that are still on their way,
    /// so an empty Sync follows them.
    pub async fn settled(&self, has_session: bool) {
        let needs_barrier = has_session && self.has_notified.load(Ordering::Relaxed);
        let barrier = needs_barrier.then(|| self.calls.begin(SYNC.type_id, usize::MAX).ok()).flatten();
        if let Some(barrier) = &barrier {
            // If the send buffer is full, the caller times out and tries again.
            let _ =
                self.send(SYNC.type_id, Head::request(barrier.session), &message::Sync::default(), u32::MAX);
        }
        self.calls.idle().await;
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection<S> {
    /// Returns the receiver of the delay in this connection's first reconnect hint.
    pub fn take_hint(&mut self) -> oneshot::Receiver<Duration> {
        std::mem::replace(&mut self.hint, oneshot::channel().1)
    }

    /// Fails if the connection has ended during [`serve_during`](Self::serve_during) or
    /// [`read_during`](Self::read_during).
    pub fn check_open(&self) -> Result<(), Cause> {
        self.end_cause.clone().map_or(Ok(()), Err)
    }

    /// Serves the connection during `work`, which continues if the connection ends.
    pub async fn serve_during<T>(
        &mut self,
        events: &Outgoing,
        session: Option<&mut Session>,
        work: impl Future<Output = T>,
    ) -> T {
        let mut work = pin!(work);
        match self.serve(events, session, &mut work).await {
            Ok(done) => done,
            Err(cause) => {
                self.end_cause = Some(cause);
                work.await
            }
        }
    }

    /// Receives replies during `work`, and keeps the events for later.
    pub async fn read_during(&mut self, work: impl Future<Output = ()>) {
        let read = async {
            while self.end_cause.is_none() && self.reader.events.len() < WAITING_EVENTS_MAX {
                self.end_cause = self.receive().await.err();
            }
            pending().await
        };
        tokio::select! {
            biased;
            () = work => {}
            () = read => {}
        }
    }

    /// Closes the connection, and delivers the pushes that arrive before the server's close.
    pub async fn drain(mut self, events: &Outgoing, mut session: Option<&mut Session>) {
        self.link.outbox.close();
        let (mut is_open, mut left) = (self.end_cause.is_none(), CLOSE_TIMEOUT);
        while is_open && !left.is_zero() {
            // The time that the application takes for an event does not count.
            let give_up = Instant::now() + left;
            is_open = matches!(timeout_at(give_up, self.receive()).await, Ok(Ok(())));
            left = give_up.saturating_duration_since(Instant::now());
            self.reader.events.retain(|event| matches!(event, crate::Event::Push(_)));
            self.reader.session_replies.clear();
            self.deliver(events, session.as_deref_mut()).await;
        }
    }
}
