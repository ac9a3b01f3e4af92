//! Performs the sweeper's actions: transactions, scans and timers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Mono, Span};
use futures_util::stream::{self, FuturesUnordered};
use futures_util::{FutureExt, StreamExt};
use storage::TableId;

use super::sweeper::{Action, Counted, Event, Row, Sweeper};
use super::{Counter, Delayed, DueRow};
use crate::error::Error;
use crate::tx::{Attempt, Options, Tx, in_background};

/// Rows per scan.
pub(super) const PAGE: usize = 256;
/// Maximum number of concurrent removal transactions.
const AT_ONCE: usize = 16;
/// While idle, the number of intervals between polls for removals scheduled by other providers.
const LOOK: u64 = 6;
/// The intervals for which the storage's only user relies on one read of the earliest removal.
const EXCLUSIVE_LOOK: u64 = 30;
/// The key of the clock record.
const COUNTER: u8 = 0;

impl Delayed {
    /// Runs the sweeper until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        self.needed().await;
        let me = self.number().await;
        let mut sweeper = Sweeper::new(me, self.interval, self.cache_handle.now());
        let mut doing = FuturesUnordered::new();
        let (mut actions, mut wake) = (Vec::new(), None);
        sweeper.step(self.cache_handle.now(), Event::Wake, &mut actions);
        loop {
            for action in actions.drain(..) {
                match action {
                    Action::WakeAt(at) => wake = Some(at),
                    action => doing.push(self.perform(me, action).boxed()),
                }
            }
            self.known.send_replace(sweeper.known());
            *self.totals.lock() = sweeper.totals();
            let event = tokio::select! {
                biased;
                Some(event) = doing.next() => event,
                () = self.until(wake) => {
                    wake = None;
                    Event::Wake
                }
            };
            sweeper.step(self.cache_handle.now(), event, &mut actions);
        }
    }

    async fn until(&self, at: Option<Mono>) {
        match at {
            Some(at) => tokio::time::sleep(at.since(self.cache_handle.now()).into()).await,
            None => std::future::pending().await,
        }
    }

    /// Waits until a removal is scheduled, here or in the storage.
    async fn needed(&self) {
        while !self.wanted.load(Ordering::Acquire) {
            if self.due.scan(.., 1).await.is_ok_and(|rows| !rows.is_empty()) {
                return;
            }
            tokio::select! {
                biased;
                () = self.begin.notified() => return,
                () = tokio::time::sleep(self.interval.times(LOOK).into()) => {}
            }
        }
    }

    async fn transaction<T>(&self, code: impl FnMut(&mut Tx) -> Result<T, Error> + Send) -> Result<T, Error> {
        Attempt::new(self.cache_handle.clone(), Options::default()).run(in_background(code)).await
    }

    /// Allocates a unique id for this provider instance.
    async fn number(&self) -> u64 {
        loop {
            match self.transaction(|tx| self.starts.next(tx)).await {
                Ok(number) => return number,
                Err(error) => {
                    tracing::debug!(%error, "failed to allocate an id for the removal sweeper; retrying")
                }
            }
            tokio::time::sleep(Span(self.interval.0 / 8).into()).await;
        }
    }

    async fn perform(&self, me: u64, action: Action) -> Event {
        match action {
            Action::Look => self.saw(self.transaction(|tx| self.counted(tx)).await),
            Action::Tick { seen, add_ms } => {
                self.saw(self.transaction(|tx| self.tick(tx, me, seen, add_ms)).await)
            }
            Action::Scan { after, upto } => self.page(after, upto).await,
            Action::Remove(rows) => self.remove(rows).await,
            Action::WakeAt(_) => Event::Wake,
        }
    }

    fn saw(&self, result: Result<Option<Counted>, Error>) -> Event {
        result.map_or_else(
            |error| {
                tracing::debug!(%error, "failed to read or advance the removal clock; retrying");
                Event::NotSeen
            },
            Event::Saw,
        )
    }

    fn counted(&self, tx: &mut Tx) -> Result<Option<Counted>, Error> {
        let counter = self.counter.get(tx, &COUNTER)?;
        Ok(counter.map(|counter| {
            let Counter { elapsed_ms, by, tick, .. } = *counter;
            Counted { elapsed_ms, by, tick }
        }))
    }

    fn tick(
        &self,
        tx: &mut Tx,
        me: u64,
        seen: Option<(u64, u64)>,
        add_ms: u64,
    ) -> Result<Option<Counted>, Error> {
        self.counter.prefetch_mut(tx, &[COUNTER])?;
        let now = self.counted(tx)?;
        if now.map(|now| (now.by, now.tick)) != seen {
            return Ok(now);
        }
        let counter = self.counter.get_or_default(tx, &COUNTER)?;
        counter.elapsed_ms = counter.elapsed_ms.saturating_add(add_ms);
        (counter.by, counter.tick) = (me, counter.tick + 1);
        self.node.as_str().clone_into(&mut counter.node);
        self.counted(tx)
    }

    async fn page(&self, after: Option<(u64, u128)>, upto: u64) -> Event {
        if !self.may_have_due(upto).await {
            return Event::Page { rows: Vec::new(), is_last: true };
        }

        let from = after.map_or(std::ops::Bound::Unbounded, std::ops::Bound::Excluded);
        let rows = match self.due.scan((from, std::ops::Bound::Included((upto, u128::MAX))), PAGE).await {
            Ok(rows) => rows,
            Err(error) => {
                tracing::debug!(%error, "failed to scan for due removals; retrying");
                return Event::NotScanned;
            }
        };
        let is_last = rows.len() < PAGE;
        Event::Page { rows: rows.iter().map(|(key, what)| self.row(*key, what)).collect(), is_last }
    }

    async fn may_have_due(&self, upto: u64) -> bool {
        let Some(bound) = &self.none_due_before else { return true };
        if bound.load(Ordering::Acquire) <= upto {
            // Before the read, so that the time of a removal that is committed meanwhile stays.
            bound.store(
                upto.saturating_add(self.interval.times(EXCLUSIVE_LOOK).as_millis()),
                Ordering::Release,
            );
            let earliest = match self.due.scan(.., 1).await {
                Ok(rows) => rows.first().map_or(u64::MAX, |((due, _), _)| *due),
                Err(_) => 0,
            };
            bound.fetch_min(earliest, Ordering::AcqRel);
        }
        bound.load(Ordering::Acquire) <= upto
    }

    pub(super) fn row(&self, (due, record): (u64, u128), what: &DueRow) -> Row {
        let table = TableId(what.table);
        Row { due, record, table, key: what.key.clone().into(), known: self.catalog.get(table).is_some() }
    }

    async fn remove(&self, rows: Vec<Row>) -> Event {
        let removing =
            stream::iter(rows).map(|row| self.remove_one(row, None).boxed()).buffer_unordered(AT_ONCE);
        let (mut removed, mut failed) = (0, 0);
        for result in removing.collect::<Vec<_>>().await {
            match result {
                Ok(stood) => removed += u64::from(stood),
                Err(error) => {
                    tracing::debug!(%error, "failed to remove a due record; retrying");
                    failed += 1;
                }
            }
        }
        Event::Swept { removed, failed }
    }

    /// Removes a record if it is still due, by the game time if one is given. Returns whether it was.
    pub(super) async fn remove_one(&self, row: Row, game_unix_micros: Option<u64>) -> Result<bool, Error> {
        let Some(table) = self.catalog.get(row.table) else { return Ok(false) };
        self.transaction(|tx| {
            self.scheduled.prefetch_mut(tx, &[row.record])?;
            let scheduled = self.scheduled.get(tx, &row.record)?;
            let stands = scheduled.is_some_and(|scheduled| scheduled.due == row.due);
            // A new schedule may have the same due time and a later deadline.
            if let Some(now) = game_unix_micros
                && !self.due.get(tx, &(row.due, row.record))?.is_some_and(|what| what.is_reached(now))
            {
                return Ok(false);
            }
            self.due.remove(tx, &(row.due, row.record))?;
            if !stands {
                return Ok(false);
            }
            self.scheduled.remove(tx, &row.record)?;
            let cell = table.cell(tx, &row.key)?;
            tx.erase(cell, *table.erased.meta())?;
            Ok(true)
        })
        .await
    }
}
