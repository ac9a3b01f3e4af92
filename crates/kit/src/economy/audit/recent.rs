//! Checks a book's postings since the previous audit. It undoes them one by one, from the present balances back.

use std::collections::BTreeMap;

use linkstead::prelude::*;

use super::batch::{Amounts, Checked, Scanned};
use super::book::{BATCH_SEGMENTS, Reading};
use crate::economy::records::{Book, BookKey, Posting, SEGMENT_POSTINGS};
use crate::economy::{Holder, Ledger};

/// The state of a walk from a book's last posting back.
struct Rewind {
    period: u64,
    verified_period: u64,
    /// The number of the next posting, and the balances after it.
    number: u64,
    balances: Amounts,
    /// The balances and the number at the end of `period`, once the walk has reached it.
    closing: Option<(Amounts, u64)>,
    /// Whether the holder has each moved item after its last move.
    moved: BTreeMap<u64, bool>,
    checked: Checked,
}

impl Scanned {
    /// Returns the result for a book that has no posting after `verified_period`.
    pub fn take_if_unchanged(&mut self, verified_period: u64) -> Option<Checked> {
        // Balances without a book are a fault.
        if self.book.last_number == 0 || self.book.last_period()? > verified_period {
            return None;
        }
        Some(Checked {
            closing: self.balances.take()?,
            closing_number: self.book.last_number,
            removed: self.book.first_segment * SEGMENT_POSTINGS,
            ..Checked::default()
        })
    }
}

impl Ledger {
    pub(super) async fn check_recent(
        &self,
        key: &BookKey,
        scanned: Scanned,
        period: u64,
        verified_period: u64,
    ) -> Result<Checked> {
        if let Some(balances) = scanned.balances {
            let mut rewind = Rewind::new(&scanned.book, balances, period, verified_period);
            self.rewind(key, &scanned.book, &mut rewind).await?;
            if rewind.checked.problem.is_none() && self.lists_moved(&key.0, &rewind.moved).await? {
                return Ok(rewind.finish(&scanned.book));
            }
        }

        let snapshot = self.read_snapshot(key).await?;
        let mut rewind = Rewind::new(&snapshot.book, snapshot.balances, period, verified_period);
        rewind.checked.problem = snapshot.item_problem;
        self.rewind(key, &snapshot.book, &mut rewind).await?;
        Ok(rewind.finish(&snapshot.book))
    }

    async fn rewind(&self, key: &BookKey, book: &Book, rewind: &mut Rewind) -> Result<()> {
        // A damaged tail shows as missing postings.
        if !rewind.undo_all(&book.decode_tail().unwrap_or_default().postings) {
            return Ok(());
        }

        let mut end = book.last_number / SEGMENT_POSTINGS;
        // Most books have few recent postings.
        let mut count = 1;
        while end > book.first_segment {
            let start = end.saturating_sub(count).max(book.first_segment);
            for segment in self.read_segments(key, start..end, Reading::Scan).await?.iter().rev() {
                if !rewind.undo_all(&segment.postings) {
                    return Ok(());
                }
            }
            end = start;
            count = (count * 4).min(BATCH_SEGMENTS);
        }

        let is_complete = rewind.number == book.first_segment * SEGMENT_POSTINGS;
        if !is_complete || rewind.number == 0 && rewind.balances.values().any(|amount| *amount != 0) {
            rewind.checked.problem = Some("the postings do not lead to the balances".to_owned());
        }
        Ok(())
    }

    /// Returns whether the stored inventory agrees with the last move of each item.
    async fn lists_moved(&self, holder: &str, moved: &BTreeMap<u64, bool>) -> Result<bool> {
        if moved.is_empty() || Holder(holder.to_owned()).is_external() {
            return Ok(true);
        }
        let listed = self.scan_inventory(holder).await?;
        Ok(listed.is_some_and(|listed| moved.iter().all(|(id, is_held)| listed.contains(id) == *is_held)))
    }
}

impl Rewind {
    fn new(book: &Book, balances: Amounts, period: u64, verified_period: u64) -> Self {
        Self {
            period,
            verified_period,
            number: book.last_number,
            balances,
            closing: None,
            moved: BTreeMap::new(),
            checked: Checked::default(),
        }
    }

    /// Returns whether the walk continues before these postings.
    fn undo_all(&mut self, postings: &[Posting]) -> bool {
        postings.iter().rev().all(|posting| self.undo(posting))
    }

    fn undo(&mut self, posting: &Posting) -> bool {
        let balance = self.balances.get(&posting.asset).copied().unwrap_or(0);
        if posting.number != self.number || self.number == 0 || balance != posting.balance {
            self.checked.problem = Some(format!("posting {} does not lead to the balances", self.number));
            return false;
        }
        if posting.period <= self.verified_period {
            return false;
        }

        if posting.period <= self.period {
            self.closing.get_or_insert_with(|| (self.balances.clone(), self.number));
            self.checked.checked += 1;
            self.checked.item_moves += u64::from(posting.item != 0 && posting.amount > 0);
        }
        if posting.item != 0 {
            self.moved.entry(posting.item).or_insert(posting.amount > 0);
        }
        self.balances.insert(posting.asset.clone(), balance.wrapping_sub(posting.amount));
        self.number -= 1;
        true
    }

    fn finish(self, book: &Book) -> Checked {
        let (closing, closing_number) = self.closing.unwrap_or((self.balances, self.number));
        Checked {
            closing,
            closing_number,
            removed: book.first_segment * SEGMENT_POSTINGS,
            is_overtaken: book.checkpoint_period > self.period,
            ..self.checked
        }
    }
}
