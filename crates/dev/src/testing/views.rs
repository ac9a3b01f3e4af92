//! Waits for the values of live views.

use std::fmt::Debug;

use client::Subscription;

use super::{Failure, PATIENCE, Result};

/// Waits until the value of a [subscription](client::Client::subscribe) `matches`, and returns it.
///
/// # Errors
///
/// Fails if the subscription ends, or after [`PATIENCE`] with its last value.
pub async fn expect_value<A: prost::Message + Default + Debug>(
    subscription: &mut Subscription<A>,
    matches: impl FnMut(&A) -> bool,
) -> Result<A> {
    match tokio::time::timeout(PATIENCE, subscription.wait_for(matches)).await {
        Ok(value) => Ok(value?),
        Err(_) => {
            let last = subscription.current()?;
            Err(Failure(format!("timed out after {PATIENCE:?} waiting for a view's value; it is {last:?}")))
        }
    }
}

/// Waits until a subscription ends, and returns the error, such as the refusal of the view's `authorize`.
///
/// # Errors
///
/// Fails after [`PATIENCE`].
pub async fn expect_ended<A: prost::Message + Default>(
    subscription: &mut Subscription<A>,
) -> Result<client::Error> {
    match tokio::time::timeout(PATIENCE, subscription.wait_for(|_| false)).await {
        Ok(Err(error)) => Ok(error),
        _ => Err(Failure(format!("timed out after {PATIENCE:?} waiting for a subscription to end"))),
    }
}
