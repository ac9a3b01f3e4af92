//! Looks for entries that are at the storage: what an earlier start left, what others left that don't come back, and what
//! belongs to no outbox of this process.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::NodeId;

use super::lanes::{Name, WAITING_MAX};
use super::{Entry, Outboxes};
use crate::error::Error;
use crate::table::Table;

/// Entries that are read in one go.
const PAGE: usize = 1_000;
/// Entries that one look reads; what is behind them comes when some of these are gone.
const LOOK_MAX: usize = 100_000;

/// Again and again, until the database is closed or gone.
pub(super) async fn watch(outboxes: Arc<Outboxes>) {
    let (close, gone) = (outboxes.close.clone(), outboxes.gone.clone());
    let looking = async {
        loop {
            // First a wait: each outbox has looked for its own when it began.
            tokio::time::sleep(outboxes.interval).await;
            if let Err(error) = look(&outboxes).await {
                tracing::debug!(%error, "the entries of outboxes could not be looked at");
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

/// At all entries there are.
async fn look(outboxes: &Outboxes) -> Result<(), Error> {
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
    let all: Vec<_> = outboxes.named.lock().values().cloned().collect();
    for named in all {
        let mut entries = found.remove(&named.name).unwrap_or_default();
        entries.sort_unstable();
        let entries = entries.into_iter().map(|(_, name)| name).collect();
        // Its task ends with the database only, and takes them one look at a time.
        let _ = named.found.send(entries).await;
    }
    let unclaimed: usize = found.values().map(Vec::len).sum();
    if unclaimed > 0 && outboxes.unclaimed.load(Ordering::Relaxed) == 0 {
        let outboxes: Vec<_> = found.keys().collect();
        tracing::warn!(?outboxes, "entries wait for outboxes that are not registered here");
    }
    outboxes.unclaimed.store(unclaimed as u64, Ordering::Relaxed);
    Ok(())
}

/// What this provider has at the storage in one outbox, as much as may wait. `None`: it could not be read.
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
