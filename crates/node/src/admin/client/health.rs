//! Queries a node's readiness through the gRPC health service of its ops port.

use tonic::Code;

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
            // An earlier release has no health service.
            Err(status) if status.code() == Code::Unimplemented => {
                let status = self.status().await?;
                Ok(status["lifecycle"]["ready"] == true && status["waiting_for"].is_null())
            }
            Err(status) => Err(self.refused(&status)),
        }
    }
}
