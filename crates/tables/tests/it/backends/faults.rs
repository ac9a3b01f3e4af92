//! Behaviour on a failing store.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use store::{Durability, Each, Memory, Store, StoreError, StoreId};
use tables::backend::Applied;
use tables::{Backend, BackendError, Local};

use crate::backends::contract::{ROLES, batch, fence, put, value};

/// A store that can be made to fail.
#[derive(Debug, Default)]
struct Failing {
    memory: Memory,
    fails: AtomicBool,
    readers: parking_lot::Mutex<std::collections::HashSet<std::thread::ThreadId>>,
}

impl Store for Failing {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.readers.lock().insert(std::thread::current().id());
        #[allow(clippy::disallowed_methods)]
        // Sleep: a read from a disk blocks its thread.
        std::thread::sleep(std::time::Duration::from_millis(2));
        self.memory.get(key)
    }

    fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError> {
        self.memory.range(from, to, each)
    }

    fn write(&self, batch: &store::Batch, durability: Durability) -> Result<(), StoreError> {
        if self.fails.load(Ordering::SeqCst) {
            return Err(StoreError::Failed("injected failure".to_owned()));
        }
        self.memory.write(batch, durability)
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        Ok(0)
    }
}

/// A failed write changes neither the records nor the watermark.
#[tokio::test]
async fn failed_write_is_reported_and_not_applied() {
    let store = Arc::new(Failing::default());
    let backend = Local::over("failing", StoreId(1), store.clone()).unwrap();
    backend.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    store.fails.store(true, Ordering::SeqCst);
    let failed = backend.apply(batch(1, 2, 2, vec![put(ROLES, "a", 2, "2")])).await;
    assert!(matches!(failed, Err(BackendError::Storage(_))));
    assert!(matches!(backend.raise_fence(None, fence(7)).await, Err(BackendError::Storage(_))));
    store.fails.store(false, Ordering::SeqCst);
    assert_eq!(value(&backend, ROLES, "a").await.as_deref(), Some("1"));
    assert_eq!(backend.apply(batch(1, 2, 2, vec![put(ROLES, "a", 2, "2")])).await, Ok(Applied::Now));
    assert_eq!(value(&backend, ROLES, "a").await.as_deref(), Some("2"));
}

/// A failed write does not advance the schema revision.
#[tokio::test]
async fn failed_registration_is_not_applied() {
    let store = Arc::new(Failing::default());
    let backend = Local::over("failing", StoreId(1), store.clone()).unwrap();
    assert_eq!(backend.register(0, Bytes::from_static(b"one")).await, Ok(true));
    store.fails.store(true, Ordering::SeqCst);
    assert!(matches!(backend.register(1, Bytes::from_static(b"two")).await, Err(BackendError::Storage(_))));
    store.fails.store(false, Ordering::SeqCst);
    assert_eq!(backend.schema().await, Ok((1, Bytes::from_static(b"one"))));
    assert_eq!(backend.register(1, Bytes::from_static(b"three")).await, Ok(true));
}

#[tokio::test]
async fn burst_of_cache_misses_uses_few_threads() {
    let store = Arc::new(Failing::default());
    let backend = Arc::new(Local::over("slow", StoreId(1), store.clone()).unwrap());
    let load = |backend: Arc<Local>| async move { backend.load(ROLES, b"a").await };
    let loads: tokio::task::JoinSet<_> = (0..600).map(|_| load(backend.clone())).collect();
    assert!(loads.join_all().await.iter().all(|loaded| matches!(loaded, Ok(None))));
    assert!(store.readers.lock().len() <= 4);
}
