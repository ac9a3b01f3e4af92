//! The handshakes of a worker's QUIC clients.

use std::rc::Rc;

use net::quic::Refused;

use super::client::{self, Arrival};
use super::state::Worker;
use super::{Transport, entry};
use crate::admission::Rejection;
use crate::quic::Admitted;

/// Starts the handshake of an arriving client.
pub fn arrive(worker: &Rc<Worker>, admitted: Admitted) {
    let addr = admitted.incoming.addr();
    let limits = admitted.admission.limits();
    entry::spawn_handshake(worker, addr, limits, handshake(worker.clone(), admitted));
}

async fn handshake(worker: Rc<Worker>, admitted: Admitted) -> Result<(), Rejection> {
    let Admitted { incoming, admission, origins } = admitted;
    let addr = incoming.addr();
    let since = worker.now();
    let stream = incoming.accept(&origins).await.map_err(|error| {
        tracing::debug!(%addr, %error, "client QUIC handshake failed");
        match error {
            Refused::Tls(_) => Rejection::Tls,
            Refused::Request(refused) => {
                tracing::warn!(%addr, %refused, "refused a WebTransport request");
                Rejection::Upgrade
            }
            _ => Rejection::Left,
        }
    })?;
    client::open(
        &worker,
        stream,
        Arrival { addr, admission, transport: Transport::Quic, since, pulse: None },
    );
    Ok(())
}
