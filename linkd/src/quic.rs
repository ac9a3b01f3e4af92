//! The UDP port of QUIC and WebTransport. Clients pass the same admission control as on the other ports, and a
//! worker then runs their handshakes and their encryption.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use net::InOrder;
use net::ServerTls;
use net::quic::{CertificateHash, Incoming, Listener};
use net::ws::Origins;

use crate::Config;
use crate::admission::{Admission, AdmissionControl, Rejection};
use crate::drain::Order;
use crate::pool::WorkerPool;

/// A client on its way to a worker.
#[derive(Debug)]
pub struct Admitted {
    pub incoming: Incoming,
    pub admission: Admission,
    pub origins: Origins,
}

pub(crate) struct Port {
    listener: Listener,
    origins: Origins,
    /// Set if the certificate is a temporary one.
    pub certificate_hash: Option<CertificateHash>,
}

impl Port {
    /// Binds the port. Without `tls`, it has a temporary certificate.
    pub fn bind(addr: SocketAddr, config: &Config, tls: Option<&ServerTls>) -> io::Result<Self> {
        let (tls, certificate_hash) = match tls {
            Some(tls) => (tls.clone(), None),
            None => temporary_certificate().map(|(tls, hash)| (tls, Some(hash)))?,
        };
        // With the WebSocket port off, the settings are valid without a list.
        let is_unlisted = config.websocket.origins.is_empty() && !addr.ip().is_loopback();
        let origins = if is_unlisted { Origins::Only(Arc::new([])) } else { config.websocket.origins() };
        Ok(Self { listener: Listener::bind(addr, &tls)?, origins, certificate_hash })
    }

    /// Accepts clients until its task is dropped. A refused client falls back to a port that can name the cause.
    pub async fn serve(self, limits: AdmissionControl, pool: Arc<WorkerPool>) {
        let mut is_open = pool.drain.ports_open.subscribe();
        // At a start, clients wait as on the other ports. A refusal would leave them on their fallback.
        let _ = is_open.wait_for(|is_open| *is_open).in_order().await;
        while let Some(incoming) = self.listener.accept().await {
            let is_stopping =
                !*is_open.borrow() || matches!(*pool.drain.orders.borrow(), Order::DrainQuic(_));
            let admission =
                if is_stopping { Err(Rejection::Stopping) } else { limits.admit(incoming.addr().ip()) };
            let posted = admission.and_then(|admission| {
                let admitted = Admitted { incoming, admission, origins: self.origins.clone() };
                pool.least_loaded()
                    .mailbox
                    .post(crate::worker::Command::QuicClient(Box::new(admitted)))
                    .map_err(|_| Rejection::Handover)
            });
            if let Err(why) = posted {
                limits.count_rejection(why);
            }
        }
        tracing::error!(
            "the UDP socket of QUIC failed, so clients use TCP and WebSocket; restart this linkd"
        );
    }
}

/// The gateways of one process share it, so that a client of a development cluster needs one hash.
fn temporary_certificate() -> io::Result<(ServerTls, CertificateHash)> {
    static CERTIFICATE: OnceLock<(ServerTls, CertificateHash)> = OnceLock::new();
    let created = net::quic::temporary_certificate(Duration::from_secs(node::clock::unix_seconds()))?;
    Ok(CERTIFICATE.get_or_init(|| created).clone())
}
