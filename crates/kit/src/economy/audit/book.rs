//! Replays one book from its checkpoint up to its balances. A mismatch counts only if it is repeated in transactions.

use std::ops::Range;
use std::sync::Arc;

use linkstead::code;
use linkstead::collections::{OrderedMap, RANGE_ENTRIES_MAX};
use linkstead::prelude::*;
use linkstead::transactions::Key;

use super::batch::{Amounts, Checked, Scanned, amounts};
use super::items::Listed;
use crate::economy::Ledger;
use crate::economy::records::{Book, BookKey, Checkpoint, Posting, SEGMENT_POSTINGS, Segment};

pub(super) const BATCH_SEGMENTS: u64 = 64;

/// A book's records, apart from its segments.
pub(super) struct Snapshot {
    pub book: Arc<Book>,
    pub balances: Amounts,
    pub item_problem: Option<String>,
    checkpoint: Amounts,
}

#[derive(Clone, Copy)]
pub(super) enum Reading {
    Scan,
    Transaction,
}

/// The state of a walk from a book's checkpoint on.
pub(super) struct Replay {
    period: u64,
    running: Amounts,
    last_number: u64,
    pub checked: Checked,
}

impl Ledger {
    pub(super) async fn check_book(&self, key: &BookKey, scanned: Scanned, period: u64) -> Result<Checked> {
        let snapshot = match self.scan_snapshot(key, scanned, period).await? {
            Some(snapshot) => snapshot,
            None => self.read_snapshot(key).await?,
        };
        let checked = self.replay(key, snapshot, period, Reading::Scan).await?;
        if checked.problem.is_none() {
            return Ok(checked);
        }

        let snapshot = self.read_snapshot(key).await?;
        self.replay(key, snapshot, period, Reading::Transaction).await
    }

    /// Returns `None` for a book that is in use, whose scans would probably disagree.
    async fn scan_snapshot(&self, key: &BookKey, scanned: Scanned, period: u64) -> Result<Option<Snapshot>> {
        let Scanned { book, balances } = scanned;
        let Some(balances) = balances.filter(|_| book.last_period() <= Some(period)) else { return Ok(None) };
        let found = self.checkpoints.scan_owners(key.clone()..=key.clone(), 1).await?.pop();
        let Some(checkpoint) = found.map_or(Some(Vec::new()), |(_, entries)| entries) else {
            return Ok(None);
        };
        let Some(listed) = self.scan_listed(&key.0).await? else { return Ok(None) };

        let item_problem =
            self.common.db.transact(|tx| self.check_inventory(tx, &key.0, &listed, &balances)).await?;
        Ok(Some(Snapshot { book, balances, item_problem, checkpoint: checkpoint_amounts(checkpoint) }))
    }

    /// Reads the records as of one moment.
    pub(super) async fn read_snapshot(&self, key: &BookKey) -> Result<Snapshot> {
        let read = self.common.db.run_uncached(|tx| -> Result<Snapshot> {
            // No `?` in between, so that the cache misses are fetched together.
            let book = self.books.get(tx, key);
            let balances = all(tx, &self.balances, key);
            let checkpoint = self.read_checkpoint(tx, key);
            let ids: Vec<_> = all(tx, &self.inventories, &key.0)?.into_iter().map(|(id, _)| id).collect();
            self.items.prefetch(tx, &ids)?;

            let listed =
                ids.iter().map(|id| Ok((*id, self.items.get(tx, id)?))).collect::<Result<Listed>>()?;
            let balances = amounts(balances?);
            Ok(Snapshot {
                book: book?.unwrap_or_default(),
                checkpoint: checkpoint?,
                item_problem: self.check_inventory(tx, &key.0, &listed, &balances)?,
                balances,
            })
        });
        read.await
    }

    pub(super) fn read_checkpoint(&self, tx: &mut DbTx, key: &BookKey) -> Result<Amounts> {
        all(tx, &self.checkpoints, key).map(checkpoint_amounts)
    }

    async fn replay(
        &self,
        key: &BookKey,
        snapshot: Snapshot,
        period: u64,
        reading: Reading,
    ) -> Result<Checked> {
        let Snapshot { book, balances, checkpoint, item_problem } = snapshot;
        let mut replay = Replay::new(&book, checkpoint, period);
        let end = book.last_number / SEGMENT_POSTINGS;
        for start in (book.first_segment..end).step_by(BATCH_SEGMENTS as usize) {
            for segment in self.read_segments(key, start..end.min(start + BATCH_SEGMENTS), reading).await? {
                replay.apply_all(&segment);
            }
        }
        // A damaged tail shows as missing postings.
        replay.apply_all(&book.decode_tail().unwrap_or_default());

        let mut checked = replay.finish(book.last_number, &balances);
        checked.problem = checked.problem.or(item_problem);
        Ok(checked)
    }

    pub(super) async fn read_segments(
        &self,
        key: &BookKey,
        indexes: Range<u64>,
        reading: Reading,
    ) -> Result<Vec<Arc<Segment>>> {
        if matches!(reading, Reading::Scan) {
            let keys = (key.clone(), indexes.start)..(key.clone(), indexes.end);
            return Ok(self
                .segments
                .table()
                .scan(keys, indexes.count())
                .await?
                .into_iter()
                .map(|it| it.1)
                .collect());
        }

        let keys: Vec<_> = indexes.clone().map(|index| (key.clone(), index)).collect();
        let read = self.common.db.run_uncached(|tx| {
            self.segments.prefetch(tx, &keys)?;
            if self.books.get(tx, key)?.is_some_and(|book| book.first_segment > indexes.start) {
                return Err(Error::framework(
                    &code::BUSY,
                    "the retention has removed postings during their audit",
                ));
            }
            keys.iter().map(|key| Ok(self.segments.get(tx, key)?.unwrap_or_default())).collect()
        });
        read.await
    }
}

impl Replay {
    pub fn new(book: &Book, checkpoint: Amounts, period: u64) -> Self {
        let removed = book.first_segment * SEGMENT_POSTINGS;
        let checked = Checked {
            closing: checkpoint.clone(),
            closing_number: removed,
            removed,
            is_overtaken: book.checkpoint_period > period,
            ..Checked::default()
        };
        Self { period, running: checkpoint, last_number: removed, checked }
    }

    pub fn apply_all(&mut self, segment: &Segment) {
        segment.postings.iter().for_each(|posting| self.apply(posting));
    }

    fn apply(&mut self, posting: &Posting) {
        let Posting { number, asset, amount, balance, .. } = posting;
        if *number != self.last_number + 1 {
            self.checked
                .problem
                .get_or_insert(format!("posting {number} follows posting {}", self.last_number));
        }
        self.last_number = *number;

        let sum = self.running.entry(asset.clone()).or_default();
        *sum = sum.wrapping_add(*amount);
        if sum != balance {
            let problem = format!("posting {number} states {balance} {asset}, but the postings sum to {sum}");
            self.checked.problem.get_or_insert(problem);
        }

        if posting.period <= self.period {
            self.checked.checked += 1;
            self.checked.closing_number += 1;
            self.checked.closing.insert(asset.clone(), *sum);
        }
    }

    fn finish(mut self, last_number: u64, balances: &Amounts) -> Checked {
        if self.last_number != last_number {
            let problem = format!("the postings end at {} instead of {last_number}", self.last_number);
            self.checked.problem.get_or_insert(problem);
        }
        for asset in balances.keys().chain(self.running.keys()) {
            let [balance, sum] = [balances, &self.running].map(|amounts| amounts.get(asset).unwrap_or(&0));
            if balance != sum {
                let problem = format!("the balance is {balance} {asset}, but the postings sum to {sum}");
                self.checked.problem.get_or_insert(problem);
            }
        }
        self.checked
    }
}

fn checkpoint_amounts(entries: Vec<(String, Checkpoint)>) -> Amounts {
    entries.into_iter().map(|(asset, checkpoint)| (asset, checkpoint.amount)).collect()
}

fn all<O: Key, K: Key, V: Record<Key = (O, K)>>(
    tx: &mut DbTx,
    map: &OrderedMap<O, K, V>,
    owner: &O,
) -> Result<Vec<(K, V)>> {
    let mut page = map.page(tx, owner, None, RANGE_ENTRIES_MAX)?;
    let mut entries = page.entries;
    while let Some(last) = page.next {
        page = map.page(tx, owner, Some(&last), RANGE_ENTRIES_MAX)?;
        entries.extend(page.entries);
    }
    Ok(entries)
}
