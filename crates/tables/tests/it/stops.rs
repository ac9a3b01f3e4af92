//! A storage that stops responding at a given call, to simulate a crash of its client.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base::{Fence, NodeId};
use bytes::Bytes;
use tables::backend::{Answer, Applied, Backend, Batch, Over, Stored, TableId};
use tokio::sync::watch;

/// Over another storage.
#[derive(Debug)]
pub struct Stops {
    over: Arc<dyn Backend>,
    calls: AtomicUsize,
    at: usize,
    /// The call is done, and its answer is lost.
    done: bool,
    pub stopped: watch::Sender<bool>,
}

impl Stops {
    pub fn new(over: &Arc<dyn Backend>, at: usize, done: bool) -> Arc<Self> {
        let stopped = watch::Sender::new(false);
        Arc::new(Self { over: over.clone(), calls: AtomicUsize::new(0), at, done, stopped })
    }

    /// Waits until it answers no more.
    pub async fn stopped(&self) {
        self.stopped.subscribe().wait_for(|stopped| *stopped).await.unwrap();
    }

    fn pass<'a, T: Send + 'a>(&'a self, call: Answer<'a, T>) -> Answer<'a, T> {
        Box::pin(async move {
            let number = self.calls.fetch_add(1, Ordering::SeqCst);
            if number < self.at {
                return call.await;
            }
            if number == self.at && self.done {
                let _ = call.await;
            }
            self.stopped.send_replace(true);
            std::future::pending().await
        })
    }
}

impl Over for Stops {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn name(&self) -> &'static str {
        "stops"
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.pass(self.over.load(table, key))
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        Box::pin(async move {
            // Made only if it is called.
            let call: Answer<'_, Applied> = Box::pin(async { self.over.apply(batch).await });
            self.pass(call).await
        })
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.pass(self.over.raise_fence(node, below))
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.pass(self.over.schema())
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        Box::pin(async move {
            let call: Answer<'_, bool> = Box::pin(async { self.over.register(before, schema).await });
            self.pass(call).await
        })
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.pass(self.over.scan(table, from, count))
    }
}
