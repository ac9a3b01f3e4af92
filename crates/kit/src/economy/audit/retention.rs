//! Replaces expired postings with a checkpoint of their balances. It removes only whole segments. It checks them itself,
//! and so needs no audit to have ended.

use std::ops::Bound;
use std::sync::Arc;

use linkstead::jobs::{Progress, Step, Stepped};
use linkstead::prelude::*;

use super::BookCursor;
use super::book::{BATCH_SEGMENTS, Reading, Replay};
use super::job::Checker;
use crate::common::DAY_MS;
use crate::economy::records::{BookKey, Checkpoint, ONLY, Posting, SEGMENT_POSTINGS, Segment};
use crate::economy::{Holder, Ledger};

const STEP_BOOKS: usize = 64;
const STEP_FLOWS: usize = 1_000;

/// The state of a running removal.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Retention {
    /// Older postings have expired.
    #[prost(uint64, tag = "1")]
    before_ms: u64,
    /// The last book that has no expired segment left.
    #[prost(message, optional, tag = "2")]
    after: Option<BookCursor>,
}

/// A book's first segments.
struct Expired {
    key: BookKey,
    first_segment: u64,
    segments: Vec<Arc<Segment>>,
}

impl Retention {
    pub fn before(before_ms: u64) -> Self {
        Self { before_ms, after: None }
    }

    fn has_expired(&self, segment: &Segment) -> bool {
        segment.postings.iter().all(|posting| posting.at_ms < self.before_ms)
    }
}

impl Checker {
    /// Passes the next books up to the first with expired segments, and removes a batch of those.
    pub async fn remove_expired(self, step: Step<Retention>) -> Result<Stepped> {
        let start =
            step.state().after.as_ref().map_or(Bound::Unbounded, |after| Bound::Excluded(after.key()));
        let books = self.ledger.books.scan((start, Bound::Unbounded), STEP_BOOKS).await?;
        if books.is_empty() {
            return self.remove_flows(&step).await;
        }

        let mut passed = Vec::new();
        let mut expired = None;
        for (key, book) in books {
            let indexes = book.first_segment..book.last_number / SEGMENT_POSTINGS;
            let segments = self.ledger.expired_segments(&key, indexes, step.state()).await?;
            if !segments.is_empty() {
                expired = Some(Expired { key, first_segment: book.first_segment, segments });
                break;
            }
            passed.push(key);
        }

        let commit = step.commit(|tx, retention| {
            // The postings may explain the mismatches.
            if self.schedule(tx)?.has_mismatches() {
                return Ok(Progress::done());
            }
            let mut last = passed.last();
            if let Some(expired) = &expired
                && self.remove_batch(tx, expired)?
            {
                last = Some(&expired.key);
            }
            retention.after = last.map(BookCursor::new).or(retention.after.take());
            Ok(Progress::more(passed.len() + usize::from(expired.is_some())))
        });
        commit.await
    }

    /// Returns whether the book needs no further step.
    fn remove_batch(&self, tx: &mut DbTx, expired: &Expired) -> Result<bool> {
        let Expired { key, first_segment, segments } = expired;
        let ledger = &self.ledger;
        let keys: Vec<_> =
            (*first_segment..).take(segments.len()).map(|index| (key.clone(), index)).collect();
        let is_external = Holder(key.0.clone()).is_external();
        let items = segments.iter().flat_map(|segment| &segment.postings).map(|posting| posting.item);
        let items: Vec<_> = items.filter(|id| is_external && *id != 0).collect();
        ledger.segments.prefetch_mut(tx, &keys).and(ledger.items.prefetch_mut(tx, &items))?;
        let Some(book) = ledger.books.get(tx, key)?.filter(|book| book.first_segment == *first_segment)
        else {
            return Ok(false);
        };

        let mut replay = Replay::new(&book, ledger.read_checkpoint(tx, key)?, u64::MAX);
        segments.iter().for_each(|segment| replay.apply_all(segment));
        if replay.checked.problem.is_some() || replay.checked.checked != keys.len() as u64 * SEGMENT_POSTINGS
        {
            self.schedule.get_or_default(tx, &ONLY)?.full_ms = 0;
            let holder = key.0.clone();
            tx.on_commit(move || {
                tracing::warn!(
                    holder,
                    "failed to remove expired postings: they are inconsistent; run a full audit"
                );
            });
            return Ok(true);
        }

        for ((_, index), segment) in keys.iter().zip(segments) {
            ledger.remove_segment(tx, key, *index, segment)?;
        }
        Ok(segments.len() < BATCH_SEGMENTS as usize)
    }

    async fn remove_flows(&self, step: &Step<Retention>) -> Result<Stepped> {
        let flows = &self.ledger.flows;
        let first_kept = ((step.state().before_ms / DAY_MS) as u32, String::new(), String::new(), 0);
        let keys: Vec<_> =
            flows.scan(..first_kept, STEP_FLOWS).await?.into_iter().map(|(key, _)| key).collect();
        let commit = step.commit(|tx, _| {
            if keys.is_empty() || self.schedule(tx)?.has_mismatches() {
                return Ok(Progress::done());
            }
            flows.prefetch_mut(tx, &keys)?;
            keys.iter().try_for_each(|key| flows.remove(tx, key).map(drop))?;
            Ok(Progress::more(keys.len()))
        });
        commit.await
    }
}

impl Ledger {
    /// Returns a batch of the expired segments at the start of a range.
    async fn expired_segments(
        &self,
        key: &BookKey,
        indexes: std::ops::Range<u64>,
        retention: &Retention,
    ) -> Result<Vec<Arc<Segment>>> {
        if indexes.is_empty() {
            return Ok(Vec::new());
        }
        // In most books, not even the first has expired.
        let first = self.read_segments(key, indexes.start..indexes.start + 1, Reading::Scan).await?;
        if !first.iter().any(|segment| retention.has_expired(segment)) {
            return Ok(Vec::new());
        }

        let batch = indexes.start..indexes.end.min(indexes.start + BATCH_SEGMENTS);
        let segments = self.read_segments(key, batch, Reading::Scan).await?;
        Ok(segments.into_iter().take_while(|segment| retention.has_expired(segment)).collect())
    }

    fn remove_segment(&self, tx: &mut DbTx, key: &BookKey, index: u64, segment: &Segment) -> Result<()> {
        let book = self.books.get_or_default(tx, key)?;
        book.first_segment = index + 1;
        book.checkpoint_period = segment.postings.last().map_or(0, |last| last.period);

        let is_external = Holder(key.0.clone()).is_external();
        for Posting { number, asset, item, balance, .. } in &segment.postings {
            match balance {
                0 => self.checkpoints.remove(tx, key, asset)?,
                _ => self.checkpoints.insert(tx, key, asset, Checkpoint { amount: *balance })?,
            };
            if is_external
                && *item != 0
                && self
                    .items
                    .get(tx, item)?
                    .is_some_and(|it| it.owner.book() == *key && it.owner.number == *number)
            {
                self.items.remove(tx, item)?;
            }
        }
        Ok(self.segments.remove(tx, &(key.clone(), index))?)
    }
}
