//! Acquires the records of a transaction and pins them until its next attempt has run.
//!
//! A transaction waits for a record only while its pins are on records with lower ids, so providers cannot deadlock.
//! It holds no local lock meanwhile, so one handover of a record serves every transaction that waits for it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use node::trace;

use crate::cache::Cache;
use crate::cell::{Cell, CellRef, LockCell, Waiter, address};
use crate::error::Error;
use crate::global_cache_client::Mode;

/// The pins of one wait, released on drop.
struct RecordPins {
    cache: Arc<Cache>,
    wants: Vec<(CellRef, Mode)>,
    waiter: Arc<Waiter>,
}

impl RecordPins {
    fn take(cache: &Arc<Cache>, mut wants: Vec<(CellRef, Mode)>) -> Self {
        let waiter = Arc::new(Waiter::new(wants.len()));
        cache.want(&mut wants, &waiter);
        Self { cache: cache.clone(), wants, waiter }
    }

    /// Waits until the records are granted and loaded, or until a pending reduce has taken them away.
    async fn acquired(&self) -> Result<(), Error> {
        let mut span = trace::Span::child("acquire", trace::Kind::Client);
        if span.context().is_some() {
            let tables: BTreeSet<_> =
                self.wants.iter().map(|(cell, _)| cell.locked().shelf.meta().name).collect();
            span.set("linkstead.tables", &Vec::from_iter(tables).join(","));
            span.set("linkstead.records", &self.wants.len());
        }
        self.waiter.wait().await.inspect_err(|error| span.fail(error))
    }

    /// Returns a record that has not come yet.
    fn missing(&self) -> Option<CellRef> {
        let is_awaited =
            |cell: &&CellRef| cell.locked().waiters.iter().any(|one| Arc::ptr_eq(one, &self.waiter));
        self.wants.iter().map(|(cell, _)| cell).find(is_awaited).cloned()
    }
}

impl Drop for RecordPins {
    fn drop(&mut self) {
        self.cache.done(&self.wants, &self.waiter);
    }
}

/// A record that an attempt has used or missed.
struct Needed {
    /// Its id. Provider-local records have none, and differ by their cells' addresses.
    record: (u128, usize),
    cell: CellRef,
    mode: Mode,
    pin: Option<RecordPins>,
    /// Whether its pin has been extended.
    extended: bool,
}

impl Needed {
    fn is_usable(&self) -> bool {
        let cell = self.cell.locked();
        cell.own || cell.gone && cell.permit.is_dependent() || cell.usable() >= self.mode
    }

    /// Pins the record. Its acquire, if it needs one, is only queued.
    fn request(&mut self, cache: &Arc<Cache>) -> &RecordPins {
        self.pin = None;
        let mut wants = vec![(self.cell.clone(), self.mode)];
        let waiter = Arc::new(Waiter::new(1));
        cache.want_without_send(&mut wants, &waiter);

        let pin = RecordPins { cache: cache.clone(), wants, waiter };
        // The cache replaces an evicted cell.
        (self.cell, self.extended) = (pin.wants[0].0.clone(), false);
        self.pin.insert(pin)
    }
}

/// The records that the attempts of one transaction have needed, in the order of their ids, and its pins.
#[derive(Default)]
pub(super) struct Pins {
    needed: Vec<Needed>,
    unordered: Option<RecordPins>,
}

impl Pins {
    pub fn cells(&self) -> impl ExactSizeIterator<Item = &CellRef> {
        self.needed.iter().map(|needed| &needed.cell)
    }

    /// Unlike its address, a shared record's id is the same after an eviction and in a replayed simulation.
    pub fn ids(&self) -> impl Iterator<Item = (u128, usize)> {
        self.needed.iter().map(|needed| needed.record)
    }

    /// Adds records to the known ones, since an attempt that ends early has not touched all of them.
    pub fn add(&mut self, records: impl IntoIterator<Item = (CellRef, Mode)>) {
        self.needed.extend(records.into_iter().map(|(cell, mode)| {
            let record = match &*cell.locked() {
                Cell { own: true, .. } => (0, address(&cell)),
                // Last, because its value is useless unless the parent stays pinned during the load.
                cell if cell.permit.is_dependent() => (u128::MAX, cell.record as usize),
                shared => (shared.record, 0),
            };
            Needed { record, cell, mode, pin: None, extended: false }
        }));
        self.needed.sort_by_key(|needed| (needed.record, Reverse(needed.pin.is_some())));
        self.needed.dedup_by(|later, first| {
            let is_same = later.record == first.record;
            if is_same {
                first.mode = first.mode.max(later.mode);
                if first.pin.is_none() {
                    std::mem::swap(&mut first.cell, &mut later.cell);
                }
            }
            is_same
        });
    }

    /// Returns a record for which the transaction is waiting.
    pub fn missing(&self) -> Option<CellRef> {
        let ordered = self.needed.iter().filter_map(|needed| needed.pin.as_ref());
        self.unordered.iter().chain(ordered).find_map(RecordPins::missing)
    }

    pub fn release(&mut self) {
        self.unordered = None;
        self.needed.iter_mut().for_each(|needed| needed.pin = None);
    }

    /// Acquires many records at once. A deadlock with another provider ends when the pins expire.
    pub async fn acquire_unordered(
        &mut self,
        cache: &Arc<Cache>,
        wants: Vec<(CellRef, Mode)>,
    ) -> Result<(), Error> {
        self.release();
        self.unordered.insert(RecordPins::take(cache, wants)).acquired().await
    }

    /// Acquires the known records in order, and returns as soon as all are usable. If `contended`, it pins each one
    /// for longer, which guarantees progress. `missed` are requested together before the first wait.
    pub async fn acquire(
        &mut self,
        cache: &Arc<Cache>,
        mut missed: Vec<(CellRef, Mode)>,
        contended: bool,
    ) -> Result<(), Error> {
        self.unordered = None;
        for at in 0..self.needed.len() {
            if !contended && self.needed.iter().all(Needed::is_usable) {
                break;
            }
            let Some((needed, later)) = self.needed[at..].split_first_mut() else { break };
            while needed.pin.is_none() || !needed.is_usable() {
                let pin = needed.request(cache);
                if pin.waiter.outcome() == Some(Ok(())) {
                    continue;
                }
                later.iter_mut().for_each(|later| later.pin = None);
                missed.retain(|(cell, _)| !Arc::ptr_eq(cell, &pin.wants[0].0));
                // Also without further records, since it sends the queued acquire.
                drop(RecordPins::take(cache, std::mem::take(&mut missed)));
                pin.acquired().await?;
            }
            if let Some(pin) = needed.pin.as_ref().filter(|_| contended && !needed.extended) {
                cache.keep(&pin.wants);
                needed.extended = true;
            }
        }
        Ok(())
    }
}
