//! Waits until a set of records is available, or until the first one fails.

use std::sync::atomic::{AtomicUsize, Ordering};

use node::lock::Mutex;
use tokio::sync::Notify;

use crate::error::Error;

/// A countdown of missing records.
#[derive(Debug, Default)]
pub struct Waiter {
    missing: AtomicUsize,
    failed: Mutex<Option<Error>>,
    notify: Notify,
}

impl Waiter {
    /// Creates a waiter for `count` records.
    pub fn new(count: usize) -> Self {
        Self { missing: AtomicUsize::new(count), ..Self::default() }
    }

    /// Signals that one record should be rechecked.
    pub fn came(&self) {
        if self.missing.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.notify.notify_one();
        }
    }

    /// Signals that one record failed.
    pub fn fail(&self, error: Error) {
        self.failed.lock().get_or_insert(error);
        self.notify.notify_one();
    }

    /// Returns the outcome, or `None` while records are missing.
    pub fn outcome(&self) -> Option<Result<(), Error>> {
        if let Some(error) = &*self.failed.lock() {
            return Some(Err(error.clone()));
        }
        (self.missing.load(Ordering::Acquire) == 0).then_some(Ok(()))
    }

    /// Waits for the outcome. Cancel-safe.
    pub async fn wait(&self) -> Result<(), Error> {
        loop {
            if let Some(outcome) = self.outcome() {
                return outcome;
            }
            self.notify.notified().await;
        }
    }
}
