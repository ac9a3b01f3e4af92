//! A storage wrapper that injects a fault into one schema call, such as a crash or a lost response.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use store::StoreError;
use tables::backend::{Answer, Backend, BackendError, Over, Stored, TableId};
use tokio::sync::Notify;

/// The injected fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It is not made, and never ends.
    DiesBefore,
    /// It is made, and never ends.
    DiesAfter,
    /// It is applied, but reported as failed.
    AnswerLost,
    /// It and all later calls fail without effect, until [`Stopping::recover`].
    Away,
    /// It panics.
    Panics,
}

/// Over another storage.
#[derive(Debug)]
pub struct Stopping {
    over: Arc<dyn Backend>,
    /// Which of the calls about the schema, from 0 on.
    at: AtomicUsize,
    /// Whether reads of the schema count as calls.
    counts_reads: bool,
    fate: Fate,
    calls: AtomicUsize,
    loads: AtomicUsize,
    reached: Notify,
}

impl Stopping {
    pub fn new(over: &Arc<dyn Backend>, at: usize, fate: Fate) -> Arc<Self> {
        Self::counting(over, at, fate, true)
    }

    /// Fails the first write of the schema. The number of earlier reads varies, because the framework's tables
    /// may be registered in a round of their own.
    pub fn at_write(over: &Arc<dyn Backend>, fate: Fate) -> Arc<Self> {
        Self::counting(over, 0, fate, false)
    }

    fn counting(over: &Arc<dyn Backend>, at: usize, fate: Fate, counts_reads: bool) -> Arc<Self> {
        let (at, calls, loads) = (AtomicUsize::new(at), AtomicUsize::new(0), AtomicUsize::new(0));
        Arc::new(Self { over: over.clone(), at, counts_reads, fate, calls, loads, reached: Notify::new() })
    }

    /// Calls are made from now on.
    pub fn recover(&self) {
        self.at.store(usize::MAX, Ordering::SeqCst);
    }

    /// Records that were read.
    pub fn loads(&self) -> usize {
        self.loads.load(Ordering::SeqCst)
    }

    /// Waits until the call has come to its fate.
    pub async fn met(&self) {
        self.reached.notified().await;
    }

    async fn inject<T>(&self, call: Answer<'_, T>) -> Result<T, BackendError> {
        let (number, at) = (self.calls.fetch_add(1, Ordering::SeqCst), self.at.load(Ordering::SeqCst));
        let lost = || Err(BackendError::Storage(StoreError::Failed("planned".into())));
        if number > at && matches!(self.fate, Fate::DiesBefore | Fate::DiesAfter) {
            // A dead process makes no further call, not even for a concurrent registration.
            return std::future::pending().await;
        }
        if number < at || (number > at && self.fate != Fate::Away) {
            return call.await;
        }
        let done = match self.fate {
            Fate::DiesAfter | Fate::AnswerLost => Some(call.await),
            _ => None,
        };
        assert!(done.is_none_or(|done| done.is_ok()));
        self.reached.notify_one();
        match self.fate {
            Fate::DiesBefore | Fate::DiesAfter => std::future::pending().await,
            Fate::AnswerLost | Fate::Away => lost(),
            Fate::Panics => panic!("planned"),
        }
    }
}

impl Over for Stopping {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn name(&self) -> &'static str {
        "stopping"
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.loads.fetch_add(1, Ordering::SeqCst);
        self.over.load(table, key)
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        if !self.counts_reads {
            return self.over.schema();
        }
        Box::pin(async move { self.inject(self.over.schema()).await })
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        Box::pin(async move {
            // Defer the call, since `register` queues its job at once.
            let call = Box::pin(async move { self.over.register(before, schema).await });
            self.inject(call).await
        })
    }
}
