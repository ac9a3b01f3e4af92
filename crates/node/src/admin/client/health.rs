//! Queries a node's readiness through the gRPC health service of its ops port.

use super::{AdminError, Client, request};
use crate::stub::health::HealthCheckRequest;
use crate::stub::health::health_check_response::ServingStatus;
use crate::stub::health::health_client::HealthClient;

impl Client {
    /// Returns whether the node's `/readyz` succeeds.
    ///
    /// # Errors
    ///
    /// Fails if the node does not respond.
    pub async fn is_ready(&mut self) -> Result<bool, AdminError> {
        match HealthClient::new(self.channel.clone()).check(request(HealthCheckRequest::default())).await {
            Ok(reply) => Ok(reply.into_inner().status() == ServingStatus::Serving),
            Err(status) => Err(self.refused(&status)),
        }
    }
}
