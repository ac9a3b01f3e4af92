//! Finds the kinds of durable timers that have one due soon, and makes their tasks scan. Kinds with few timers share one
//! read, so an idle provider's cost does not grow with their number.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::agenda::{HORIZON_MS, IDLE_SCAN_INTERVAL_MS};
use super::durable::{Kind, TimerId};
use super::kinds::Kinds;
use super::{is_stopping, now_millis};
use crate::api::cx::Cx;
use crate::shared::error::Result;

const INTERVAL: Duration = Duration::from_millis(IDLE_SCAN_INTERVAL_MS);
/// The storage's only user knows every new timer, so it reads only in one of this many rounds, or when one is due.
const ROUNDS_PER_EXCLUSIVE_READ: u64 = 30;
const PAGE: usize = 16;

/// Runs until the provider drains.
pub(super) async fn run(all: Weak<Kinds>, cx: Cx) {
    let common = cx.common();

    for round in 0u64.. {
        tokio::time::sleep(common.clock.until_multiple(INTERVAL)).await;
        let Some(mut kinds) = all.upgrade().filter(|_| !is_stopping(common)).map(|all| all.firing()) else {
            return;
        };
        let Some(db) = kinds.first().map(|kind| kind.db.clone()) else { continue };
        kinds.sort_by_key(|kind| kind.name);

        let is_due =
            |kind: &Arc<Kind>| kind.earliest_ms.load(Ordering::Acquire) <= now_millis(common) + HORIZON_MS;
        if db.is_exclusive() && !round.is_multiple_of(ROUNDS_PER_EXCLUSIVE_READ) && !kinds.iter().any(is_due)
        {
            continue;
        }

        // Each kind's own scan reports a failure, and keeps to its turn in a large cluster.
        if db.turns().are_taken() || read_earliest(&kinds).await.is_err() {
            kinds.iter().for_each(|kind| kind.earliest_ms.store(0, Ordering::Release));
        }
        kinds.iter().filter(|kind| is_due(kind)).for_each(|kind| kind.hurry.notify_one());
    }
}

/// Updates the earliest due time of `kinds`, which are in key order. It skips the rest of a kind that ends a page.
async fn read_earliest(mut kinds: &[Arc<Kind>]) -> Result<()> {
    // Before the reads, so that the time of a timer that is committed meanwhile stays.
    kinds.iter().for_each(|kind| kind.earliest_ms.store(u64::MAX, Ordering::Release));

    while let Some(first) = kinds.first() {
        let page = first.pending.scan(first.key(TimerId::default()).., PAGE).await?;
        for ((name, due_ms, _), _) in &page {
            if let Some(kind) = kinds.iter().find(|kind| kind.name == name) {
                kind.earliest_ms.fetch_min(*due_ms, Ordering::AcqRel);
            }
        }

        // Messages are too small for the scan's limit in bytes, so a short page is the last.
        let Some(((last, ..), _)) = page.get(PAGE - 1) else { break };
        kinds = &kinds[kinds.partition_point(|kind| kind.name <= last.as_str())..];
    }
    Ok(())
}
