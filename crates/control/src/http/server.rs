//! Drives hyper on the connections of the HTTP port. `axum::serve` has no limits or timeouts for headers and
//! writes, so it is not used.

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use net::machine::Stream;
use node::listen::Bounded;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpListener;
use tokio::time::{Sleep, sleep, timeout};

use super::{App, dispatch};

/// Size of a request line with its headers. hyper allows 100 headers.
const HEAD_BYTES_MAX: usize = 96 * 1024;
/// After the port has closed, the time in which a request that is already on its way is still served.
const LAST_REQUEST: Duration = Duration::from_millis(200);
/// How long input is discarded before a close. Unread input would reset the connection and lose the response.
const LINGER: Duration = Duration::from_secs(1);
const HEADER_TIMEOUT: &[u8] =
    b"HTTP/1.1 408 Request Timeout\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";

/// Serves the port until the instance closes it.
pub(crate) async fn accept(app: Arc<App>, listener: TcpListener) {
    let listener = Bounded::new(listener, app.config.connections_max, Duration::MAX);
    loop {
        // A connection that is already in the kernel's queue comes before the close.
        let (stream, peer, slot) = tokio::select! {
            biased;
            accepted = listener.accept_raw() => accepted,
            () = app.closing.cancelled() => return,
        };
        let serving = app.aborted.clone().run_until_cancelled_owned(serve(app.clone(), stream, peer.ip()));
        let serving = Box::pin(serving);
        app.tasks.spawn(async move { (serving.await, drop(slot)) });
    }
}

async fn serve(app: Arc<App>, mut stream: Stream, peer: IpAddr) {
    let service = hyper::service::service_fn(|request| {
        let responding = app.requests.track_future(dispatch::respond(app.clone(), peer, request));
        Box::pin(async { Ok::<_, Infallible>(responding.await) })
    });
    let io =
        TokioIo::new(WriteTimeout { stream: &mut stream, limit: app.config.body_timeout.0, stalled: None });
    let mut connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(app.config.header_timeout.0)
        .max_header_size(HEAD_BYTES_MAX)
        .max_buf_size(2 * HEAD_BYTES_MAX)
        .serve_connection(io, service);
    let closed = async {
        app.closing.cancelled().await;
        sleep(LAST_REQUEST).await;
    };
    let ended = tokio::select! {
        biased;
        ended = &mut connection => ended,
        () = closed => {
            Pin::new(&mut connection).graceful_shutdown();
            (&mut connection).await
        }
    };
    // An idle connection closes without a response.
    let is_partial = !connection.into_parts().read_buf.is_empty();
    let goodbye = async {
        if is_partial && ended.is_err_and(|error| error.is_timeout()) {
            stream.write_all(HEADER_TIMEOUT).await?;
        }
        stream.shutdown().await?;
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
    };
    // The client may be gone, or may never close its side.
    let _ = timeout(if app.closing.is_cancelled() { LAST_REQUEST } else { LINGER }, goodbye).await;
}

/// Fails a write that makes no progress, so that a client that stops reading frees its connection.
struct WriteTimeout<'a> {
    stream: &'a mut Stream,
    limit: Duration,
    stalled: Option<Pin<Box<Sleep>>>,
}

impl AsyncRead for WriteTimeout<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for WriteTimeout<'_> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        if let Poll::Ready(written) = Pin::new(&mut *self.stream).poll_write(cx, buf) {
            self.stalled = None;
            return Poll::Ready(written);
        }
        let limit = self.limit;
        ready!(self.stalled.get_or_insert_with(|| Box::pin(sleep(limit))).as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_shutdown(cx)
    }
}
