//! Reads from the storage periodically, so that an outage is noticed without waiting for a write to time out.

use std::sync::Arc;
use std::time::Duration;

use node::Clock;
use storage::Backend;

use super::Shared;
use crate::cache::Cache;

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval of the storage's only user, for which the renewals of its claim detect an outage of a database.
const EXCLUSIVE_INTERVAL: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn run(cache: Arc<Cache>, backend: Arc<dyn Backend>, shared: Arc<Shared>, clock: Clock) {
    let publish = |error: Option<String>| {
        error.iter().for_each(|error| cache.note_storage_error(error));
        let has_failed = error.is_some();
        *shared.unresponsive.lock() = error;
        if has_failed {
            shared.failed.notify_one();
        }
    };
    loop {
        let may_sleep = shared.is_exclusive && shared.failing().is_none();
        tokio::time::sleep(clock.until_multiple(if may_sleep { EXCLUSIVE_INTERVAL } else { INTERVAL })).await;

        let mut read = backend.durable(cache.pipeline.node().clone());
        let result = match tokio::time::timeout(TIMEOUT, &mut read).await {
            Ok(result) => result,
            Err(_) => {
                publish(Some(format!("the storage did not respond within {TIMEOUT:?}")));
                // A new probe would only queue behind this one.
                read.await
            }
        };
        publish(result.err().map(|error| error.to_string()));
    }
}
