//! The conditions under which a provider uses the value that comes with a grant.

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use prost::Message;
use servers::paused;
use tables::global_cache_client::Evicted;
use tables::{FromArbiter, Mode};
use wire::cache::message::PassedValue;

use crate::faulty::{grant, provider, say};
use crate::world::{Purse, backend, pair, purse};

const STORED: i64 = 5;
const PASSED: i64 = 7;

/// Differs from the stored value, so that a read shows its source.
fn passed() -> PassedValue {
    let key = 1_u64.to_be_bytes().to_vec().into();
    PassedValue {
        backend: "memory".into(),
        table: 1,
        key,
        version: 1,
        value: purse(PASSED).encode_to_vec().into(),
    }
}

/// Returns the coins that a provider reads under a grant with this value and these evictions.
async fn read_with(value: Vec<u8>, evicted: Vec<Evicted>) -> i64 {
    let backend = backend();
    let (other, _) = pair(&backend);
    let theirs = other.table::<u64, Purse>().unwrap();
    other.run(|tx| theirs.put(tx, &1, purse(STORED))).await.unwrap();
    other.stop().await;
    let (db, global_cache, listener) = provider(&backend);
    let purses = db.table::<u64, Purse>().unwrap();
    let granting = async {
        let (request, _) = global_cache.asked(Mode::Share).await;
        say(&listener, grant(request, Mode::Share, 1, true));
        let (request, _) = global_cache.asked(Mode::Share).await;
        let granted = FromArbiter::Granted {
            request,
            mode: Mode::Share,
            seq: 2,
            must_reload: true,
            version_min: 1,
            evicted,
        };
        listener.receive(&mut vec![granted], [(0, value.into())].into());
    };
    // The first load waits until the session's own fence is raised.
    let reading = db.run(|tx| purses.get(tx, &0).and_then(|_| purses.get(tx, &1)));
    tokio::join!(reading, granting).0.unwrap().unwrap().coins
}

#[tokio::test]
async fn passed_value_replaces_the_load() {
    assert_eq!(read_with(passed().encode_to_vec(), Vec::new()).await, PASSED);
}

#[test]
fn unusable_value_falls_back_to_the_storage() {
    paused(async {
        for value in [
            PassedValue { backend: "postgres".into(), ..passed() },
            PassedValue { table: 2, ..passed() },
            PassedValue { key: "other".into(), ..passed() },
            PassedValue { version: 0, ..passed() },
            PassedValue { value: Bytes::from_static(&[0xff]), ..passed() },
        ] {
            assert_eq!(read_with(value.encode_to_vec(), Vec::new()).await, STORED, "{value:?}");
        }
        assert_eq!(read_with(vec![0xff], Vec::new()).await, STORED);
    });
}

#[test]
fn grant_that_reports_an_eviction_is_loaded() {
    paused(async {
        let evicted = Evicted { node: Some(NodeId::new("game-9").unwrap()), below: Fence::new(Epoch(1), 2) };
        assert_eq!(read_with(passed().encode_to_vec(), vec![evicted]).await, STORED);
    });
}
