//! A record as a lock: one provider at a time, for as long as it holds it.

use std::time::Duration;

use servers::paused;
use tables::{Error, Hold, Table};

use crate::world::{Purse, backend, pair};

const SOON: Duration = Duration::from_millis(300);
const LATE: Duration = Duration::from_secs(20);

async fn registered(db: &tables::Db) -> Table<u64, Purse> {
    let table = db.table().unwrap();
    db.registered().await.unwrap();
    table
}

/// Holds: Z-41.
#[tokio::test]
async fn held_record_is_exclusive_until_released() {
    let backend = backend();
    let (a, b) = pair(&backend);
    let (on_a, on_b) = (registered(&a).await, registered(&b).await);
    assert!(on_a.try_hold(&7).is_none(), "it was never asked for");
    let first = on_a.hold(&7, LATE).await.unwrap();
    let second = on_a.try_hold(&7).unwrap();
    assert!(first.stands() && on_b.try_hold(&7).is_none());
    let refused = on_b.hold(&7, SOON).await.unwrap_err();
    assert!(matches!(refused, Error::Timeout(_) | Error::Denied { .. }), "{refused}");
    // The other provider has requested it, so no new hold is granted here.
    drop(first);
    assert!(second.stands() && on_a.try_hold(&7).is_none());
    let taking = tokio::spawn(async move { (on_b.hold(&7, LATE).await, on_b) });
    tokio::task::yield_now().await;
    drop(second);
    let (taken, _on_b) = taking.await.unwrap();
    let taken: Hold = taken.unwrap();
    assert!(taken.stands() && on_a.try_hold(&7).is_none());
}

/// Holds: Z-41.
#[test]
fn remote_transaction_waits_for_a_hold() {
    paused(async {
        let backend = backend();
        let (a, b) = pair(&backend);
        let (on_a, on_b) = (registered(&a).await, registered(&b).await);
        let held = on_a.hold(&7, LATE).await.unwrap();
        let pay = || {
            b.run(|tx| {
                on_b.get_or_default(tx, &7)?.coins += 1;
                Ok::<_, Error>(())
            })
        };
        assert!(
            tokio::time::timeout(SOON, pay()).await.is_err(),
            "a record that is held was changed elsewhere"
        );
        drop(held);
        pay().await.unwrap();
    });
}
