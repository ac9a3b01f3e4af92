//! The send buffer of a connection: frames are appended to one bounded buffer and written together.
//!
//! Any thread may push. [`Outbox::flush`] writes immediately from the calling thread; a reader calls it at
//! the end of a batch. [`Outbox::wake`] leaves the write to the [`drive`] task, which first lets other ready
//! tasks add to it.

mod turn;

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::io::AsyncWrite;
use tokio::sync::Notify;
use tokio::time::Instant;

/// A frame was not queued: the bound would be exceeded, or the connection is closing. Nothing was written of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotQueued {
    #[error("the peer reads too slowly: {queued} bytes are queued, and the limit is {bytes_max}")]
    Full { queued: usize, bytes_max: usize },
    #[error("the connection is closing")]
    Closed,
}

/// A batch of this size is sent before its end, so that the peer can start on it. A quarter of this value
/// costs a tenth of the throughput: it splits one session's frames, and each part is a system call on both
/// sides.
const EARLY_BYTES: usize = 32 * 1024;

/// A cheap clone of one connection's sending half.
#[derive(Debug, Clone)]
pub struct Outbox(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    pending: Mutex<Pending>,
    writer: Mutex<Writer>,
    wake: Notify,
    /// Notified whenever the buffer is drained or the connection dies.
    drained: Notify,
    bytes_max: usize,
    /// Capacity a drained buffer keeps, so that idle connections cost little.
    keep_bytes: usize,
}

#[derive(Debug, Default)]
struct Pending {
    buf: BytesMut,
    /// Full buffers that precede `buf`, and their total length. Only [`Outbox::push_beyond`] adds any.
    sealed: VecDeque<BytesMut>,
    sealed_bytes: usize,
    /// Bytes the writer has taken and not yet written.
    in_flight: usize,
    closing: bool,
}

impl Pending {
    fn queued(&self) -> usize {
        self.buf.len() + self.sealed_bytes + self.in_flight
    }
}

struct Writer {
    io: Option<Box<dyn AsyncWrite + Send + Unpin>>,
    buf: BytesMut,
    written: usize,
    /// Total bytes written on this connection.
    moved: u64,
    /// Bytes were written since the last flush; TLS buffers part of them until then.
    unflushed: bool,
    /// The socket is full and the drive task is waiting for it. Polling it from elsewhere would replace that
    /// task's waker.
    blocked: bool,
    /// When the socket first refused bytes after it last accepted some.
    stalled_since: Option<Instant>,
}

impl std::fmt::Debug for Writer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Writer").field("open", &self.io.is_some()).field("left", &self.left()).finish()
    }
}

impl Writer {
    fn left(&self) -> usize {
        self.buf.len() - self.written
    }
}

impl Outbox {
    /// Queues at most `bytes_max` bytes. A drained buffer keeps `keep_bytes` of capacity.
    pub fn new(io: impl AsyncWrite + Send + Unpin + 'static, bytes_max: usize, keep_bytes: usize) -> Self {
        let pending = Pending::default();
        let writer = Writer {
            io: Some(Box::new(io)),
            buf: BytesMut::new(),
            written: 0,
            moved: 0,
            unflushed: false,
            blocked: false,
            stalled_since: None,
        };

        let (pending, writer) = (Mutex::new(pending), Mutex::new(writer));
        Self(Arc::new(Shared {
            pending,
            writer,
            wake: Notify::new(),
            drained: Notify::new(),
            bytes_max,
            keep_bytes,
        }))
    }

    /// Appends the output of `write`, at most `len` bytes, without sending it; [`flush`](Self::flush) or
    /// [`wake`](Self::wake) does that. A frame larger than the limit is accepted if the buffer is empty.
    pub fn push(&self, len: usize, write: impl FnOnce(&mut BytesMut)) -> Result<(), NotQueued> {
        self.push_within(len, self.0.bytes_max, write)
    }

    /// As [`push`](Self::push), under a lower bound of the caller's.
    pub fn push_within(
        &self,
        len: usize,
        bytes_max: usize,
        write: impl FnOnce(&mut BytesMut),
    ) -> Result<(), NotQueued> {
        let mut pending = self.0.pending.lock();
        if pending.closing {
            return Err(NotQueued::Closed);
        }

        let queued = pending.queued();
        if queued != 0 && queued + len > bytes_max {
            return Err(NotQueued::Full { queued, bytes_max });
        }

        write(&mut pending.buf);
        Ok(())
    }

    /// Appends a frame regardless of the limit; the caller bounds the total. The backlog is kept in parts of
    /// whole frames within the limit, so it is freed as it leaves, and no WebSocket message grows with it.
    pub fn push_beyond(&self, len: usize, write: impl FnOnce(&mut BytesMut)) -> Result<(), NotQueued> {
        let mut pending = self.0.pending.lock();
        if pending.closing {
            return Err(NotQueued::Closed);
        }

        if !pending.buf.is_empty() && pending.buf.len() + len > self.0.bytes_max {
            let full = std::mem::take(&mut pending.buf);
            pending.sealed_bytes += full.len();
            pending.sealed.push_back(full);
        }

        write(&mut pending.buf);
        Ok(())
    }

    /// Appends a final frame regardless of the limit, then sends everything and closes.
    pub fn close_with(&self, write: impl FnOnce(&mut BytesMut)) {
        let mut pending = self.0.pending.lock();
        if !pending.closing {
            write(&mut pending.buf);
            pending.closing = true;
        }
        drop(pending);
        self.wake();
    }

    /// Closes after everything queued was sent. Pushing fails from now on.
    pub fn close(&self) {
        self.close_with(|_| {});
    }

    /// Whether the connection is closing or closed: nothing more can be pushed.
    pub fn is_closing(&self) -> bool {
        self.0.pending.lock().closing
    }

    /// Returns the number of queued bytes.
    pub fn queued(&self) -> usize {
        self.0.pending.lock().queued()
    }

    /// Returns the number of bytes written so far.
    pub fn written(&self) -> u64 {
        self.0.writer.lock().moved
    }

    /// Returns how long the peer has accepted no byte although some are queued.
    pub fn stalled_for(&self) -> Duration {
        self.0.writer.lock().stalled_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Waits until fewer than `bytes` are queued or the connection is closing. A reader that feeds this
    /// connection uses it for backpressure.
    pub async fn below(&self, bytes: usize) {
        loop {
            let drained = self.0.drained.notified();
            tokio::pin!(drained);
            drained.as_mut().enable();
            if self.is_closing() || self.queued() < bytes {
                return;
            }
            drained.await;
        }
    }

    /// Schedules a write by the [`drive`] task.
    pub fn wake(&self) {
        self.0.wake.notify_one();
    }

    /// Schedules a write on this thread after its other ready tasks have run, so that their frames join it.
    /// Outside a runtime the [`drive`] task writes.
    pub fn flush_after_turn(&self) {
        turn::flush_after(self);
    }

    /// Flushes if much is queued, and otherwise wakes the [`drive`] task.
    pub fn flush_or_wake(&self) {
        if self.0.pending.lock().buf.len() >= EARLY_BYTES { self.flush() } else { self.wake() }
    }

    /// Flushes if much is queued. For use in the middle of a batch.
    pub fn flush_early(&self) {
        if self.0.pending.lock().buf.len() >= EARLY_BYTES {
            self.flush();
        }
    }

    /// Writes as much as the socket accepts now, and leaves the rest to the [`drive`] task.
    pub fn flush(&self) {
        let Some(mut writer) = self.0.writer.try_lock() else {
            // Another thread is writing and may have checked the buffer already, so the drive task checks
            // again.
            return self.wake();
        };

        if writer.blocked {
            return;
        }

        let mut cx = Context::from_waker(Waker::noop());
        let done = matches!(self.poll_write(&mut writer, &mut cx), Poll::Ready(Ok(())));
        drop(writer);
        if !done || self.0.pending.lock().closing {
            self.wake();
        }
    }

    /// Ready when nothing is left to write.
    fn poll_write(&self, writer: &mut Writer, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        writer.blocked = false;
        loop {
            if writer.left() == 0 && !self.take_pending(writer) {
                if std::mem::take(&mut writer.unflushed)
                    && let Some(io) = &mut writer.io
                    && let flushed = Pin::new(io).poll_flush(cx)
                    && !matches!(flushed, Poll::Ready(Ok(())))
                {
                    writer.unflushed = true;
                    writer.blocked = flushed.is_pending();
                    writer.stalled_since.get_or_insert_with(Instant::now);
                    return flushed;
                }

                writer.stalled_since = None;
                self.0.drained.notify_waiters();
                return Poll::Ready(Ok(()));
            }

            let Writer { io: Some(io), buf, written, moved, unflushed, blocked, stalled_since } = writer
            else {
                return Poll::Ready(Err(io::ErrorKind::NotConnected.into()));
            };

            match Pin::new(io).poll_write(cx, &buf[*written..]) {
                Poll::Ready(Ok(0)) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Poll::Ready(Ok(n)) => {
                    *written += n;
                    *moved += n as u64;
                    (*unflushed, *stalled_since) = (true, None);
                    self.0.pending.lock().in_flight = writer.left();
                }
                Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
                Poll::Pending => {
                    *blocked = true;
                    stalled_since.get_or_insert_with(Instant::now);
                    return Poll::Pending;
                }
            }
        }
    }

    /// Swaps the pending bytes into the drained writer; both buffers keep their capacity. Returns false if
    /// none are pending.
    fn take_pending(&self, writer: &mut Writer) -> bool {
        writer.buf.clear();
        writer.written = 0;
        if writer.buf.capacity() > self.0.keep_bytes {
            writer.buf = BytesMut::new();
        }

        let mut pending = self.0.pending.lock();
        match pending.sealed.pop_front() {
            Some(sealed) => {
                (pending.sealed_bytes, writer.buf) = (pending.sealed_bytes - sealed.len(), sealed)
            }
            None => std::mem::swap(&mut pending.buf, &mut writer.buf),
        }

        pending.in_flight = writer.buf.len();
        pending.in_flight != 0
    }

    async fn write_all(&self) -> io::Result<()> {
        std::future::poll_fn(|cx| {
            let mut writer = self.0.writer.lock();
            self.poll_write(&mut writer, cx)
        })
        .await
    }

    /// Like `write_all`, but fails if no byte is written within `stall`.
    async fn write_moving(&self, stall: Duration) -> io::Result<()> {
        loop {
            match tokio::time::timeout(stall.saturating_sub(self.stalled_for()), self.write_all()).await {
                Ok(written) => return written,
                Err(_) if self.stalled_for() < stall => {}
                Err(_) => return Err(io::ErrorKind::TimedOut.into()),
            }
        }
    }

    fn is_drained_for_good(&self) -> bool {
        let pending = self.0.pending.lock();
        pending.closing && pending.buf.is_empty() && pending.sealed.is_empty()
    }

    async fn shutdown(&self) -> io::Result<()> {
        let io = self.0.writer.lock().io.take();
        match io {
            Some(mut io) => std::future::poll_fn(|cx| Pin::new(&mut io).poll_shutdown(cx)).await,
            None => Ok(()),
        }
    }

    /// Marks the connection dead: queued bytes are dropped and pushes fail. Returns the number dropped.
    pub fn abandon(&self) -> usize {
        let mut pending = self.0.pending.lock();
        let dropped = pending.queued();
        *pending = Pending { in_flight: pending.in_flight, closing: true, ..Pending::default() };
        drop(pending);
        if let Some(mut writer) = self.0.writer.try_lock() {
            writer.io = None;
        }

        self.0.drained.notify_waiters();
        self.wake();
        dropped
    }
}

/// Performs the writes that [`Outbox::wake`] schedules, until the connection closes. Returns `Ok` after an
/// orderly close. Every outbox needs exactly one.
pub async fn drive(outbox: Outbox) -> io::Result<()> {
    run(outbox, None).await
}

/// Like [`drive`], but fails with `TimedOut` if the peer accepts no queued byte for `stall`.
pub async fn drive_within(outbox: Outbox, stall: Duration) -> io::Result<()> {
    run(outbox, Some(stall)).await
}

async fn run(outbox: Outbox, stall: Option<Duration>) -> io::Result<()> {
    loop {
        outbox.0.wake.notified().await;
        // Tasks that are ready in this turn add to the same write.
        tokio::task::yield_now().await;
        let written = match stall {
            None => outbox.write_all().await,
            Some(stall) => outbox.write_moving(stall).await,
        };
        if let Err(error) = written {
            outbox.abandon();
            return Err(error);
        }

        if outbox.is_drained_for_good() {
            return outbox.shutdown().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::BufMut;
    use tokio::io::AsyncReadExt;

    fn push(outbox: &Outbox, bytes: &[u8]) -> Result<(), NotQueued> {
        outbox.push(bytes.len(), |buf| buf.put_slice(bytes))
    }

    #[tokio::test]
    async fn pushed_bytes_arrive_once_and_in_order() {
        let (a, mut b) = tokio::io::duplex(7);
        let outbox = Outbox::new(a, 1 << 20, 64);
        let driver = tokio::spawn(drive(outbox.clone()));
        let mut expected = Vec::new();
        for i in 0..200u8 {
            expected.extend([i; 5]);
            push(&outbox, &[i; 5]).unwrap();
            if i % 3 == 0 { outbox.flush() } else { outbox.wake() }
        }
        outbox.close();
        let mut got = Vec::new();
        b.read_to_end(&mut got).await.unwrap();
        assert_eq!(got, expected);
        driver.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn limit_includes_bytes_being_written() {
        let (a, _b) = tokio::io::duplex(4);
        let outbox = Outbox::new(a, 10, 64);
        push(&outbox, &[0; 8]).unwrap();
        outbox.flush();
        assert_eq!(outbox.queued(), 4);
        push(&outbox, &[0; 6]).unwrap();
        assert_eq!(push(&outbox, &[0; 1]), Err(NotQueued::Full { queued: 10, bytes_max: 10 }));
        outbox.close();
        assert_eq!(push(&outbox, &[0; 1]), Err(NotQueued::Closed));
    }

    /// A peer that takes a byte now and then is slow, one that takes none is stuck.
    #[tokio::test(start_paused = true)]
    async fn stalled_peer_times_the_driver_out() {
        let (a, mut b) = tokio::io::duplex(4);
        let outbox = Outbox::new(a, 100, 64);
        push(&outbox, &[7; 12]).unwrap();
        let started = tokio::time::Instant::now();
        let driver = tokio::spawn(drive_within(outbox.clone(), Duration::from_secs(10)));
        outbox.wake();
        for _ in 0..4 {
            // Sleep: the test is about the peer's pace; time is paused.
            tokio::time::sleep(Duration::from_secs(8)).await;
            b.read_u8().await.unwrap();
        }
        let error = driver.await.unwrap().unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert_eq!(started.elapsed().as_secs(), 4 * 8 + 10);
        assert_eq!(push(&outbox, &[0; 1]), Err(NotQueued::Closed));
    }

    #[tokio::test]
    async fn broken_peer_ends_the_driver_and_pushes_fail() {
        let (a, b) = tokio::io::duplex(4);
        drop(b);
        let outbox = Outbox::new(a, 10, 64);
        push(&outbox, &[0; 8]).unwrap();
        outbox.wake();
        assert!(drive(outbox.clone()).await.is_err());
        assert_eq!(push(&outbox, &[0; 1]), Err(NotQueued::Closed));
    }
}
