//! TLS over any stream. The peer is authenticated before any application byte is read. This module opens no
//! socket, and reads no file but the root certificates of the operating system.
//!
//! *Nodes* use mutual TLS 1.3 with certificates of one CA, each of which names a cluster, role and node
//! ([`Identity`]). *Players* use TLS 1.2 or 1.3, present no certificate and verify the server's.
//!
//! | item | purpose |
//! |---|---|
//! | [`Secured`] | a plaintext or TLS stream |
//! | [`ServerTls`], [`ClientTls`] | one side's settings; replacing them affects new handshakes only |
//! | [`Security`] | how nodes authenticate: certificates, or loopback only |
//! | [`Material`] | certificates and key, parsed from PEM |
//! | [`TlsError`], [`Cause`] | handshake errors |

mod ends;
mod failure;
mod identity;
mod material;
mod security;

#[cfg(test)]
mod tests;

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsStream;

#[cfg(feature = "quic")]
pub(crate) use ends::provider;
pub use ends::{ClientTls, ServerTls};
pub use failure::{Cause, TlsError};
pub use identity::{AUTHORITY, Identity, NODE_NAME, SCHEME};
pub use material::{Material, MaterialError};
pub use security::{HANDSHAKE_TIMEOUT, NodeTls, Security, is_loopback};

/// A plaintext or TLS stream.
///
/// TLS buffers written data until it is flushed, so every writer must flush, as [`Outbox`](crate::Outbox)
/// does.
#[derive(Debug)]
pub enum Secured<S> {
    Plain(S),
    Tls(Box<TlsStream<S>>),
}

impl<S> Secured<S> {
    /// Returns the underlying stream, for its addresses. Do not read from it.
    pub fn transport(&self) -> &S {
        match self {
            Secured::Plain(stream) => stream,
            Secured::Tls(stream) => stream.get_ref().0,
        }
    }

    /// Returns the identity in the peer's certificate, which the handshake has verified.
    pub fn identity(&self) -> Result<Identity, TlsError> {
        let Secured::Tls(stream) = self else {
            return Err(TlsError::new(Cause::NoCertificate, "the connection does not use TLS"));
        };
        let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let Some(certificate) = certificates.first() else {
            return Err(TlsError::new(Cause::NoCertificate, "the peer presented no certificate"));
        };
        Identity::of_certificate(certificate).map_err(|why| TlsError::new(Cause::Identity, why))
    }
}

macro_rules! either {
    ($secured:expr, $stream:ident => $call:expr) => {
        match $secured.get_mut() {
            Secured::Plain($stream) => {
                let $stream = Pin::new($stream);
                $call
            }
            Secured::Tls($stream) => {
                let $stream = Pin::new($stream.as_mut());
                $call
            }
        }
    };
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Secured<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        either!(self, stream => stream.poll_read(cx, buf))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Secured<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        either!(self, stream => stream.poll_write(cx, buf))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        either!(self, stream => stream.poll_write_vectored(cx, bufs))
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Secured::Plain(stream) => stream.is_write_vectored(),
            Secured::Tls(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, stream => stream.poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        either!(self, stream => stream.poll_shutdown(cx))
    }
}
