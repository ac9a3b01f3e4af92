//! The handshakes of a worker's QUIC clients.

use std::rc::Rc;

use net::quic::Refused;

use super::client::{self, Arrival};
use super::state::Worker;
use super::{ARRIVALS_PER_TURN, AnyTransport, entry};
use crate::admission::Rejection;
use crate::quic::Admitted;

/// Clients that wait for a worker. Further ones are refused.
pub const ARRIVALS_MAX: usize = 1_024;

/// Starts the handshakes of arriving clients, until the worker stops.
pub async fn receive(worker: Rc<Worker>) {
    let Some(arrivals) = worker.options.quic_arrivals.get(worker.index()) else { return };
    for count in 1_u64.. {
        let Some(admitted) = worker.closing.run_until_cancelled(arrivals.next()).await else { break };
        let limits = admitted.admission.limits();
        entry::spawn_handshake(
            &worker,
            admitted.incoming.addr(),
            limits,
            handshake(worker.clone(), admitted),
        );
        if count.is_multiple_of(ARRIVALS_PER_TURN) {
            tokio::task::yield_now().await;
        }
    }
    arrivals.close();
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
        Arrival { addr, admission, transport: AnyTransport::Quic, since, pulse: None },
    );
    Ok(())
}
