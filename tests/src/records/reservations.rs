//! A worker's reservations. It reserves at every second retry, and not only when it starves, so that other workers
//! meet reservations in every state of a record.

use base::{Mono, Span};
use tables::cache::Cache;
use tables::{Tx, sim};

/// How long a transaction yields, as in the real runner.
const YIELD_MAX: Span = Span::millis(100);

/// The reservations of one transaction, and its waits for those of others.
#[derive(Default)]
pub struct Reserving {
    /// The records of the previous attempt. Their addresses identify them, so they must not be freed.
    records: sim::Wants,
    retries: u32,
    held: Option<Box<dyn Send>>,
    yields_until: Option<Mono>,
}

impl Reserving {
    pub fn is_holding(&self) -> bool {
        self.held.is_some()
    }

    pub fn begin_attempt(&mut self, cache: &Cache, tx: &mut Tx) {
        if self.retries % 2 == 1 {
            self.held = Some(sim::reserve(cache, &self.records));
        }
        if self.is_holding() || self.yields_until.is_some_and(|until| cache.now() >= until) {
            sim::ignore_reservations(tx);
        }
    }

    /// Notes that the attempt has written a reserved record.
    pub fn yield_from(&mut self, now: Mono) {
        self.yields_until.get_or_insert(now + YIELD_MAX);
    }

    pub fn end_attempt(&mut self, records: sim::Wants) {
        self.held = None;
        self.records = records;
        self.retries += 1;
    }
}
