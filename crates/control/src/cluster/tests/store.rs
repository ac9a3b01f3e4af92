//! A simulated store. Each instance reaches it through its own path, which delays operations and can fail.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use base::{Fence, NodeId};
use bytes::Bytes;
use parking_lot::Mutex;
use storage::{
    Answer, Applied, Backend, BackendError, Batch, ConditionalWrite, Csn, Granted, StoreId, Stored, TableId,
};

use super::advance;
use crate::cluster::registry::{OWNERS, Owner};

/// A seeded generator that tasks share.
#[derive(Debug, Default)]
pub struct Random(Mutex<servers::Rng>);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(Mutex::new(servers::Rng::from_state(base::hash::mix(seed))))
    }

    pub fn below(&self, bound: u64) -> u64 {
        self.0.lock().below(bound)
    }

    /// Mostly a few milliseconds, and one time in twelve up to `slow_ms`.
    pub fn delay(&self, slow_ms: u64) -> Duration {
        Duration::from_millis(1 + self.below(if self.below(12) == 0 { slow_ms.max(1) } else { 3 }))
    }
}

#[derive(Debug, Default)]
pub struct Database {
    pub rows: Mutex<BTreeMap<Bytes, Stored>>,
    /// Every change of a claim, as the old and the new value.
    pub claim_changes: Mutex<Vec<(Option<Owner>, Option<Owner>)>>,
    pub is_exclusive: Mutex<bool>,
    pub calls: Mutex<u64>,
}

impl Database {
    pub fn claims(&self) -> Vec<Owner> {
        let rows = self.rows.lock();
        let claims = rows.iter().filter(|(key, _)| key.starts_with(OWNERS.as_bytes()));
        claims.map(|(_, stored)| serde_json::from_slice(&stored.value).unwrap()).collect()
    }

    fn apply(&self, write: &ConditionalWrite) -> bool {
        let mut rows = self.rows.lock();
        let old = rows.get(&write.guard.key);
        if old.map_or(0, |stored| stored.version) != write.expected {
            return false;
        }
        if write.guard.key.starts_with(OWNERS.as_bytes()) {
            let decode = |value: &Bytes| serde_json::from_slice(value).unwrap();
            self.claim_changes
                .lock()
                .push((old.map(|old| decode(&old.value)), write.guard.value.as_ref().map(decode)));
        }
        for record in write.records() {
            match record.value.clone() {
                Some(value) => rows.insert(
                    record.key.clone(),
                    Stored { granted: Granted::default(), version: write.version, value },
                ),
                None => rows.remove(&record.key),
            };
        }
        true
    }
}

#[derive(Debug, Default, Clone, Copy)]
pub struct Faults {
    pub slow_ms: u64,
    pub down: bool,
    /// Whether an operation has ever failed.
    pub has_failed: bool,
}

#[derive(Debug, Clone)]
pub struct Path {
    pub database: Arc<Database>,
    pub random: Arc<Random>,
    pub faults: Arc<Mutex<Faults>>,
}

impl Path {
    /// Runs an operation between two delays. It takes effect even if the caller has stopped waiting.
    fn run<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&Database) -> T + Send + 'static,
    ) -> Answer<'_, T> {
        *self.database.calls.lock() += 1;
        let Faults { slow_ms, down, .. } = *self.faults.lock();
        self.faults.lock().has_failed |= down;
        let (there, back, database) =
            (self.random.delay(slow_ms), self.random.delay(slow_ms), self.database.clone());
        let running = tokio::spawn(async move {
            advance(there).await;
            let result = if down { Err(BackendError::Busy { waiting: 0 }) } else { Ok(operation(&database)) };
            advance(back).await;
            result
        });
        Box::pin(async { running.await.unwrap() })
    }
}

impl Backend for Path {
    fn name(&self) -> &'static str {
        "simulated"
    }

    fn is_exclusive(&self) -> bool {
        *self.database.is_exclusive.lock()
    }

    fn id(&self) -> Option<StoreId> {
        None
    }

    fn load<'a>(&'a self, _: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        let key = Bytes::copy_from_slice(key);
        self.run(move |database| database.rows.lock().get(&key).cloned())
    }

    fn scan<'a>(
        &'a self,
        _: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        let range = (from.map(Bytes::copy_from_slice), Bound::Unbounded);
        self.run(move |database| {
            database
                .rows
                .lock()
                .range(range)
                .take(count)
                .map(|(key, stored)| (key.clone(), stored.clone()))
                .collect()
        })
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        self.run(move |database| writes.iter().map(|write| database.apply(write)).collect())
    }

    fn apply(&self, _: Batch) -> Answer<'_, Applied> {
        unused()
    }

    fn raise_fence(&self, _: Option<NodeId>, _: Fence) -> Answer<'_, ()> {
        unused()
    }

    fn durable(&self, _: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        unused()
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        unused()
    }

    fn register(&self, _: u64, _: Bytes) -> Answer<'_, bool> {
        unused()
    }
}

fn unused() -> ! {
    unreachable!("the control store uses only loads, scans and conditional writes")
}
