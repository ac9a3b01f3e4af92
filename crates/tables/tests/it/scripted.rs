//! A provider's reactions to messages from a scripted global cache.

use std::time::Duration;

use base::{Epoch, Fence, Mono, NodeId, Span};
use bytes::Bytes;
use prost::Message;
use servers::paused;
use tables::backend::{BackendError, Batch, Change, Csn, Granted};
use tables::global_cache_client::Evicted;
use tables::{Error, FromArbiter, Mode, Options, ToArbiter};

use crate::faulty::{grant, provider, say};
use crate::world::{Purse, backend, pair, purse};

/// A `must_reload` grant reloads even a cached record.
#[test]
fn upgrade_reloads_a_possibly_stale_record() {
    paused(async {
        let backend = backend();
        let (other, _) = pair(&backend);
        let theirs = other.table::<u64, Purse>().unwrap();
        other.run(|tx| theirs.put(tx, &1, purse(1))).await.unwrap();
        other.stop().await;
        let (db, global_cache, listener) = provider(&backend);
        let purses = db.table::<u64, Purse>().unwrap();
        let reading = db.run(|tx| purses.get(tx, &1));
        let granting = async {
            let (request, have) = global_cache.asked(Mode::Share).await;
            assert_eq!(have, 0);
            say(&listener, grant(request, Mode::Share, 3, true));
        };
        let (read, ()) = tokio::join!(reading, granting);
        assert_eq!(read.unwrap().unwrap().coins, 1);
        // Another provider changes it, which only the global cache knows.
        let (other, _) = crate::world::pair_at(&backend, 6);
        let theirs = other.table::<u64, Purse>().unwrap();
        other.run(|tx| theirs.put(tx, &1, purse(50))).await.unwrap();
        other.stop().await;
        let mut seen = Vec::new();
        let writing = db.run(|tx| {
            let purse = purses.get_or_default(tx, &1)?;
            seen.push(purse.coins);
            purse.coins += 1;
            Ok::<_, Error>(purse.coins)
        });
        let granting = async {
            let (request, have) = global_cache.asked(Mode::Modify).await;
            assert_eq!(have, 3);
            say(&listener, grant(request, Mode::Modify, 9, true));
        };
        let (written, ()) = tokio::join!(writing, granting);
        assert_eq!(written.unwrap(), 51);
    });
}

/// A denied acquire is retried until the deadline and does not block other records.
#[test]
fn denied_acquire_is_retried_independently() {
    paused(async {
        let (db, global_cache, listener) = provider(&backend());
        let purses = db.table::<u64, Purse>().unwrap();
        let stuck = tokio::spawn({
            let (db, purses) = (db.clone(), purses.clone());
            async move { db.run(|tx| purses.get(tx, &1)).await }
        });
        let (request, _) = global_cache.asked(Mode::Share).await;
        let denied = |request| FromArbiter::Denied {
            request,
            code: wire::code::TIMEOUT.number,
            retry_after: Span::millis(1),
        };
        say(&listener, denied(request));
        let (request, _) = global_cache.asked(Mode::Share).await;
        let other = async {
            let (request, _) = global_cache.asked(Mode::Share).await;
            say(&listener, grant(request, Mode::Share, 1, true));
        };
        let (read, ()) = tokio::join!(db.run(|tx| purses.get(tx, &2)), other);
        assert_eq!(read.unwrap(), None);
        say(&listener, grant(request, Mode::Share, 2, true));
        assert_eq!(stuck.await.unwrap().unwrap(), None);
    });
}

/// A reduce for an earlier grant does not affect a later one, and each reduce gets one response.
#[test]
fn late_reduces_are_ignored_or_confirmed_once() {
    paused(async {
        let (db, global_cache, listener) = provider(&backend());
        let purses = db.table::<u64, Purse>().unwrap();
        let writing = async {
            let (request, _) = global_cache.asked(Mode::Modify).await;
            say(&listener, grant(request, Mode::Modify, 5, true));
        };
        let (put, ()) = tokio::join!(db.run(|tx| purses.put(tx, &1, purse(1))), writing);
        put.unwrap();
        let record = base::hash::wide(&[&1_u32.to_be_bytes()[..], &1_u64.to_be_bytes()].concat());
        let reduce = |seq, to| FromArbiter::Reduce { record, seq, to, within: Span::secs(2) };
        say(&listener, reduce(4, Mode::Invalid));
        db.run(|tx| purses.put(tx, &1, purse(2))).await.unwrap();
        assert!(global_cache.is_silent());
        say(&listener, reduce(5, Mode::Share));
        let flushed = ToArbiter::Reduced { record, seq: 5, to: Mode::Share, flushed: 2 };
        assert_eq!(global_cache.word().await, flushed);
        say(&listener, reduce(5, Mode::Share));
        assert_eq!(global_cache.word().await, flushed);
        // Nothing of it is usable when the session is over.
        listener.lost();
        assert!(!db.status().leased);
        assert!(db.run(|tx| purses.get(tx, &1)).await.is_err());
        let unknown = reduce(1, Mode::Invalid);
        say(&listener, unknown);
        while !matches!(global_cache.word().await, ToArbiter::Reduced { to: Mode::Invalid, .. }) {}
    });
}

/// Another provider wants the record before it is loaded here. Giving it up unused would let both wait forever.
#[tokio::test]
async fn grant_serves_its_hold_before_a_reduce() {
    let (db, global_cache, listener) = provider(&backend());
    let purses = db.table::<u64, Purse>().unwrap();
    db.registered().await.unwrap();
    let record = base::hash::wide(&[&1_u32.to_be_bytes()[..], &1_u64.to_be_bytes()].concat());
    let granting = async {
        let (request, _) = global_cache.asked(Mode::Modify).await;
        say(&listener, grant(request, Mode::Modify, 5, true));
        say(&listener, FromArbiter::Reduce { record, seq: 5, to: Mode::Invalid, within: Span::secs(2) });
    };
    let (hold, ()) = tokio::join!(purses.hold(&1, Duration::from_secs(10)), granting);
    let hold = hold.unwrap();
    assert!(global_cache.is_silent() && purses.try_hold(&1).is_none());
    drop(hold);
    assert!(matches!(global_cache.word().await, ToArbiter::Reduced { seq: 5, to: Mode::Invalid, .. }));
}

/// Without a lease nothing is committed, and nothing is answered that was only read; with the next one all goes on.
///
/// Holds: Z-59.
#[test]
fn without_a_lease_nothing_is_committed() {
    paused(async {
        let (db, global_cache, listener) = provider(&backend());
        let purses = db.table::<u64, Purse>().unwrap();
        let granting = async {
            let (request, _) = global_cache.asked(Mode::Modify).await;
            say(&listener, grant(request, Mode::Modify, 1, true));
        };
        let (put, ()) = tokio::join!(db.run(|tx| purses.put(tx, &1, purse(1))), granting);
        put.unwrap();
        // Sleep: the paused clock is still at zero, and must pass the end of the lease.
        tokio::time::sleep(Duration::from_millis(1)).await;
        listener.extended(Mono(1));
        listener.released();
        assert_eq!(db.run(|tx| purses.put(tx, &1, purse(2))).await, Err(Error::NoLease));
        assert_eq!(db.run(|tx| purses.get(tx, &1)).await, Err(Error::NoLease));
        let waiting = tokio::spawn({
            let (db, purses) = (db.clone(), purses.clone());
            async move { db.run(|tx| purses.get(tx, &1)).await }
        });
        tokio::time::timeout(Duration::from_millis(1), std::future::pending::<()>()).await.unwrap_err();
        listener.extended(Mono(u64::MAX));
        assert_eq!(waiting.await.unwrap().unwrap().unwrap().coins, 1);
    });
}

/// An evicted holder's fence is raised before the next holder loads the record.
#[tokio::test]
async fn evicted_holder_is_fenced_before_load() {
    let backend = backend();
    let (other, late) = (NodeId::new("game-2").unwrap(), Fence::new(Epoch(1), 7));
    let write = |csn, coins| {
        let granted = Granted { epoch: Epoch(1), seq: csn };
        let value = Some(purse(coins).encode_to_vec().into());
        let key = Bytes::copy_from_slice(&1_u64.to_be_bytes());
        let change = Change { table: tables::TableId(1), key, granted, version: csn, value };
        let (first, node) = (Csn(csn), other.clone());
        backend.apply(Batch { node, fence: late, first, last: first, changes: vec![change] })
    };
    write(1, 5).await.unwrap();
    let (db, global_cache, listener) = provider(&backend);
    let purses = db.table::<u64, Purse>().unwrap();
    let granting = async {
        let (request, _) = global_cache.asked(Mode::Share).await;
        let evicted = vec![Evicted { node: Some(other.clone()), below: late.next() }];
        let (mode, seq) = (Mode::Share, 9);
        say(
            &listener,
            FromArbiter::Granted { request, mode, seq, must_reload: true, version_min: 0, evicted },
        );
    };
    let (read, ()) = tokio::join!(db.run(|tx| purses.get(tx, &1)), granting);
    assert_eq!(read.unwrap().unwrap().coins, 5);
    let refused = write(2, 6).await;
    assert!(matches!(refused, Err(BackendError::Fenced { .. })), "{refused:?}");
}

/// A fenced provider drops all records and abandons its session. Its unflushed commits count as lost.
#[tokio::test]
async fn fenced_provider_drops_all_records() {
    let backend = backend();
    let (db, global_cache, listener) = provider(&backend);
    let purses = db.table::<u64, Purse>().unwrap();
    let granting = async {
        let (request, _) = global_cache.asked(Mode::Modify).await;
        say(&listener, grant(request, Mode::Modify, 1, true));
    };
    let options = Options { durability: tables::Durability::Sync, ..Options::default() };
    let (put, ()) = tokio::join!(db.run_with(options, |tx| purses.put(tx, &1, purse(1))), granting);
    put.unwrap();
    backend.raise_fence(Some(NodeId::new("game-1").unwrap()), Fence::new(Epoch(1), 2)).await.unwrap();
    assert_eq!(db.run_with(options, |tx| purses.put(tx, &1, purse(2))).await, Err(Error::Unknown));
    // The waiting transaction is notified first.
    tokio::time::timeout(Duration::from_secs(10), global_cache.abandoned()).await.unwrap();
    let status = db.status();
    assert!(status.refused == 1 && !status.leased, "{status:?}");
    // The rejected version is not reported as flushed.
    let record = base::hash::wide(&[&1_u32.to_be_bytes()[..], &1_u64.to_be_bytes()].concat());
    say(&listener, FromArbiter::Reduce { record, seq: 1, to: Mode::Invalid, within: Span::secs(2) });
    assert_eq!(
        global_cache.word().await,
        ToArbiter::Reduced { record, seq: 1, to: Mode::Invalid, flushed: 0 }
    );
    assert_eq!(backend.load(tables::TableId(1), &1_u64.to_be_bytes()).await.unwrap().map(|_| ()), Some(()));
}

/// A refusal for longer than a transaction may take ends it at once, also when it takes its records in order.
#[tokio::test]
async fn long_denial_fails_the_transaction_at_once() {
    let (db, global_cache, listener) = provider(&backend());
    let purses = db.table::<u64, Purse>().unwrap();
    let options = Options { timeout: Span::secs(30), ..Options::default() };
    let running = db.run_with(options, |tx| purses.put(tx, &1, purse(1)));
    let refusing = async {
        // It keeps losing its grant until it falls back to ordered acquisition.
        for seq in 1..=3 {
            let (request, _) = global_cache.asked(Mode::Modify).await;
            say(&listener, grant(request, Mode::Modify, seq, true));
            listener.lost();
            listener.opened(Epoch(1), Fence::new(Epoch(1), 1 + seq), Mono(u64::MAX));
        }
        loop {
            let (request, _) = global_cache.asked(Mode::Modify).await;
            let (code, retry_after) = (wire::code::WARMING.number, Span::secs(60));
            say(&listener, FromArbiter::Denied { request, code, retry_after });
        }
    };
    let refused = tokio::select! {
        refused = running => refused,
        () = refusing => unreachable!(),
    };
    assert!(matches!(refused, Err(Error::Denied { .. })), "{refused:?}");
}
