//! Blocks access to a table until it is registered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use net::InOrder;
use tokio::sync::watch;

use crate::error::Error;

/// The registration state of a table or partitioning.
#[derive(Debug)]
pub(crate) struct Registration {
    /// The fast-path flag that every access checks.
    open: AtomicBool,
    /// The result, or `None` while it is pending.
    result: watch::Sender<Option<Result<(), Error>>>,
}

impl Registration {
    /// Usable at once, for tables that have no storage.
    pub fn open() -> Arc<Self> {
        Arc::new(Self { open: AtomicBool::new(true), result: watch::channel(Some(Ok(()))).0 })
    }

    /// It is to be registered first.
    pub fn pending() -> Arc<Self> {
        Arc::new(Self { open: AtomicBool::new(false), result: watch::channel(None).0 })
    }

    pub fn is_open(&self) -> bool {
        self.open.load(Ordering::Acquire)
    }

    /// Publishes the result. A success does not undo an earlier failure.
    pub fn complete(&self, result: Result<(), Error>) {
        self.result.send_modify(|known| {
            if result.is_err() || known.is_none() {
                self.open.store(result.is_ok(), Ordering::Release);
                *known = Some(result);
            }
        });
    }

    /// Blocks access for good, unless it has already failed.
    pub fn close(&self, error: Error) {
        if self.rejection().is_none() {
            self.complete(Err(error));
        }
    }

    /// Waits for the result.
    pub async fn wait(&self) -> Result<(), Error> {
        let mut result = self.result.subscribe();
        let known = result.wait_for(Option::is_some).in_order().await.map(|known| known.clone());
        // `self` owns the sender, so the channel cannot close.
        known.ok().flatten().unwrap_or(Err(Error::Stopping))
    }

    /// Returns the error if the registration was rejected.
    pub fn rejection(&self) -> Option<Error> {
        self.result.borrow().clone()?.err()
    }
}
