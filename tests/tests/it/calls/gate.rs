//! A storage wrapper that blocks batches while it is closed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use net::InOrder;
use tables::backend::{Answer, Applied, Backend, Batch, Over};
use tokio::sync::watch;

/// Wraps another storage.
#[derive(Debug)]
pub struct Gate {
    over: Arc<dyn Backend>,
    open: watch::Sender<bool>,
    waiting: AtomicUsize,
}

impl Gate {
    pub fn new(over: Arc<dyn Backend>) -> Arc<Self> {
        Arc::new(Self { over, open: watch::Sender::new(true), waiting: AtomicUsize::new(0) })
    }

    pub fn set_open(&self, open: bool) {
        self.open.send_replace(open);
    }

    /// Returns the number of blocked batches.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Ordering::SeqCst)
    }
}

impl Over for Gate {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        Box::pin(async move {
            self.waiting.fetch_add(1, Ordering::SeqCst);
            self.open.subscribe().wait_for(|open| *open).in_order().await.unwrap();
            self.waiting.fetch_sub(1, Ordering::SeqCst);
            self.over.apply(batch).await
        })
    }
}
