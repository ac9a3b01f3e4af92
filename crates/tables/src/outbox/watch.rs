//! Scans the storage for entries of earlier instances, of providers that did not come back, and of outboxes
//! that are not open here.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::NodeId;

use super::scheduler::{Name, WAITING_MAX};
use super::{Entry, Outboxes, Running};
use crate::error::Error;
use crate::table::Table;

/// Entries per page.
const PAGE: usize = 1_000;
/// Maximum number of entries per scan. Later ones are reached once some of these are delivered.
const LOOK_MAX: usize = 100_000;
/// The intervals that the storage's only user skips after an empty scan. No other provider can leave entries.
const EXCLUSIVE_SKIPS: u32 = 5;

/// Scans periodically until the database is closed or dropped.
pub(super) async fn watch(outboxes: Arc<Outboxes>) {
    let (close, gone) = (outboxes.close.clone(), outboxes.gone.clone());
    let looking = async {
        loop {
            // Sleep first: each outbox scans for its own entries when it opens.
            tokio::time::sleep(outboxes.interval).await;
            if !outboxes.cache_handle.turns.is_due(outboxes.interval) {
                // Others scan all entries, so each outbox scans only for its own.
                for running in outboxes.running() {
                    running.named.behind.notify_one();
                }
                continue;
            }

            match look(&outboxes).await {
                Ok(0) if outboxes.is_exclusive => {
                    tokio::time::sleep(outboxes.interval * EXCLUSIVE_SKIPS).await
                }
                Ok(_) => {}
                Err(error) => tracing::debug!(%error, "failed to scan outbox entries; retrying"),
            }
        }
    };
    tokio::select! {
        biased;
        () = gone.cancelled() => {}
        () = close.cancelled() => {}
        () = looking => {}
    }
}

/// Scans the entries of all outboxes, and returns their number.
async fn look(outboxes: &Outboxes) -> Result<usize, Error> {
    let mut found: BTreeMap<String, Vec<(u64, Name)>> = BTreeMap::new();
    let (mut from, mut read) = (Bound::Unbounded, 0);
    while read < LOOK_MAX {
        let page = outboxes.entries.scan((from, Bound::Unbounded), PAGE).await?;
        let Some((last, _)) = page.last() else { break };
        from = Bound::Excluded(last.clone());
        read += page.len();
        for ((outbox, sender, number), entry) in page {
            found.entry(outbox).or_default().push((entry.order, (sender, number)));
        }
    }
    for Running { named, stop } in outboxes.running() {
        let mut entries = found.remove(&named.name).unwrap_or_default();
        entries.sort_unstable();
        let entries = entries.into_iter().map(|(_, name)| name).collect();
        // The task accepts one scan result at a time.
        stop.run_until_cancelled(named.found.send(entries)).await;
    }
    let unclaimed: usize = found.values().map(Vec::len).sum();
    if unclaimed > 0 && outboxes.unclaimed.load(Ordering::Relaxed) == 0 {
        let outboxes: Vec<_> = found.keys().map(String::as_str).collect();
        tracing::warn!(
            outboxes = outboxes.join(", "),
            "found undelivered entries of outboxes that this provider has not opened; leaving them in the \
             storage"
        );
    }
    outboxes.unclaimed.store(unclaimed as u64, Ordering::Relaxed);
    Ok(read)
}

/// Reads this provider's entries of one outbox, up to about the queue size. Returns `None` on error.
pub(super) async fn own(
    entries: &Table<(String, NodeId, u64), Entry>,
    outbox: String,
    node: NodeId,
) -> Option<Vec<Name>> {
    let prefix = (outbox, node);
    let (mut found, mut last) = (Vec::new(), None);
    while found.len() < WAITING_MAX + PAGE {
        let page = entries.scan_prefix(&prefix, last.as_ref(), PAGE).await.ok()?;
        let Some((key, _)) = page.last() else { break };
        last = Some(key.clone());
        found.extend(page.into_iter().map(|((_, sender, number), entry)| (entry.order, (sender, number))));
    }
    // In the order in which they were sent.
    found.sort_unstable();
    Some(found.into_iter().map(|(_, name)| name).collect())
}
