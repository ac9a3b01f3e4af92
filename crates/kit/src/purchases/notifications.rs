//! The HTTP route for the stores' notifications. It counts each by its outcome, and limits its log lines, since any
//! caller can cause them.

use std::sync::Arc;

use linkstead::crates::net::admission::LogLimiter;
use linkstead::prelude::*;
use linkstead::routes::Router;
use linkstead::routes::body::Bytes;
use linkstead::routes::extract::{DefaultBodyLimit, Path, State};
use linkstead::routes::http::{HeaderMap, StatusCode};
use linkstead::routes::routing::post;

use super::{ConsumptionRequest, Event, PurchaseError, Purchases, Verified};
use crate::messages::Receipt;

const NOTIFICATION_BYTES_MAX: usize = 128 * 1024;

#[derive(Clone, Copy)]
enum Outcome {
    Accepted,
    /// A completed payment whose goods wait for the client's receipt.
    NotGranted,
    OtherApp,
    Rejected,
    Failed,
}

struct Route {
    purchases: Purchases,
    /// One per outcome, so that a flood of forged requests hides no other problem.
    logs: [LogLimiter; Outcome::ALL.len()],
}

pub(crate) fn routes(setup: &Setup) -> Result<Router> {
    let purchases = Purchases::open(setup)?;
    // An alert misses the event that creates a series.
    for store in purchases.stores.names() {
        for outcome in Outcome::ALL {
            outcome.counter(store).increment(0);
        }
    }

    let route = post(notify).layer(DefaultBodyLimit::max(NOTIFICATION_BYTES_MAX));
    let state = Arc::new(Route { purchases, logs: Default::default() });
    Ok(Router::new().route("/purchases/{store}", route).with_state(state))
}

/// Responds with 200 only after the commit, since the store repeats the notification until then.
async fn notify(
    State(route): State<Arc<Route>>,
    Path(name): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> StatusCode {
    let Ok(store) = route.purchases.stores.get(&name) else { return StatusCode::NOT_FOUND };
    let handled = match store.event(&headers, &body).await {
        Ok(Some(event)) => route.handle(&name, event).await,
        other => other.map(|_| Outcome::Accepted),
    };
    let outcome = handled.unwrap_or_else(|error| {
        let is_rejected = error.is(PurchaseError::InvalidReceipt);
        route.warn(if is_rejected { Outcome::Rejected } else { Outcome::Failed }, &name, error)
    });

    outcome.counter(&name).increment(1);
    match outcome {
        Outcome::Accepted | Outcome::NotGranted | Outcome::OtherApp => StatusCode::OK,
        Outcome::Rejected => StatusCode::UNAUTHORIZED,
        Outcome::Failed => StatusCode::SERVICE_UNAVAILABLE,
    }
}

impl Route {
    async fn handle(&self, store: &str, event: Event) -> Result<Outcome> {
        let purchases = &self.purchases;
        let db = &purchases.common.db;
        match event {
            Event::Refund(status) => db.transact(|tx| purchases.apply(tx, store, &status)).await?,
            Event::Paid(receipt) => match purchases.grant_paid(receipt.with_store(store)).await {
                Err(error) if !is_temporary(&error) => {
                    return Ok(self.warn(Outcome::NotGranted, store, error));
                }
                granted => granted?,
            },
            Event::ConsumptionRequest(request) => {
                let request = ConsumptionRequest { store: store.to_owned(), ..request };
                db.transact(|tx| purchases.request_consumption(tx, &request)).await?;
            }
            Event::OtherApp(id) => {
                return Ok(self.warn(Outcome::OtherApp, store, format_args!("it is for the app {id:.200?}")));
            }
        }
        Ok(Outcome::Accepted)
    }

    fn warn(&self, outcome: Outcome, store: &str, cause: impl std::fmt::Display) -> Outcome {
        let action = match outcome {
            Outcome::NotGranted => "the goods wait until a client sends the receipt",
            Outcome::OtherApp => "ignoring it, so check the package name or bundle ID if it is this game's",
            Outcome::Rejected => {
                "replying with 401, so check the root, audience and sender if the store has sent it"
            }
            Outcome::Accepted | Outcome::Failed => "the store will repeat it",
        };
        if let Some(suppressed) = self.logs[outcome as usize].turn() {
            tracing::warn!(store, suppressed, "failed to apply a store's notification: {cause}; {action}");
        }
        outcome
    }
}

impl Purchases {
    /// Grants a payment that may have completed while the game was closed.
    async fn grant_paid(&self, receipt: Receipt) -> Result<()> {
        let verified = self.verify(receipt.with_restore(false)).await?;
        self.common.db.transact(|tx| self.grant_to_buyer(tx, &verified)).await
    }

    fn grant_to_buyer(&self, tx: &mut DbTx, verified: &Verified) -> Result<()> {
        let key = self.key(&verified.receipt.store, &verified.payment.status.transaction)?;
        if self.sales.get(tx, &key)?.is_some_and(|sale| sale.purchase.is_some()) {
            return Ok(());
        }

        let unknown =
            || Error::detailed(&PurchaseError::OtherAccount, "no player has requested its account token");
        let buyer = self.buyer(tx, &verified.payment)?.ok_or_else(unknown)?;
        self.grant(tx, &buyer, verified)?;
        self.sales.get_or_default(tx, &key)?.is_unreported = true;
        Ok(())
    }

    fn request_consumption(&self, tx: &mut DbTx, request: &ConsumptionRequest) -> Result<()> {
        let purchase = self.find(tx, &request.store, &request.transaction)?;
        let purchase = purchase.filter(|purchase| !purchase.account.is_empty());
        self.common.hooks()?.consumption_requested(tx, request, purchase.as_ref())
    }
}

impl Outcome {
    const ALL: [Self; 5] = [Self::Accepted, Self::NotGranted, Self::OtherApp, Self::Rejected, Self::Failed];

    fn counter(self, store: &str) -> metrics::Counter {
        let outcome = match self {
            Self::Accepted => "accepted",
            Self::NotGranted => "not_granted",
            Self::OtherApp => "other_app",
            Self::Rejected => "rejected",
            Self::Failed => "failed",
        };
        metrics::counter!("linkstead_purchase_notifications_total", "store" => store.to_owned(), "outcome" => outcome)
    }
}

/// Returns whether a repetition of the notification can succeed without a change by the player or an operator.
fn is_temporary(error: &Error) -> bool {
    !matches!(error, Error::Game { .. })
        || error.is(PurchaseError::StoreUnavailable)
        || error.is(PurchaseError::PaymentPending)
}
