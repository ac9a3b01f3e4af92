//! Keeps one subscription alive. Each attempt has a new number, so no value of an earlier one can follow its values.

use std::convert::Infallible;
use std::time::Duration;

use base::{ProtocolId, Retry, TypeId, hash};
use bytes::Bytes;
use net::InOrder;
use net::dial::Backoff;
use prost::Message;
use tokio::sync::watch;
use wire::code;
use wire::view::{ACKNOWLEDGE, Acknowledge, SUBSCRIBE, Subscribe, UNSUBSCRIBE, Unsubscribe};

use super::Latest;
use super::routes::Progress;
use crate::{Client, Error};

const FIRST_WAIT: Duration = Duration::from_millis(100);
const WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a restart waits for the reply to its Unsubscribe.
const UNSUBSCRIBE_WAIT: Duration = Duration::from_millis(200);

/// The background task of a subscription.
pub(super) struct Task {
    client: Client,
    view: TypeId,
    arguments: Bytes,
    latest: watch::Sender<Latest>,
}

impl Task {
    /// The task ends with a final error, or when the last receiver is dropped.
    pub fn spawn(client: Client, view: TypeId, arguments: Bytes) -> watch::Receiver<Latest> {
        let (latest, receiver) = watch::channel(None);
        tokio::spawn(Self { client, view, arguments, latest }.run());
        receiver
    }

    async fn run(self) {
        let routes = self.client.subscriptions();
        let seed = hash::bytes(self.client.account().as_bytes()) ^ hash::bytes(&self.arguments);
        let mut backoff = Backoff::new(FIRST_WAIT, WAIT_MAX, seed);
        while !self.latest.is_closed() {
            let mut connection = routes.connection.subscribe();
            let (number, mut progress) = routes.add(self.latest.clone());
            let failure = tokio::select! {
                biased;
                () = self.latest.closed() => None,
                Err(error) = self.attempt(number, &mut progress) => Some(error),
                _ = connection.changed().in_order() => None,
            };
            routes.remove(number);
            let end = self.client.closed().map(Error::Closed).or_else(|| failure.clone().filter(is_final));
            if let Some(error) = &end {
                self.latest.send_replace(Some(Err(error.clone())));
            }
            // The provider may not have the subscription, so the outcome does not matter.
            let _ = self.call(UNSUBSCRIBE, &Unsubscribe { subscription: number }, UNSUBSCRIBE_WAIT).await;
            if end.is_some() {
                return;
            }
            if progress.borrow().has_value {
                backoff.reset();
            }
            let Some(error) = failure else { continue };
            tracing::debug!(target: "client", view = %self.view, %error, "subscription failed; subscribing again");
            tokio::select! {
                biased;
                () = self.latest.closed() => {}
                _ = connection.changed().in_order() => {}
                () = tokio::time::sleep(backoff.wait()) => {}
            }
        }
    }

    /// Subscribes under `number`, and acknowledges updates until something fails.
    async fn attempt(
        &self,
        number: u64,
        progress: &mut watch::Receiver<Progress>,
    ) -> Result<Infallible, Error> {
        let within = self.client.options().deadline;
        let request = Subscribe {
            subscription: number,
            view: self.view.protocol().0,
            arguments: self.arguments.clone(),
        };
        self.call(SUBSCRIBE, &request, within).await?;
        let mut acknowledged = 0;
        loop {
            let Progress { acknowledge, failure, .. } = progress.borrow_and_update().clone();
            if let Some(error) = failure {
                return Err(error);
            }
            if acknowledge == acknowledged {
                progress.changed().in_order().await.map_err(|_| Error::Reconnecting)?;
                continue;
            }
            acknowledged = acknowledge;
            let request = Acknowledge { subscription: number, sequence: acknowledge };
            if self.call(ACKNOWLEDGE, &request, within).await.is_err() {
                // Only a Subscribe or an Ended decides whether the subscription may continue.
                return Err(progress.borrow().failure.clone().unwrap_or(Error::Reconnecting));
            }
        }
    }

    async fn call(&self, protocol: i32, request: &impl Message, within: Duration) -> Result<Bytes, Error> {
        self.client.call(TypeId::new(self.view.module(), ProtocolId(protocol)), request, within).await
    }
}

/// Returns whether subscribing again would fail in the same way. A closed connection may still be replaced.
fn is_final(error: &Error) -> bool {
    !matches!(error, Error::Closed(_))
        && (error.retry() == Retry::Never || error.code() == Some(&code::EXCEPTION))
}
