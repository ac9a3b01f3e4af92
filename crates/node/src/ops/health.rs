//! The gRPC health service, `grpc.health.v1.Health`. The service `liveness` follows `/livez`. The empty name,
//! `readiness` and the names of Linkstead's gRPC services follow `/readyz`.

use std::pin::Pin;
use std::time::Duration;

use axum::extract::ConnectInfo;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_stream::wrappers::IntervalStream;
use tokio_stream::{Stream, StreamExt};
use tonic::{Request, Response, Status};

use super::Ops;
use crate::listen::{Caller, OpenStream};
use crate::stub::health::health_check_response::ServingStatus;
use crate::stub::health::health_server::{Health, HealthServer};
use crate::stub::health::{HealthCheckRequest, HealthCheckResponse};

/// How often a watch checks the readiness.
const POLL: Duration = Duration::from_millis(100);
/// A watch ends after this long, so that a client that has vanished frees its slot. Clients call again.
const WATCH_MAX: Duration = Duration::from_secs(3_600);
/// A request holds only a service name.
const REQUEST_BYTES_MAX: usize = 1_024;

/// The health of one node.
#[derive(Debug, Clone)]
pub struct NodeHealth(Ops);

/// Returns the health service for a tonic server.
pub fn health(ops: Ops) -> HealthServer<NodeHealth> {
    HealthServer::new(NodeHealth(ops)).max_decoding_message_size(REQUEST_BYTES_MAX)
}

impl NodeHealth {
    fn status(&self, service: &str) -> ServingStatus {
        match service {
            "liveness" if crate::watchdog::hang().is_some() => ServingStatus::NotServing,
            "liveness" => ServingStatus::Serving,
            "" | "readiness" | "linkstead.admin.Admin" | "linkstead.directory.Directory" => {
                match super::reasons(&self.0).is_empty() {
                    true => ServingStatus::Serving,
                    false => ServingStatus::NotServing,
                }
            }
            _ => ServingStatus::ServiceUnknown,
        }
    }
}

#[tonic::async_trait]
impl Health for NodeHealth {
    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        match self.status(&request.get_ref().service) {
            ServingStatus::ServiceUnknown => {
                Err(Status::not_found("unknown service; use an empty name, readiness or liveness"))
            }
            status => Ok(Response::new(HealthCheckResponse { status: status.into() })),
        }
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let extensions = request.extensions();
        let caller = extensions.get::<ConnectInfo<Caller>>().map(|info| &info.0).or(extensions.get());
        let open = caller.and_then(|caller| OpenStream::new(caller.addr));
        let open = open.ok_or_else(|| Status::resource_exhausted("too many open watches; use Check"))?;
        let (health, service) = (self.clone(), request.into_inner().service);
        let mut ticks = tokio::time::interval(POLL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (end, mut sent) = (Instant::now() + WATCH_MAX, None);
        let changes = IntervalStream::new(ticks).take_while(move |now| *now < end).filter_map(move |_| {
            // The stream owns the slot.
            let _ = &open;
            let status = health.status(&service);
            (sent.replace(status) != Some(status)).then(|| Ok(HealthCheckResponse { status: status.into() }))
        });
        Ok(Response::new(Box::pin(changes)))
    }
}
