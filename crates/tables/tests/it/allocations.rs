//! Reading a cached record does not allocate. The allocator counts per thread, so other tests do not disturb it.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use allocation_counter::measure;
use base::{Epoch, NodeId};
use store::StoreId;
use tables::{Backend, Db, Error, Local, Record, Settings, Table, Tx};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "purse", id = 1, key = u64, durability = "grouped")]
struct Purse {
    #[prost(int64, tag = "1")]
    coins: i64,
    #[prost(uint64, tag = "2")]
    changes: u64,
}

/// More records than the read set searches linearly.
const MANY: u64 = 40;

fn change(purses: &Table<u64, Purse>, tx: &mut Tx, key: u64) -> Result<(), Error> {
    let purse = purses.get_or_default(tx, &key)?;
    purse.coins += 1;
    purse.changes += 1;
    Ok(())
}

/// Polls a transaction that needs no waiting. It avoids a runtime, which may box the future.
fn at_once(transaction: impl Future<Output = Result<(), Error>>) {
    let polled = pin!(transaction).poll(&mut Context::from_waker(Waker::noop()));
    assert_eq!(polled, Poll::Ready(Ok(())));
}

#[test]
fn cached_reads_do_not_allocate() {
    let backend: Arc<dyn Backend> = Arc::new(Local::memory(StoreId(1)).unwrap());
    let db = Db::embedded(Settings::new(NodeId::new("game-1").unwrap()), backend, Epoch(1)).unwrap();
    let purses = db.table::<u64, Purse>().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let run = |code: &dyn Fn(&mut Tx) -> Result<(), Error>| runtime.block_on(db.run(|tx| code(tx))).unwrap();
    for key in 0..MANY {
        run(&|tx| change(&purses, tx, key));
    }
    let one = |tx: &mut Tx| purses.get(tx, &7).map(|purse| assert!(purse.is_some()));
    let many = |tx: &mut Tx| (0..MANY).try_for_each(|key| purses.get(tx, &key).map(drop));
    // A thread's first attempt allocates the set that later ones reuse.
    run(&many);
    for _ in 0..100 {
        assert_eq!(measure(|| at_once(db.run(one))).count_total, 0);
    }
    assert_eq!(measure(|| at_once(db.run(many))).count_total, 0, "and no more for many");
    // Check that the counter works: a write allocates a copy.
    assert!(measure(|| at_once(db.run(|tx| change(&purses, tx, 7)))).count_total > 0);
}
