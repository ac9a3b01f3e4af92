//! Reads past postings, and reverses their entries.

use std::sync::Arc;

use linkstead::prelude::*;

use super::ledger::only_book;
use super::records::{BookKey, Posting, PostingId, Reversal, SEGMENT_POSTINGS, Segment};
use super::{Entry, Holder, Ledger, LedgerError, Posted};
use crate::common::error::ensure;
use crate::common::paging;
use crate::messages::{Change, ChangePage, Goods, Paging};

const SCAN_RECORDS: usize = 1_000;

/// The sum of one day's postings of a source or sink.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct DailyFlow {
    /// The holder's text form.
    pub holder: String,
    /// The asset.
    pub asset: String,
    /// Negative for goods that have entered the game.
    pub amount: i64,
}

impl Ledger {
    /// Returns a page of the changes of a player, guild or escrow, newest first.
    pub fn history(&self, tx: &mut DbTx, holder: &Holder, page: &Paging) -> Result<ChangePage> {
        let key = only_book(holder)?;
        let book = self.books.get(tx, &key)?.unwrap_or_default();
        let oldest = book.first_segment * SEGMENT_POSTINGS + 1;
        let end = page.after_number()?.unwrap_or(u64::MAX).clamp(oldest, book.last_number + 1);
        let numbers = end.saturating_sub(self.common.page_size(page.count)? as u64).max(oldest)..end;
        let indexes = (numbers.start - 1) / SEGMENT_POSTINGS..(end - 1).div_ceil(SEGMENT_POSTINGS);

        let mut changes = Vec::new();
        for segment in tx.each(indexes.rev(), |tx, index| self.segment(tx, &key, index))? {
            let postings = segment.postings.iter().rev().filter(|posting| numbers.contains(&posting.number));
            changes.extend(postings.cloned().map(Change::from));
        }
        paging::fit(&mut changes);
        let last = changes.last().filter(|last| last.number > oldest);
        Ok(ChangePage { next: last.map(|last| last.number.to_string()).unwrap_or_default(), changes })
    }

    /// Returns the postings of the whole entry that a posting belongs to: for each move in order, the payer's and then
    /// the recipient's.
    pub fn entry(&self, tx: &mut DbTx, id: &PostingId) -> Result<Vec<(PostingId, Change)>> {
        let debits = self.debits(tx, id)?;
        let moves = tx.each(debits, |tx, (payer, debit)| -> Result<_> {
            let recipient = debit.counterpart.clone();
            let credit = self.posting(tx, &recipient)?.ok_or(LedgerError::NotFound)?;
            Ok([(payer, debit.into()), (recipient, credit.into())])
        });
        Ok(moves?.concat())
    }

    /// Returns up to `count` postings by which holders have received a unique item, newest first. To continue, pass
    /// the last one as `before`.
    pub fn trace(
        &self,
        tx: &mut DbTx,
        item: u64,
        before: Option<&PostingId>,
        count: u32,
    ) -> Result<Vec<(PostingId, Change)>> {
        let count = self.common.page_size(count)?;
        let mut next = match before {
            Some(id) => {
                self.posting(tx, id)?.filter(|it| it.item == item).ok_or(LedgerError::NotFound)?.previous
            }
            None => Some(self.items.get(tx, &item)?.ok_or(LedgerError::NotFound)?.owner.clone()),
        };
        let mut steps = Vec::new();
        while let Some(id) = next.filter(|_| steps.len() < count)
            && let Some(posting) = self.posting(tx, &id)?
        {
            next = posting.previous.clone();
            steps.push((id, posting.into()));
        }
        Ok(steps)
    }

    /// Undoes the entry that a posting belongs to, by a new entry with the opposite moves.
    ///
    /// # Errors
    ///
    /// `INSUFFICIENT_FUNDS` or `ITEM_NOT_OWNED` names a holder who no longer has the goods. Nothing is reversed then.
    pub fn reverse(&self, tx: &mut DbTx, id: &PostingId) -> Result<Posted> {
        let debits = self.debits(tx, id)?;
        let reversed = debits[0].1.entry;
        ensure(!self.reversals.contains(tx, &reversed)?, LedgerError::AlreadyReversed)?;
        let mut entry = Entry::new("reversal", reversed);
        for (payer, debit) in debits.into_iter().rev() {
            let from = Holder(debit.counterpart.holder);
            let to = Holder(payer.holder);
            ensure(from.kind() != "escrow" && to.kind() != "escrow", LedgerError::InEscrow)?;
            // The store's refund would take the goods a second time.
            let is_store = to.0.starts_with("source:store/") || to.0.starts_with("source:sandbox/");
            ensure(!(is_store && debit.reason == "purchase"), LedgerError::StorePurchase)?;
            // The purchase would stay with an account that lacks its goods.
            ensure(debit.reason != "purchase restored", LedgerError::StorePurchase)?;
            self.check_recipient(tx, &to)?;
            let goods = Goods::new(&debit.asset, debit.amount.unsigned_abs()).with_item(debit.item);
            entry = entry.transfer(&from, &to, [goods]);
        }
        let posted = tx.nested(|tx| self.write(tx, &entry))?;
        self.reversals.put(tx, &reversed, Reversal { by_entry: posted.entry })?;
        Ok(posted)
    }

    /// Returns the sums of all sources and sinks on a day, which is counted from 1970 in UTC.
    pub async fn flows(&self, day: u32) -> Result<Vec<DailyFlow>> {
        let mut flows = Vec::<DailyFlow>::new();
        let mut after = None;
        loop {
            let page = self.flows.scan_prefix(&(day,), after.as_ref(), SCAN_RECORDS).await?;
            let Some((last, _)) = page.last() else { return Ok(flows) };
            after = Some(last.clone());
            for ((_, holder, asset, _), flow) in page {
                match flows.last_mut().filter(|sum| sum.holder == holder && sum.asset == asset) {
                    Some(sum) => sum.amount = sum.amount.saturating_add(flow.amount),
                    None => flows.push(DailyFlow { holder, asset, amount: flow.amount }),
                }
            }
        }
    }

    /// Returns the payers' postings of an entry, in order. There is at least one.
    fn debits(&self, tx: &mut DbTx, id: &PostingId) -> Result<Vec<(PostingId, Posting)>> {
        let given = self.posting(tx, id)?.ok_or(LedgerError::NotFound)?;
        let mut next = Some(if given.amount < 0 { id.clone() } else { given.counterpart });
        let mut debits = Vec::<(PostingId, Posting)>::new();
        while let Some(id) = next.filter(|id| debits.iter().all(|(seen, _)| seen != id)) {
            let debit = self.posting(tx, &id)?.ok_or(LedgerError::NotFound)?;
            next = debit.next_move.clone();
            debits.push((id, debit));
        }
        debits.sort_by_key(|(_, debit)| debit.position);
        Ok(debits)
    }

    fn posting(&self, tx: &mut DbTx, id: &PostingId) -> Result<Option<Posting>> {
        Holder(id.holder.clone()).check()?;
        let segment = self.segment(tx, &id.book(), id.number.saturating_sub(1) / SEGMENT_POSTINGS)?;
        Ok(segment.postings.iter().find(|posting| posting.number == id.number).cloned())
    }

    /// Returns a stored segment, the book's tail, or no postings.
    fn segment(&self, tx: &mut DbTx, key: &BookKey, index: u64) -> Result<Arc<Segment>> {
        if let Some(segment) = self.segments.get(tx, &(key.clone(), index))? {
            return Ok(segment);
        }
        let book = self.books.get(tx, key)?.filter(|book| book.last_number / SEGMENT_POSTINGS == index);
        book.unwrap_or_default().decode_tail().map(Arc::new)
    }
}
