//! Records that a starving transaction has reserved for one attempt. Other writers yield to it.
//!
//! Validation does not depend on them, so a missed reservation costs only an attempt.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use node::lock::Mutex;
use tokio::sync::Notify;

/// The reserved records of a provider, by address.
#[derive(Debug, Default)]
pub(crate) struct Reservations {
    records: Mutex<BTreeSet<usize>>,
    /// Lets a commit skip the lock.
    has_any: AtomicBool,
    released: Notify,
}

impl Reservations {
    /// The caller holds the queue locks of `records`, so only a cancelled attempt's reservation can overlap.
    pub fn reserve(self: &Arc<Self>, records: BTreeSet<usize>) -> Reservation {
        self.update(|all| all.extend(&records));
        Reservation { all: self.clone(), records }
    }

    /// Returns the first of `records` that is reserved.
    #[inline]
    pub fn find(&self, records: impl IntoIterator<Item = usize>) -> Option<usize> {
        if !self.has_any.load(Ordering::Relaxed) {
            return None;
        }

        let reserved = self.records.lock();
        records.into_iter().find(|record| reserved.contains(record))
    }

    /// Waits until `record` is not reserved.
    pub async fn released(&self, record: usize) {
        loop {
            // Created before the check, so that it receives a release that follows it.
            let released = self.released.notified();
            if self.find([record]).is_none() {
                return;
            }
            released.await;
        }
    }

    fn update(&self, change: impl FnOnce(&mut BTreeSet<usize>)) {
        let mut records = self.records.lock();
        change(&mut records);
        self.has_any.store(!records.is_empty(), Ordering::Relaxed);
    }
}

/// The reserved records of one attempt, released on drop.
pub(crate) struct Reservation {
    all: Arc<Reservations>,
    records: BTreeSet<usize>,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.all.update(|all| all.retain(|record| !self.records.contains(record)));
        self.all.released.notify_waiters();
    }
}
