//! Backpressure for a linkd that reads slowly: replies wait for buffer space, and reading from it pauses.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use net::Outbox;
use net::outbox::NotQueued;
use tokio::io::{AsyncRead, ReadBuf};

use crate::shared::common::Common;

/// Reading pauses while this much is queued. The other half of the send buffer is for requests already in
/// flight.
pub const PAUSE_BYTES: usize = net::link::OUTBOX_BYTES_MAX / 2;
/// Reading and waiting replies resume below this.
const RESUME_BYTES: usize = PAUSE_BYTES / 2;

/// Tries `push` until it is queued or the connection closes.
pub(crate) async fn retry(
    outbox: &Outbox,
    mut push: impl FnMut() -> Result<(), NotQueued>,
) -> Result<(), NotQueued> {
    loop {
        match push() {
            Err(NotQueued::Full { .. }) => {
                outbox.wake();
                outbox.below(RESUME_BYTES).await;
            }
            done => return done,
        }
    }
}

/// The read half of a connection, paused while the send buffer is too full. A linkd that keeps it paused for
/// longer than the heartbeat timeout is disconnected.
pub(crate) struct ReadThrottle<R> {
    read: R,
    outbox: Outbox,
    common: Arc<Common>,
    pause: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl<R> ReadThrottle<R> {
    pub fn new(read: R, outbox: Outbox, common: Arc<Common>) -> Self {
        Self { read, outbox, common, pause: None }
    }

    fn poll_capacity(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.pause.is_none() {
            if self.outbox.queued() < PAUSE_BYTES {
                return Poll::Ready(());
            }
            self.common.metrics.pauses.add(1);
            let outbox = self.outbox.clone();
            self.pause = Some(Box::pin(async move { outbox.below(RESUME_BYTES).await }));
            self.outbox.wake();
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(cx));
        }
        self.pause = None;
        Poll::Ready(())
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for ReadThrottle<R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(this.poll_capacity(cx));
        Pin::new(&mut this.read).poll_read(cx, buf)
    }
}
