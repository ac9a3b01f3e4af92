//! The global cache as a process: discovery, crashes while providers hold records, and operator queries.

use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use base::{Epoch, NodeId};
use net::hello::{HelloError, LocalIdentity, Role};
use serde_json::Value;
use wire::cache::message::Welcome;
use wire::cache::mode;

use super::world::{GLOBAL_CACHE, SERVICE_MANAGER, World, ready};
use crate::holder::{FromCache, Holder};
use crate::process::{PATIENCE, Process, addr_after, output};

const RENEW: Duration = Duration::from_millis(200);
const EVICTION: Duration = Duration::from_secs(3);
/// A lease that is over soon.
const LEASE: [&str; 5] = [
    "global_cache.renew=200ms",
    "global_cache.self_release=600ms",
    "global_cache.flush=300ms",
    "global_cache.ping=50ms",
    "global_cache.eviction=3s",
];
const KEY: &[u8] = b"\0\0\0\x07role/1";
const OTHER: &[u8] = b"\0\0\0\x07role/2";

fn json(args: &[&str]) -> Value {
    let (code, out, err) = output(args);
    assert_eq!(code, 0, "{args:?}: {out}{err}");
    serde_json::from_str(&out).unwrap()
}

/// The global cache's address, as registered at the service manager.
fn found(world: &World) -> String {
    let nodes = json(&["topology", "--json", "--ops", world.ops(SERVICE_MANAGER)]);
    let global_cache = nodes.as_array().unwrap().iter().find(|node| node["role"] == "arbiter").unwrap();
    assert_eq!(global_cache["services"][0]["name"], "arbiter");
    global_cache["services"][0]["address"].as_str().unwrap().to_owned()
}

/// A provider of the cluster, by its certificate.
async fn holder(world: &World, addr: &str, node: &str) -> Result<Holder, HelloError> {
    let role = if node.starts_with("linkd") { Role::Linkd } else { Role::Provider };
    let id = NodeId::new(node).unwrap();
    let proven = world.proven(role, &id);
    let ours = LocalIdentity { cluster: "isles".into(), node: id, role, epoch: Epoch(1), worker: 0 };
    Holder::dial(addr, &proven, &ours).await
}

async fn logged_in(world: &World, node: &str) -> (Holder, Welcome) {
    logged_in_at(world, &found(world), node).await
}

async fn logged_in_at(world: &World, addr: &str, node: &str) -> (Holder, Welcome) {
    let holder = holder(world, addr, node).await.unwrap();
    let welcome = holder.login().await.unwrap();
    (holder, welcome)
}

/// Receives the next message while renewing the lease.
async fn receive(holder: &mut Holder) -> FromCache {
    loop {
        tokio::select! {
            biased;
            receive = holder.receive() => return receive,
            // Sleep: renewals have their own pace.
            () = tokio::time::sleep(RENEW) => holder.renew().await.map(drop).unwrap(),
        }
    }
}

fn start(world: &World) -> [Process; 2] {
    [SERVICE_MANAGER, GLOBAL_CACHE].map(|node| {
        let mut process = world.start(node);
        process.wait_for(&ready(node));
        process
    })
}

fn short() -> World {
    let mut world = World::new();
    LEASE.iter().for_each(|setting| world.set(GLOBAL_CACHE, setting));
    world
}

/// After a crash it grants nothing while earlier grants may still be in use. A holder that reasserts its
/// record keeps it.
///
/// Holds: Z-50, H-09.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_global_cache_waits_out_its_grace() {
    let world = short();
    let [_service_manager, mut global_cache] = start(&world);
    let (mut a, before) = logged_in(&world, "game-1").await;
    // The first start has its grace, too.
    let granted = loop {
        a.ask(1, mode::MODIFY, KEY);
        match a.receive().await {
            FromCache::Grant(grant) => break grant,
            FromCache::Deny(code) => assert_eq!(code, "WARMING"),
            other => panic!("{other:?}"),
        }
        a.renew().await.unwrap();
    };
    assert_eq!(granted.mode, mode::MODIFY);

    global_cache.signal("KILL");
    let died = Instant::now();
    assert!(!global_cache.end().success());
    let mut global_cache = world.start(GLOBAL_CACHE);
    let line = global_cache.wait_for(&ready(GLOBAL_CACHE));
    assert!(line.contains("grants in 3 s"), "{line}");
    // Querying the service manager would use up part of the grace period.
    let addr = addr_after(&line, "providers on ");
    let (mut a, after) = logged_in_at(&world, &addr, "game-1").await;
    assert!(after.fresh && after.epoch > before.epoch && after.opens_after_ms > 0, "{after:?}");
    a.reassert(KEY);
    let FromCache::Held(held) = a.receive().await else { panic!("not held") };
    assert!(held.seq > 0);

    let (mut b, _) = logged_in_at(&world, &addr, "game-2").await;
    let mut denied = 0;
    loop {
        b.ask(1, mode::MODIFY, OTHER);
        match b.receive().await {
            FromCache::Grant(_) => break,
            FromCache::Deny(code) => assert_eq!(code, "WARMING"),
            other => panic!("{other:?}"),
        }
        denied += 1;
        assert!(died.elapsed() < PATIENCE, "it never opens");
        a.renew().await.unwrap();
        b.renew().await.unwrap();
    }
    assert!(denied > 0 && died.elapsed() >= EVICTION, "granted {:?} after the kill", died.elapsed());
    // A reasserted record is not granted to another provider until its holder releases it.
    b.ask(2, mode::MODIFY, KEY);
    let FromCache::Reduce(reduce) = a.receive().await else { panic!("no Reduce arrived") };
    assert_eq!(reduce.seq, held.seq);
    a.reduced(KEY, reduce.seq, mode::INVALID);
    assert!(matches!(b.receive().await, FromCache::Grant(grant) if grant.request == 2));
}

/// A provider loses its records only after the eviction timeout.
///
/// Holds: Z-50.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unresponsive_provider_is_evicted_on_time() {
    let mut world = short();
    world.set(GLOBAL_CACHE, "global_cache.grace=0s");
    let _nodes = start(&world);
    let addr = found(&world);
    let (mut a, _) = logged_in_at(&world, &addr, "game-1").await;
    let (mut b, _) = logged_in_at(&world, &addr, "game-2").await;
    let last_message = Instant::now();
    a.renew().await.unwrap();
    a.modify(1, KEY).await;
    let mut request = 0;
    loop {
        request += 1;
        b.ask(request, mode::MODIFY, KEY);
        match receive(&mut b).await {
            FromCache::Grant(_) => break,
            FromCache::Deny(code) => assert_eq!(code, "TIMEOUT"),
            other => panic!("{other:?}"),
        }
    }
    assert!(last_message.elapsed() >= EVICTION, "evicted after {:?}", last_message.elapsed());
    b.renew().await.unwrap();
    assert!(a.renew().await.is_err(), "it has no session any more");
    let status = world.status(GLOBAL_CACHE);
    assert!(status["counts"]["evicted"].as_u64().unwrap() >= 1, "{status}");
}

/// A peer needs a provider certificate that matches its hello.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn global_cache_accepts_only_providers() {
    let world = World::new();
    let _nodes = start(&world);
    let addr = found(&world);
    let refused = |result: Result<Holder, HelloError>| match result.map(|_| ()).unwrap_err() {
        HelloError::RefusedByPeer(refusal) => wire::Code::find(refusal.code).unwrap().name,
        other => panic!("{other}"),
    };
    assert_eq!(refused(holder(&world, &addr, "linkd-1").await), "ROLE_VIOLATION");
    let (two, one) = (NodeId::new("game-2").unwrap(), NodeId::new("game-1").unwrap());
    let ours = LocalIdentity {
        cluster: "isles".into(),
        node: one,
        role: Role::Provider,
        epoch: Epoch(1),
        worker: 0,
    };
    let in_anothers_name = Holder::dial(&addr, &world.proven(Role::Provider, &two), &ours).await;
    assert_eq!(refused(in_anothers_name), "IDENTITY_MISMATCH");
    assert!(Holder::dial(&addr, &net::Security::Insecure, &ours).await.is_err(), "plaintext was accepted");
    holder(&world, &addr, "game-1").await.unwrap().login().await.unwrap();
}

/// A second instance with the same id is refused. A graceful stop sends a goodbye and frees the id
/// immediately.
///
/// Holds: H-10, BI-112, Z-66.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn global_cache_id_is_exclusive_until_it_stops() {
    let world = World::new();
    let [mut service_manager, mut global_cache] = start(&world);
    let mut second = Process::spawn_with_log(world.beside(GLOBAL_CACHE));
    assert_eq!(second.end().code(), Some(1), "{:#?}", second.seen);
    assert!(second.output().iter().any(|line| line.contains("already running")), "{:#?}", second.seen);
    let log = second.output().join("\n");
    assert!(!log.contains('\u{1b}'), "a log that goes to no terminal has colours: {log:?}");
    let (a, _) = logged_in(&world, "game-1").await;
    global_cache.signal("TERM");
    let ended = tokio::time::timeout(PATIENCE, a.ended).await.unwrap().unwrap();
    assert!(ended.contains("the global cache is shutting down"), "{ended}");
    assert_eq!(global_cache.end().code(), Some(0), "{:#?}", global_cache.seen);
    let mut again = world.start(GLOBAL_CACHE);
    let line = again.wait_for(&ready(GLOBAL_CACHE));
    service_manager.signal("TERM");
    assert!(service_manager.end().success());
    // It serves and stops normally without a service manager.
    let addr = addr_after(&line, "providers on ");
    logged_in_at(&world, &addr, "game-1").await;
    again.signal("TERM");
    assert_eq!(again.end().code(), Some(0), "{:#?}", again.seen);
}

/// An instance that was frozen while a newer one was admitted exits with an error when it resumes.
///
/// Holds: H-10.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn superseded_global_cache_exits_with_an_error() {
    let mut world = World::new();
    world.set(SERVICE_MANAGER, "service_manager.heartbeat=300ms");
    world.set(SERVICE_MANAGER, "service_manager.ttl=1s");
    let [_service_manager, mut frozen] = start(&world);
    frozen.signal("STOP");
    let mut other = loop {
        // Admitted once the lease of the frozen one is over, and refused before.
        let mut other = Process::spawn_with_log(world.beside(GLOBAL_CACHE));
        match other.find(&ready(GLOBAL_CACHE), servers::PATIENCE) {
            Ok(_) => break other,
            Err(error) => assert_eq!(error, RecvTimeoutError::Disconnected, "{:#?}", other.seen),
        }
    };
    other.signal("KILL");
    other.end();
    frozen.signal("CONT");
    assert_eq!(frozen.end().code(), Some(1), "{:#?}", frozen.seen);
    assert!(
        frozen.seen.iter().any(|line| line.contains("superseded by a newer instance")),
        "{:#?}",
        frozen.seen
    );
}

/// Any node's ops port can be used.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operators_see_which_records_are_contended() {
    let mut world = World::new();
    world.set(GLOBAL_CACHE, "global_cache.grace=0s");
    // No lease is renewed during the queries.
    world.set(GLOBAL_CACHE, "global_cache.eviction=120s");
    let _nodes = start(&world);
    let ops = world.ops(SERVICE_MANAGER);
    let (mut a, _) = logged_in(&world, "game-1").await;
    let (b, _) = logged_in(&world, "game-2").await;
    let held = a.modify(1, KEY).await;
    assert_eq!(json(&["locks", "top", "--json", "--ops", ops]), serde_json::json!([]));
    b.ask(1, mode::SHARE, KEY);
    let FromCache::Reduce(_) = a.receive().await else { panic!("no Reduce arrived") };
    let (code, out, err) = output(&["lookup", "record", "7", "role/1", "--ops", ops]);
    assert_eq!(code, 0, "{err}");
    assert!(out.starts_with("7 role/1  modify at game-1, 1 waiting, reported by global-cache-1"), "{out}");
    assert!(out.contains("game-2               waits for share"), "{out}");
    let locks = json(&["locks", "top", "--json", "--ops", world.ops(GLOBAL_CACHE)]);
    assert_eq!(
        (&locks[0]["table"], &locks[0]["key"], &locks[0]["mode"]),
        (&7.into(), &"role/1".into(), &"modify".into())
    );
    let bytes = json(&["lookup", "record", "7", "0x726f6c652f31", "--json", "--ops", ops]);
    assert_eq!(bytes["holders"][0]["seq"], held.seq.to_string());
    let (code, out, _) = output(&["locks", "top", "--ops", ops]);
    assert!(code == 0 && out.contains("/s  7 role/1") && out.ends_with("1 record\n"), "{out}");
    let (code, out, _) = output(&["status", "--ops", ops]);
    assert!(code == 0 && out.contains(" global-cache ") && out.contains("sessions 2  records 1"), "{out}");
    // One of 1,024 bytes with its table is a key, one of 1,025 is none.
    for (bytes, expected) in [(1_020, 0), (1_021, 3)] {
        let key = "k".repeat(bytes);
        let (code, _, err) = output(&["lookup", "record", "7", &key, "--ops", ops]);
        assert!(code == expected && err.contains("1024 bytes") == (expected == 3), "{bytes}: {code} {err}");
    }
    for args in [["lookup", "record", "7", "0x0"], ["locks", "top", "--count", "101"]] {
        assert_eq!(output(&args).0, 2, "{args:?}");
    }
}

#[tokio::test]
async fn lock_queries_report_a_missing_global_cache() {
    let world = World::new();
    let mut service_manager = world.start(SERVICE_MANAGER);
    service_manager.wait_for(&ready(SERVICE_MANAGER));
    for args in [&["locks", "top"][..], &["lookup", "record", "7", "role/1"]] {
        let (code, _, err) = output(&[args, &["--ops", world.ops(SERVICE_MANAGER)]].concat());
        assert!(code == 3 && err.contains("no global cache"), "{code}: {err}");
    }
}
