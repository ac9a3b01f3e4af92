//! Reads the next books with their balances from the storage, and checks them. Only a book that changes meanwhile, or
//! that looks wrong, is read in a transaction.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use linkstead::prelude::*;
use tokio::task::JoinSet;

use crate::economy::Ledger;
use crate::economy::records::{Balance, Book, BookKey};

/// Books per step. Each step costs a durable commit, which matters where a book costs only its two rows.
const RECENT_BOOKS: usize = 4_096;
const REPLAY_BOOKS: usize = 256;
/// Books that are read at once. It leaves half of a provider's scans to its requests.
const CHECKS_MAX: usize = 8;

/// Sums wrap around, as the balances of sources and sinks do.
pub(super) type Amounts = BTreeMap<String, i64>;

/// The check of each book, up to the end of `period`.
#[derive(Clone, Copy)]
pub(super) enum Pass {
    Recent { period: u64, verified_period: u64 },
    Replay { period: u64 },
}

/// A book and its balances as scans have returned them. They may be of different moments.
#[derive(Default)]
pub(super) struct Scanned {
    pub book: Arc<Book>,
    /// `None` if they must be read in a transaction.
    pub balances: Option<Amounts>,
}

/// The result of one book's check.
#[derive(Default)]
pub(super) struct Checked {
    /// The number of the last posting of the audited period or before.
    pub closing_number: u64,
    /// The balances after that posting.
    pub closing: Amounts,
    /// The postings up to it that retention has removed, and those that were checked.
    pub removed: u64,
    pub checked: u64,
    pub item_moves: u64,
    /// The first mismatch.
    pub problem: Option<String>,
    /// Retention has removed postings after the audited period, so its closing balances are lost.
    pub is_overtaken: bool,
}

/// The sum of the checks of consecutive books.
#[derive(Default)]
pub(super) struct Batch {
    pub last: BookKey,
    pub books: usize,
    pub totals: Amounts,
    pub numbered: u64,
    pub postings: u64,
    pub checked_postings: u64,
    pub item_moves: u64,
    /// The holders with a mismatch.
    pub problems: Vec<(String, String)>,
    pub is_overtaken: bool,
}

impl Ledger {
    /// Returns `None` after the last book.
    pub(super) async fn check_batch(&self, after: Option<BookKey>, pass: Pass) -> Result<Option<Batch>> {
        let count = if matches!(pass, Pass::Recent { .. }) { RECENT_BOOKS } else { REPLAY_BOOKS };
        let books = self.scan_books(after, count).await?;
        let Some((last, _)) = books.last_key_value() else { return Ok(None) };

        let mut batch = Batch { last: last.clone(), books: books.len(), ..Batch::default() };
        let mut checks = JoinSet::new();
        for (key, mut scanned) in books {
            if let Pass::Recent { verified_period, .. } = pass
                && let Some(checked) = scanned.take_if_unchanged(verified_period)
            {
                batch.add(key.0, checked);
                continue;
            }
            batch.join(&mut checks, CHECKS_MAX - 1).await?;
            let ledger = self.clone();
            checks.spawn(async move {
                let checked = match pass {
                    Pass::Recent { period, verified_period } => {
                        ledger.check_recent(&key, scanned, period, verified_period).await?
                    }
                    Pass::Replay { period } => ledger.check_book(&key, scanned, period).await?,
                };
                Ok((key.0, checked))
            });
        }
        batch.join(&mut checks, 0).await?;
        Ok(Some(batch))
    }

    /// Reads the balances first. The books then have every posting that has led to them.
    async fn scan_books(&self, after: Option<BookKey>, count: usize) -> Result<BTreeMap<BookKey, Scanned>> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let balances = self.balances.scan_owners((start.clone(), Bound::Unbounded), count).await?;
        let end = balances.last().map_or(Bound::Unbounded, |(key, _)| Bound::Included(key.clone()));
        let books = self.books.scan((start, end), count).await?;

        let last_book = books.last().map(|(key, _)| key.clone());
        let without_balances = |(key, book)| (key, Scanned { book, balances: Some(Amounts::new()) });
        let mut scanned: BTreeMap<_, _> = books.into_iter().map(without_balances).collect();
        for (key, entries) in balances {
            if last_book.as_ref().is_some_and(|last| key > *last) {
                break;
            }
            scanned.entry(key).or_default().balances = entries.map(amounts);
        }
        Ok(scanned)
    }
}

impl Batch {
    /// Adds the results of checks until at most `running_max` are left.
    async fn join(
        &mut self,
        checks: &mut JoinSet<Result<(String, Checked)>>,
        running_max: usize,
    ) -> Result<()> {
        while checks.len() > running_max
            && let Some(result) = checks.join_next().await
        {
            let (holder, checked) = result.map_err(std::io::Error::from)??;
            self.add(holder, checked);
        }
        Ok(())
    }

    fn add(&mut self, holder: String, checked: Checked) {
        self.numbered += checked.closing_number;
        self.postings += checked.closing_number.saturating_sub(checked.removed);
        self.checked_postings += checked.checked;
        self.item_moves += checked.item_moves;
        self.is_overtaken |= checked.is_overtaken;
        self.problems.extend(checked.problem.map(|problem| (holder, problem)));
        for (asset, amount) in checked.closing {
            let total = self.totals.entry(asset).or_default();
            *total = total.wrapping_add(amount);
        }
    }
}

pub(super) fn amounts(balances: Vec<(String, Balance)>) -> Amounts {
    balances.into_iter().map(|(asset, balance)| (asset, balance.amount)).collect()
}
