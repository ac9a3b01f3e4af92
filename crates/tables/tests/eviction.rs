//! A cache that evicts all the time. It is a separate executable because it measures its whole heap.

use std::sync::Arc;

use base::{Epoch, NodeId};
use peak_alloc::PeakAlloc;
use store::StoreId;
use tables::{Db, Local, Record, Settings};

#[global_allocator]
static HEAP: PeakAlloc = PeakAlloc;

const CACHE_BYTES: usize = 1 << 20;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "grouped")]
struct Purse {
    #[prost(int64, tag = "1")]
    coins: i64,
}

/// The records do not exist, so the storage in memory stays empty.
#[tokio::test]
async fn heap_stays_near_the_cache_limit() {
    let settings = Settings { cache_bytes_max: CACHE_BYTES, ..Settings::new(NodeId::new("game-1").unwrap()) };
    let db = Db::embedded(settings, Arc::new(Local::memory(StoreId(1)).unwrap()), Epoch(1)).unwrap();
    let purses = db.table::<u64, Purse>().unwrap();
    let mut empty = None;
    for first in (0..120_000).step_by(40) {
        let keys: Vec<u64> = (first..first + 40).collect();
        db.run(|tx| purses.prefetch(tx, &keys)).await.unwrap();
        let used = HEAP.current_usage().saturating_sub(*empty.get_or_insert(HEAP.current_usage()));
        assert!(used < CACHE_BYTES * 3 / 2, "{used} bytes after {first} records");
    }
    assert!(db.status().evicted > 100_000);
}
