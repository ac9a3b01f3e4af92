//! Coherent copies of the best rows of a board, which answer reads without a scan.
//!
//! A reader opens a *round* in the division's record, and then scans the rows up to the round's threshold. Every score
//! reads that record, and adds its changes above the threshold to it. The scan and those changes give the current rows.
//! A full round closes until a reader opens the next, so a busy board writes the record at a bounded rate.

use std::collections::HashMap;
use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::transactions::{AutoKey, Dependents};
use parking_lot::Mutex;

use super::records::{Division, Position, Row, RowKey};
use crate::common::{Common, now_ms};

const CHANGES_MAX: usize = 64;
/// The least time between two rounds. Opening one takes the record from every provider.
const ROUND_MS_MIN: u64 = 1_000;
/// A round's threshold goes stale as the players' points grow.
const ROUND_MS_MAX: u64 = 60_000;
/// The rows beyond the exact ranks, for the neighbours of the last one.
const MARGIN_ROWS: usize = 100;
/// A load takes up to twice as many, for ties at the threshold and concurrent scores.
const ROWS_MAX: usize = 4_000;
/// Beyond this many divisions, the cache starts empty.
const CACHED_MAX: usize = 64;

pub(super) type Rows = Vec<(RowKey, Arc<Row>)>;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_score_top", id = 0xF100_00A3, key = Division, durability = "sync")]
pub(super) struct Round {
    /// 0 if it is closed.
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    opened_ms: u64,
    /// The sort key and the time of the last row that it covers.
    #[prost(sint64, tag = "3")]
    last_sort_key: i64,
    #[prost(uint64, tag = "4")]
    last_achieved_ms: u64,
    #[prost(message, repeated, tag = "5")]
    changes: Vec<Change>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
struct Change {
    #[prost(sint64, tag = "1")]
    sort_key: i64,
    #[prost(uint64, tag = "2")]
    achieved_ms: u64,
    #[prost(string, tag = "3")]
    account: String,
    /// `None` for a removal.
    #[prost(sint64, optional, tag = "4")]
    points: Option<i64>,
}

/// The first rows of a division, in rank order.
#[derive(Clone)]
pub(super) struct Top {
    pub rows: Rows,
    /// No row follows them.
    pub is_whole: bool,
    /// The last position that it covers, if the scan ended before the threshold.
    cut: Option<Position>,
    round: u64,
    /// The number of the round's changes that the rows include.
    applied: usize,
}

#[derive(Default)]
struct Slot {
    top: Mutex<Option<Arc<Top>>>,
    /// Held by the reader that loads it. The others scan meanwhile.
    loading: tokio::sync::Mutex<()>,
}

#[derive(Clone)]
pub(crate) struct Tops {
    common: Arc<Common>,
    rows: Dependents<RowKey, Row>,
    rounds: Table<Division, Round>,
    round_ids: AutoKey,
    slots: Arc<Mutex<HashMap<Division, Arc<Slot>>>>,
}

impl Tops {
    pub(super) fn open(setup: &Setup, common: &Arc<Common>, rows: &Dependents<RowKey, Row>) -> Result<Self> {
        Ok(Self {
            common: common.clone(),
            rows: rows.clone(),
            rounds: setup.table()?,
            round_ids: setup.auto_key("kit_score_top")?,
            slots: Arc::default(),
        })
    }

    /// Notes that the transaction writes or removes a row.
    pub(super) fn note(&self, tx: &mut DbTx, key: &RowKey, row: Option<Row>) -> Result<()> {
        let (division @ (_, _, 0), (sort_key, achieved_ms, account)) = key else { return Ok(()) };
        // A barrier, so that the scan of a later round sees the row.
        let round = self.rounds.get_as_barrier(tx, division)?;
        if !round.is_some_and(|round| round.id != 0 && round.covers(key)) {
            return Ok(());
        }

        let round = self.rounds.get_or_default(tx, division)?;
        if round.changes.len() == CHANGES_MAX {
            *round = Round { opened_ms: round.opened_ms, ..Round::default() };
            return Ok(());
        }
        let points = row.map(|row| row.points);
        round.changes.push(Change {
            sort_key: *sort_key,
            achieved_ms: *achieved_ms,
            account: account.clone(),
            points,
        });
        Ok(())
    }

    pub(super) fn reset(&self, tx: &mut DbTx, division: &Division) -> Result<()> {
        Ok(self.rounds.remove(tx, division).map(drop)?)
    }

    /// Returns `None` if the division is never cached, or while a provider may be running that notes no changes.
    pub(super) fn round(&self, tx: &mut DbTx, division: &Division) -> Result<Option<Arc<Round>>> {
        let (_, _, bracket) = division;
        if *bracket > 0 || !self.rows.has_switched(tx)? {
            return Ok(None);
        }
        Ok(Some(self.rounds.get(tx, division)?.unwrap_or_default()))
    }

    /// Returns the top as of `round` or later, unless the caller has to scan.
    pub(super) async fn get(
        &self,
        division: &Division,
        round: &Round,
        now_ms: u64,
    ) -> Result<Option<Arc<Top>>> {
        let slot = self.slot(division);
        let age_ms = now_ms.abs_diff(round.opened_ms);
        let is_usable = round.id != 0 && age_ms < ROUND_MS_MAX;
        if is_usable && let Some(top) = slot.catch_up(division, round) {
            return Ok(Some(top));
        }
        if !is_usable && age_ms < ROUND_MS_MIN {
            return Ok(None);
        }

        let Ok(_loading) = slot.loading.try_lock() else { return Ok(None) };
        let opened = if is_usable { Some(round.clone()) } else { self.open_round(division, round).await? };
        let Some(opened) = opened.filter(|round| round.id != 0) else { return Ok(None) };
        let mut top = self.load(division, &opened).await?;

        // The scan may have seen later changes, so only the record from after it gives a consistent result.
        let round =
            self.common.db.transact(|tx| Ok(self.rounds.get(tx, division)?.unwrap_or_default())).await?;
        if top.round != round.id {
            return Ok(None);
        }
        top.apply(division, &round);
        Ok(Some(slot.top.lock().insert(Arc::new(top)).clone()))
    }

    fn slot(&self, division: &Division) -> Arc<Slot> {
        let mut slots = self.slots.lock();
        if let Some(slot) = slots.get(division) {
            return slot.clone();
        }
        if slots.len() >= CACHED_MAX {
            slots.clear();
        }
        slots.entry(division.clone()).or_default().clone()
    }

    /// Returns the round that follows `previous`. A division without rows gets none, since clients choose the season.
    async fn open_round(&self, division: &Division, previous: &Round) -> Result<Option<Round>> {
        let count = self.row_count();
        let rows = self.rows.table().scan_prefix(&(division.clone(),), None, count).await?;
        let (last_sort_key, last_achieved_ms) = match rows.last() {
            None => return Ok(None),
            Some(((_, (sort_key, achieved_ms, _)), _)) if rows.len() == count => (*sort_key, *achieved_ms),
            Some(_) => (i64::MAX, u64::MAX),
        };

        let open = self.common.db.transact(|tx| {
            let current = self.rounds.get(tx, division)?.unwrap_or_default();
            // Another reader was first.
            if current.opened_ms != previous.opened_ms {
                return Ok(Round::clone(&current));
            }
            let id = self.round_ids.next(tx)?;
            let round =
                Round { id, opened_ms: now_ms(tx), last_sort_key, last_achieved_ms, changes: Vec::new() };
            self.rounds.put(tx, division, round.clone())?;
            Ok(round)
        });
        open.await.map(Some)
    }

    async fn load(&self, division: &Division, round: &Round) -> Result<Top> {
        let count = 2 * self.row_count();
        let first = (division.clone(), (i64::MIN, 0, String::new()));
        let end = match round.last_achieved_ms.checked_add(1) {
            Some(next_ms) => (division.clone(), (round.last_sort_key, next_ms, String::new())),
            None => ((division.0.clone(), division.1, 1), (i64::MIN, 0, String::new())),
        };

        let rows = self.rows.table().scan(first..end, count).await?;
        let cut = rows.get(count - 1).map(|((_, position), _)| position.clone());
        let is_whole = cut.is_none() && round.last_achieved_ms == u64::MAX;
        Ok(Top { rows, is_whole, cut, round: round.id, applied: 0 })
    }

    fn row_count(&self) -> usize {
        (self.common.settings.leaderboards.exact_ranks + MARGIN_ROWS).min(ROWS_MAX)
    }
}

impl Round {
    fn covers(&self, key: &RowKey) -> bool {
        let (_, (sort_key, achieved_ms, _)) = key;
        (*sort_key, *achieved_ms) <= (self.last_sort_key, self.last_achieved_ms)
    }
}

impl Slot {
    fn catch_up(&self, division: &Division, round: &Round) -> Option<Arc<Top>> {
        let mut top = self.top.lock();
        let top = top.as_mut().filter(|top| top.round == round.id)?;
        if top.applied < round.changes.len() {
            Arc::make_mut(top).apply(division, round);
        }
        Some(top.clone())
    }
}

impl Top {
    /// Returns the index of a row, or the index that it would have.
    pub fn find(&self, key: &RowKey) -> Result<usize, usize> {
        let (_, position) = key;
        self.rows.binary_search_by(|((_, other), _)| other.cmp(position))
    }

    /// Returns up to `count` rows from an index on, unless rows that it lacks could be among them.
    pub fn slice(&self, start: usize, count: usize) -> Option<Rows> {
        let end = self.rows.len().min(start + count);
        (self.is_whole || end == start + count).then(|| self.rows[start..end].to_vec())
    }

    fn apply(&mut self, division: &Division, round: &Round) {
        for change in &round.changes[self.applied..] {
            let position = (change.sort_key, change.achieved_ms, change.account.clone());
            if self.cut.as_ref().is_some_and(|cut| position > *cut) {
                continue;
            }

            let key = (division.clone(), position);
            match (self.find(&key), change.points.map(|points| Arc::new(Row { points }))) {
                (Ok(at), Some(row)) => self.rows[at] = (key, row),
                (Ok(at), None) => drop(self.rows.remove(at)),
                (Err(at), Some(row)) => self.rows.insert(at, (key, row)),
                (Err(_), None) => {}
            }
        }
        self.applied = round.changes.len();
    }
}
