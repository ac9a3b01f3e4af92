//! Commit and abort callbacks, and change listeners.

use std::sync::Arc;

use parking_lot::Mutex;
use servers::paused;
use tables::{Changed, Error};

use crate::world::{Purse, alone, backend, purse};

/// A log of callback invocations.
#[derive(Clone, Default)]
struct CallLog(Arc<Mutex<Vec<String>>>);

impl CallLog {
    fn entry(&self, text: &str) -> impl FnOnce() + Send + 'static {
        let (log, text) = (self.clone(), text.to_owned());
        move || log.0.lock().push(text)
    }

    fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock())
    }
}

#[test]
fn callbacks_run_once_after_the_transaction() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        let log = CallLog::default();
        let mut runs = 0;
        db.run(|tx| {
            runs += 1;
            tx.on_commit(log.entry("committed"));
            tx.on_abort(log.entry("aborted"));
            let undone: Result<(), Error> = tx.nested(|tx| {
                tx.on_commit(log.entry("inner committed"));
                tx.on_abort(log.entry("inner aborted"));
                Err(Error::Stopping)
            });
            assert_eq!(undone, Err(Error::Stopping));
            purses.put(tx, &1, purse(1))?;
            assert!(log.0.lock().is_empty());
            Ok::<_, Error>(())
        })
        .await
        .unwrap();
        // The first attempt had a cache miss.
        assert!(runs > 1, "{runs}");
        assert_eq!(log.take(), ["inner aborted", "committed"]);

        let failed = db.run(|tx| {
            tx.on_commit(log.entry("committed"));
            tx.on_abort(log.entry("aborted"));
            purses.get(tx, &2)?;
            Err::<(), _>(Error::Stopping)
        });
        assert_eq!(failed.await, Err(Error::Stopping));
        assert_eq!(log.take(), ["aborted"]);

        let refused = db.run(|tx| {
            tx.on_abort(log.entry("aborted"));
            purses.put(tx, &1, purse(1))?;
            tx.require(tables::Durability::Memory);
            let long = Purse { coins: 1, changes: 1 };
            purses.put(tx, &1, long)?;
            let _ = purses.prefetch(tx, &[1]);
            Err::<(), _>(Error::Unknown)
        });
        assert_eq!(refused.await, Err(Error::Unknown));
        assert_eq!(log.take(), ["aborted"]);
    });
}

/// Abort callbacks also run when the transaction's future is dropped.
#[test]
fn dropped_transaction_is_aborted() {
    paused(async {
        let backend = backend();
        let (a, b) = crate::world::pair(&backend);
        let (of_a, of_b) = (a.table::<u64, Purse>().unwrap(), b.table::<u64, Purse>().unwrap());
        a.run(|tx| of_a.put(tx, &1, purse(1))).await.unwrap();
        let log = CallLog::default();
        let running = b.run(|tx| {
            tx.on_abort(log.entry("aborted"));
            of_b.put(tx, &1, purse(2))
        });
        // Polled once, it waits for the record.
        assert!(futures_util::poll!(std::pin::pin!(running)).is_pending());
        assert_eq!(log.take(), ["aborted"]);
        // The record is not held up by it.
        assert_eq!(a.run(|tx| of_a.get(tx, &1)).await.unwrap().unwrap().coins, 1);
    });
}

#[test]
fn callback_panic_is_contained() {
    paused(async {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        let log = CallLog::default();
        db.run(|tx| {
            tx.on_commit(|| panic!("planned"));
            tx.on_commit(log.entry("next"));
            purses.put(tx, &1, purse(1))
        })
        .await
        .unwrap();
        assert_eq!(log.take(), ["next"]);
    });
}

/// Listeners get each change once, in commit order, and may start transactions.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn listeners_get_every_change_in_order() {
    let db = alone(&backend(), 1);
    let purses = db.table::<u64, Purse>().unwrap();
    let received: Arc<Mutex<Vec<Changed<u64, Purse>>>> = Arc::default();
    purses.listen({
        let received = received.clone();
        move |change| received.lock().push(change)
    });
    let writing = (0..4).map(|_| {
        let (db, purses) = (db.clone(), purses.clone());
        tokio::spawn(async move {
            for _ in 0..200 {
                let count = |tx: &mut _| {
                    purses.get_or_default(tx, &1)?.coins += 1;
                    Ok::<_, Error>(())
                };
                db.run(count).await.unwrap();
            }
        })
    });
    for one in writing.collect::<Vec<_>>() {
        one.await.unwrap();
    }
    db.run(|tx| purses.remove(tx, &1)).await.unwrap();
    let received = received.lock();
    let coins = |value: &Option<Arc<Purse>>| value.as_ref().map(|purse| purse.coins);
    let expected = |n: i64| (if n == 0 { None } else { Some(n) }, Some(n + 1));
    let all: Vec<_> = received.iter().map(|change| (coins(&change.before), coins(&change.after))).collect();
    let mut wanted: Vec<_> = (0..800).map(expected).collect();
    wanted.push((Some(800), None));
    assert_eq!(all, wanted);
}
