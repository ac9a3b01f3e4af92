//! The connection to an ops port. It proves the operator with a certificate, or else with the node's secret.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::task::{Context, Poll};

use hyper_util::rt::TokioIo;
use net::hello::Proof;
use net::tls::{Cause, HANDSHAKE_TIMEOUT};
use net::{Secured, Security};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tonic::body::Body;
use tonic::codegen::http::{self, HeaderValue};
use tonic::transport::{Channel, Endpoint, Uri};
use tonic::{Code, Status};
use tower::{Service, ServiceExt};
use wire::admin::SecretFileRequest;

use super::{AdminClient, request};
use crate::admin::secret;
use crate::task::Boxed;

/// A channel that adds the node's secret to each call in plaintext on loopback.
#[derive(Debug, Clone)]
pub(super) struct Connection {
    pub channel: Channel,
    /// The peer of the latest socket, if that has no TLS and is on this machine.
    local_peer: Arc<Mutex<Option<SocketAddr>>>,
}

impl Connection {
    pub async fn open(addr: &str, security: &Security) -> Result<Self, tonic::transport::Error> {
        let local_peer = Arc::new(Mutex::new(None));
        let target = Arc::new((addr.to_owned(), security.clone(), local_peer.clone()));
        let connector = tower::service_fn(move |_: Uri| {
            let target = target.clone();
            async move {
                let (addr, security, local_peer) = &*target;
                let stream = dial(addr, security).await?;
                let peer = if let Secured::Plain(plain) = &stream { Some(plain.peer_addr()?) } else { None };
                *local_peer.lock() = peer.filter(|peer| peer.ip().to_canonical().is_loopback());
                io::Result::Ok(TokioIo::new(stream))
            }
        });

        // The port closes idle connections, even while a reply is pending.
        let ping = crate::ops::SILENCE_MAX / 3;
        let endpoint = Endpoint::from_shared(format!("http://{addr}"))?.http2_keep_alive_interval(ping);
        Ok(Self { channel: endpoint.connect_with_connector(connector).await?, local_peer })
    }

    /// It is read for each call, because the channel reconnects to a node that has restarted with a new secret.
    async fn secret(&self) -> Result<Option<String>, Status> {
        if self.local_peer.lock().is_none() {
            return Ok(None);
        }

        let path =
            match AdminClient::new(self.channel.clone()).secret_file(request(SecretFileRequest {})).await {
                Ok(reply) => reply.into_inner().path,
                // A node of 0.1.3 needs no secret.
                Err(status) if status.code() == Code::Unimplemented => return Ok(None),
                Err(status) => return Err(status),
            };

        // That call may have reconnected.
        let Some(peer) = *self.local_peer.lock() else { return Ok(None) };
        secret::read(Path::new(&path), peer).map(Some).map_err(|error| {
            Status::permission_denied(format!(
                "failed to read its secret from {path:?}: {error}; run the command on the node's machine or in its \
                 container, as its user or as root, or pass --cert"
            ))
        })
    }
}

impl Service<http::Request<Body>> for Connection {
    type Response = http::Response<Body>;
    type Error = Status;
    type Future = Boxed<'static, Result<Self::Response, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let connection = self.clone();
        Box::pin(async move {
            if let Some(secret) = connection.secret().await? {
                let value =
                    HeaderValue::try_from(secret).map_err(|error| Status::from_error(error.into()))?;
                request.headers_mut().insert(secret::HEADER, value);
            }
            connection.channel.oneshot(request).await.map_err(|error| Status::from_error(error.into()))
        })
    }
}

async fn dial(addr: &str, security: &Security) -> io::Result<Secured<TcpStream>> {
    let stream = net::Tcp::dial(addr).await?;
    let Security::Tls(tls) = security else { return Ok(Secured::Plain(stream)) };

    let is_local = stream.local_addr()?.ip().to_canonical().is_loopback();
    match security.dial(stream, addr, HANDSHAKE_TIMEOUT).await {
        Ok((_, Proof::Certificate(node))) if node.cluster != tls.identity().cluster => {
            Err(io::Error::other(format!("the node is {node}, which belongs to another cluster")))
        }
        Ok((stream, _)) => Ok(stream),
        // A node without a certificate, or of 0.1.3, reads the handshake as a bad HTTP request and closes.
        Err(error) if is_local && matches!(error.cause, Cause::NotTls | Cause::Broken) => {
            net::Tcp::dial(addr).await.map(Secured::Plain)
        }
        Err(error) => Err(io::Error::other(error)),
    }
}
