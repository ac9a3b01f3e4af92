//! Connects to an ops port with an operator's certificate.

use std::io;

use hyper_util::rt::TokioIo;
use net::hello::Proof;
use net::tls::{Cause, HANDSHAKE_TIMEOUT};
use net::{Secured, Security};
use tokio::net::TcpStream;
use tonic::transport::{Endpoint, Uri};

use super::{AdminClient, AdminError, Client};

impl Client {
    /// Like [`connect`](Self::connect), with mutual TLS unless the node serves loopback in plaintext. It
    /// accepts a certificate of its cluster with the role `control`.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable or the handshake fails.
    pub async fn connect_with(addr: &str, security: &Security) -> Result<Self, AdminError> {
        let has_certificate = matches!(security, Security::Tls(_));
        let (target, security) = (addr.to_owned(), security.clone());
        let connector = tower::service_fn(move |_: Uri| {
            let (addr, security) = (target.clone(), security.clone());
            async move { dial(&addr, &security).await.map(TokioIo::new) }
        });
        let connecting = async {
            // The port closes idle connections, even while a reply is pending.
            let ping = crate::ops::SILENCE_MAX / 3;
            let endpoint = Endpoint::from_shared(format!("http://{addr}"))?.http2_keep_alive_interval(ping);
            endpoint.connect_with_connector(connector).await
        };
        let channel = connecting.await.map_err(|error| AdminError::Unreachable {
            addr: addr.to_owned(),
            why: crate::discovery::chain(&error),
        })?;
        Ok(Self { addr: addr.to_owned(), stub: AdminClient::new(channel.clone()), channel, has_certificate })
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
        // Without `node.ops_requires_certificate`, the node reads the handshake as a bad HTTP request and closes.
        Err(error) if is_local && matches!(error.cause, Cause::NotTls | Cause::Broken) => {
            net::Tcp::dial(addr).await.map(Secured::Plain)
        }
        Err(error) => Err(io::Error::other(error)),
    }
}
