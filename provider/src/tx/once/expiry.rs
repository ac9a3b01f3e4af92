//! Removes the results of clients' requests at the game's age limit. The providers take turns to scan all of them.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::Retry;
use tables::{Db, Error, Tx};

use super::used_ids::BlockKey;
use crate::shared::common::Common;
use crate::shared::stored_result::{Block, Done, Results, SlotKey};
use crate::shared::unix_time::unix_millis;

/// Scans per age limit. A result stays for up to one interval beyond the limit.
const SCANS_PER_AGE: u32 = 4;
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_secs(24 * 3_600);
/// The longest time between two reads of the clock.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
const PAGE_SLOTS: usize = 1_024;
/// Slots per transaction. Their parents may be busy.
const BATCH_SLOTS: usize = 64;

/// One scan.
struct Scan<'a> {
    results: &'a Results,
    /// Results from this time and earlier have expired.
    cutoff_ms: u64,
    /// When the game first had an age limit. Earlier results have no time, and count from then.
    first_ms: u64,
}

/// Runs until the provider drains.
pub(crate) async fn run(common: Arc<Common>, age_max: Duration) {
    let (Some(db), Some(results)) = (common.db.get(), common.once.get()) else { return };
    let interval = (age_max / SCANS_PER_AGE).clamp(INTERVAL_MIN, INTERVAL_MAX);

    let mut last_round = None;
    // A failed scan continues here.
    let mut from = Bound::Unbounded;
    let mut advanced = Box::pin(common.game.clock.advanced());
    while !common.draining.load(Ordering::Acquire) {
        if tokio::time::timeout(interval.min(POLL_INTERVAL), &mut advanced).await.is_ok() {
            advanced.set(common.game.clock.advanced());
        }

        let now_ms = unix_millis(common.game.clock.now());
        let round = now_ms / interval.as_millis() as u64;
        if last_round == Some(round) || !db.turns().is_due_alone(round) {
            continue;
        }
        match remove_expired(db, results, &mut from, now_ms, age_max).await {
            Ok(true) => last_round = Some(round),
            Ok(false) => {}
            Err(error) => tracing::debug!(%error, "failed to remove expired replies; retrying"),
        }
    }
}

/// Returns false if a provider may be running that would repeat a request without a result.
async fn remove_expired(
    db: &Db,
    results: &Results,
    from: &mut Bound<SlotKey>,
    now_ms: u64,
    age_max: Duration,
) -> Result<bool, Error> {
    let table = results.slots.table();
    let first_ms = db.run(|tx| {
        tx.set_background();
        if !results.slots.has_switched(tx)? {
            return Ok(None);
        }

        let key = ("\u{4}".to_owned(), 0);
        if let Some(first) = table.get(tx, &key)? {
            return Ok(Some(first.stored_ms));
        }
        table.put(tx, &key, Done { stored_ms: now_ms, ..Done::default() }).map(|()| Some(now_ms))
    });
    let Some(first_ms) = first_ms.await? else { return Ok(false) };

    let cutoff_ms = now_ms.saturating_sub(u64::try_from(age_max.as_millis()).unwrap_or(u64::MAX));
    let scan = Scan { results, cutoff_ms, first_ms };
    loop {
        let mut page = table.scan((from.clone(), Bound::Unbounded), PAGE_SLOTS).await?;
        let Some((last, _)) = page.last() else {
            *from = Bound::Unbounded;
            return Ok(true);
        };
        let next = Bound::Excluded(last.clone());

        page.retain(|(slot, done)| scan.has_expired(done) && BlockKey::of(slot).is_some());
        for batch in page.chunks(BATCH_SLOTS) {
            let remove =
                tables::tx::in_background(|tx| tx.each(batch, |tx, (slot, _)| scan.remove(tx, slot)));
            match db.run_uncached(remove).await {
                // The next scan finds those of an account that was too busy.
                Ok(_) | Err(Error::Conflict { .. }) => {}
                Err(error) if error.retry() == Retry::Never && !matches!(error, Error::Stopping) => {
                    let first_key = batch.first().map(|(slot, _)| slot);
                    tracing::warn!(%error, ?first_key, "failed to remove expired replies; skipping them until the next scan");
                }
                Err(error) => return Err(error),
            }
        }
        *from = next;
    }
}

impl Scan<'_> {
    fn has_expired(&self, done: &Done) -> bool {
        (if done.stored_ms == 0 { self.first_ms } else { done.stored_ms }) <= self.cutoff_ms
    }

    fn remove(&self, tx: &mut Tx, slot: &SlotKey) -> Result<(), Error> {
        let (Some(used), Some(key)) = (&self.results.used, BlockKey::of(slot)) else { return Ok(()) };
        let block = key.read(used, tx)?;
        // A later request may have taken the slot since the scan.
        let Some(done) = self.results.slots.get(tx, slot)?.filter(|done| self.has_expired(done)) else {
            return Ok(());
        };

        key.write(used, tx, Block { expired: block.expired.max(done.request), ..block })?;
        tx.on_commit(|| metrics::counter!("linkstead_replies_expired_total").increment(1));
        self.results.slots.remove(tx, slot)
    }
}
