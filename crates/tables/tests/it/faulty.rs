//! A fault-injecting storage and a scripted global cache.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use base::{Epoch, Fence, Mono, NodeId};
use bytes::Bytes;
use node::Clock;
use parking_lot::Mutex;
use store::StoreError;
use tables::backend::{Answer, Applied, Backend, BackendError, Batch, Over, Stored, TableId};
use tables::{Arbiter, ArbiterListener, Db, FromArbiter, Mode, ToArbiter};
use tokio::sync::Notify;

use crate::world;

/// A backend wrapper that injects faults.
#[derive(Debug)]
pub struct Faulty {
    pub over: Arc<dyn Backend>,
    /// Writes fail.
    pub broken: AtomicBool,
    /// Scans fail.
    pub unread: AtomicBool,
    /// A non-empty scan notifies `held` and then waits for `let_go`.
    pub holds: AtomicBool,
    pub held: Notify,
    pub let_go: Notify,
    /// The key and version of each written record, in order.
    pub written: Mutex<Vec<(Bytes, u64)>>,
    pub failed: AtomicU64,
    pub raised: AtomicU64,
}

impl Faulty {
    pub fn new(over: Arc<dyn Backend>) -> Arc<Self> {
        let (written, failed, raised) = (Mutex::default(), AtomicU64::new(0), AtomicU64::new(0));
        let (broken, unread) = (AtomicBool::new(false), AtomicBool::new(false));
        let (holds, held, let_go) = (AtomicBool::new(false), Notify::new(), Notify::new());
        Arc::new(Self { over, broken, unread, holds, held, let_go, written, failed, raised })
    }

    pub fn set_broken(&self, broken: bool) {
        self.broken.store(broken, Ordering::SeqCst);
    }
}

impl Over for Faulty {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn name(&self) -> &'static str {
        "faulty"
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        if self.broken.load(Ordering::SeqCst) {
            self.failed.fetch_add(1, Ordering::SeqCst);
            return Box::pin(async { Err(BackendError::Storage(StoreError::Failed("planned".into()))) });
        }
        let written = batch.changes.iter().map(|change| (change.key.clone(), change.version));
        self.written.lock().extend(written);
        self.over.apply(batch)
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.raised.fetch_add(1, Ordering::SeqCst);
        self.over.raise_fence(node, below)
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        if self.unread.load(Ordering::SeqCst) {
            return Box::pin(async { Err(BackendError::Storage(StoreError::Failed("planned".into()))) });
        }
        Box::pin(async move {
            let read = self.over.scan(table, from, count).await;
            if self.holds.load(Ordering::SeqCst) && read.as_ref().is_ok_and(|rows| !rows.is_empty()) {
                self.held.notify_one();
                self.let_go.notified().await;
            }
            read
        })
    }
}

/// Records the provider's messages for the test to answer.
#[derive(Debug, Default)]
pub struct Scripted {
    said: Mutex<Vec<ToArbiter>>,
    more: Notify,
    abandoned: AtomicBool,
}

impl Arbiter for Scripted {
    fn say(&self, words: &mut Vec<ToArbiter>) {
        self.said.lock().append(words);
        self.more.notify_one();
    }

    fn abandon(&self) {
        self.abandoned.store(true, Ordering::SeqCst);
        self.more.notify_one();
    }
}

impl Scripted {
    /// The next message.
    pub async fn word(&self) -> ToArbiter {
        loop {
            let next = {
                let mut said = self.said.lock();
                if said.is_empty() { None } else { Some(said.remove(0)) }
            };
            match next {
                Some(word) => return word,
                None => self.more.notified().await,
            }
        }
    }

    /// The next message, which must be an acquire. Returns its request id and cached grant number.
    pub async fn asked(&self, mode: Mode) -> (u64, u64) {
        match self.word().await {
            ToArbiter::Ask { request, want, have, .. } if want == mode => (request, have),
            other => panic!("{other:?}"),
        }
    }

    /// Waits until the session is given up.
    pub async fn abandoned(&self) {
        while !self.abandoned.load(Ordering::SeqCst) {
            self.more.notified().await;
        }
    }

    pub fn is_silent(&self) -> bool {
        self.said.lock().is_empty()
    }
}

/// A grant with this number.
pub fn grant(request: u64, mode: Mode, seq: u64, must_reload: bool) -> FromArbiter {
    FromArbiter::Granted { request, mode, seq, must_reload, version_min: 0, evicted: Vec::new() }
}

pub fn say(listener: &Arc<dyn ArbiterListener>, received: FromArbiter) {
    listener.receive(&mut vec![received], Default::default());
}

/// A provider with a session whose lease does not end.
pub fn provider(backend: &Arc<dyn Backend>) -> (Db, Arc<Scripted>, Arc<dyn ArbiterListener>) {
    let (global_cache, clock) = (Arc::new(Scripted::default()), Clock::start());
    let opening = Db::with(world::settings("game-1"), backend.clone(), global_cache.clone(), clock).unwrap();
    let listener = opening.listener();
    listener.opened(Epoch(1), Fence::new(Epoch(1), 1), Mono(u64::MAX));
    (opening.done(), global_cache, listener)
}
