//! Handover of records between providers.

use wire::cache::{self, message, mode};

use crate::world::{Provider, Received, TIMEOUT, config, global_cache, within};

/// Holds: Z-48, Z-50, Z-51.
#[tokio::test]
async fn record_is_granted_after_reduce() {
    let global_cache = global_cache(&config()).await;
    let mut a = Provider::join(&global_cache, "game-1", 1).await;
    let mut b = Provider::join(&global_cache, "game-2", 2).await;
    let first = a.modify(1, b"role/1").await;
    assert_eq!((first.request, first.mode, first.must_reload), (1, mode::MODIFY, 1));
    b.ask(9, mode::SHARE, 0, b"role/1");
    let Received::Reduce(reduce) = a.recv().await else { panic!("expected a Reduce") };
    assert_eq!((reduce.record, reduce.seq, reduce.to), (cache::record(b"role/1"), first.seq, mode::SHARE));
    a.reduced(b"role/1", reduce.seq, mode::SHARE, 40);
    let second = b.granted().await;
    assert_eq!((second.request, second.mode, second.version_min), (9, mode::SHARE, 40));
    assert!(second.seq > first.seq);
    // Other records are unaffected.
    assert_eq!(b.modify(10, b"role/2").await.mode, mode::MODIFY);
    within(global_cache.statuses().wait_for(|status| (status.sessions, status.keys) == (2, 2)))
        .await
        .unwrap();
}

/// It keeps its session and grants, and receives the Reduces that it missed.
///
/// Holds: Z-53.
#[tokio::test]
async fn reconnecting_provider_loses_nothing() {
    let global_cache = global_cache(&config()).await;
    let mut a = Provider::join(&global_cache, "game-1", 1).await;
    let mut b = Provider::join(&global_cache, "game-2", 2).await;
    let first = a.modify(1, b"role/1").await;
    a.link.outbox.close();
    within(&mut a.ended).await.unwrap();
    b.ask(9, mode::MODIFY, 0, b"role/1");
    let mut a = Provider::dial(&global_cache, "game-1", 1).await;
    let welcome = a.login(Vec::new()).await.unwrap();
    assert_eq!((welcome.fresh, welcome.epoch), (false, 7));
    // The Reduce arrives whether the acquire came before or after the reconnect.
    let Received::Reduce(reduce) = a.recv().await else { panic!("expected a Reduce") };
    assert_eq!(reduce.seq, first.seq);
    a.reduced(b"role/1", reduce.seq, mode::INVALID, 41);
    assert_eq!(b.granted().await.version_min, 41);
    a.link.call::<message::Done>(cache::RENEW, &message::Done {}, TIMEOUT).await.unwrap();
}

/// Holds: Z-61.
#[tokio::test]
async fn new_incarnation_replaces_and_fences_the_old() {
    let global_cache = global_cache(&config()).await;
    let mut before = Provider::join(&global_cache, "game-1", 1).await;
    before.modify(1, b"role/1").await;
    let after = Provider::dial(&global_cache, "game-1", 2).await;
    let welcome = after.login(Vec::new()).await.unwrap();
    assert!(welcome.fresh);
    assert!(within(before.ended).await.unwrap().contains("log in again"));
    let mut b = Provider::join(&global_cache, "game-2", 3).await;
    b.ask(1, mode::MODIFY, 0, b"role/1");
    let Received::Grant(_, evicted) = b.recv().await else { panic!("not granted") };
    let of = |node: &str| evicted.iter().find(|one| one.node == node).map(|one| (one.epoch, one.session));
    assert_eq!((of("game-1"), of("")), (Some((7, welcome.session)), Some((7, 0))));
}

/// Nothing new is granted during the grace period.
#[tokio::test]
async fn reasserted_grant_is_kept() {
    let config = global_cache::Config { grace: None, ..config() };
    let global_cache = global_cache(&config).await;
    let mut a = Provider::join(&global_cache, "game-1", 1).await;
    let held = cache::Held { record: cache::record(b"role/1"), mode: mode::MODIFY, seq: 0 };
    a.link.notice(cache::REASSERT, &[], &held.encode()).unwrap();
    let Received::Held(held) = a.recv().await else { panic!("not held") };
    assert!(held.seq > 0);
    a.ask(1, mode::SHARE, 0, b"role/2");
    assert_eq!(a.denied().await, (1, "WARMING"));
}

#[tokio::test]
async fn bye_frees_grants_and_stop_sends_goodbye() {
    let global_cache = global_cache(&config()).await;
    let mut a = Provider::join(&global_cache, "game-1", 1).await;
    let mut b = Provider::join(&global_cache, "game-2", 2).await;
    a.modify(1, b"role/1").await;
    a.link.call::<message::Done>(cache::BYE, &message::Done {}, TIMEOUT).await.unwrap();
    assert_eq!(b.modify(1, b"role/1").await.mode, mode::MODIFY);
    within(global_cache.stop()).await;
    assert!(within(b.ended).await.unwrap().contains("the global cache is shutting down"));
}

/// The value of another grant is never relayed, and neither is an oversized one.
#[tokio::test]
async fn grant_carries_only_the_value_of_its_reduce() {
    let global_cache = global_cache(&config()).await;
    let mut a = Provider::join(&global_cache, "game-1", 1).await;
    let mut b = Provider::join(&global_cache, "game-2", 2).await;
    let max = cache::PASSED_BYTES_MAX;
    for (key, sent_bytes, relayed_bytes) in [(b"1", max, max), (b"2", 0, 0), (b"3", max + 1, 0)] {
        let held = a.modify(1, key).await;
        b.ask(2, mode::MODIFY, 0, key);
        assert!(matches!(a.recv().await, Received::Reduce(_)));
        a.pass(key, held.seq - 1, b"stale");
        a.pass(key, held.seq, &vec![7; sent_bytes]);
        assert_eq!(b.granted_value().await, vec![7; relayed_bytes]);
    }
}

/// A session counts until it ends, even without a connection.
#[tokio::test]
async fn log_needs_every_session_to_apply_logs() {
    let global_cache = global_cache(&config()).await;
    let renew = async |provider: &Provider, applies_logs| {
        let support: message::LogSupport = provider
            .link
            .call(cache::RENEW, &message::Renewal { applies_logs, schema: None }, TIMEOUT)
            .await
            .unwrap();
        support.all_apply
    };
    let new = Provider::join(&global_cache, "game-1", 1).await;
    assert!(renew(&new, true).await);
    let old = Provider::join(&global_cache, "game-2", 2).await;
    assert!(!renew(&new, true).await);
    renew(&old, false).await;
    assert!(!renew(&new, true).await);
    old.link.goodbye(&wire::code::SHUTTING_DOWN, "");
    within(old.ended).await.unwrap();
    assert!(!renew(&new, true).await);
    let old = Provider::join(&global_cache, "game-2", 2).await;
    old.link.call::<message::Done>(cache::BYE, &message::Done {}, TIMEOUT).await.unwrap();
    assert!(renew(&new, true).await);
}
