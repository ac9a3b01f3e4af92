//! Connections: discovery, status and failures.

use std::time::Duration;

use mesh::{Config, Dial, Error, Mesh, State};
use node::Placement;
use tokio::time::Instant;
use wire::code;

use crate::net::Net;
use crate::nodes::{SECOND, at, config, env, here, id, online, room, shown, start, state, until};

/// Holds: C-11, C-05, C-09.
#[tokio::test(start_paused = true)]
async fn nodes_find_each_other_both_ways() {
    here(async {
        let net = Net::default();
        let a = start(&net, "a", 7, 1, &[1, 2, 3]).await;
        assert_eq!((a.nodes(), state(&a, "b")), (vec![], None));
        let started = Instant::now();
        let b = start(&net, "b", u64::MAX, 2, &[1]).await;
        online(&a, "b").await;
        online(&b, "a").await;
        assert!(started.elapsed() <= 2 * SECOND);
        assert_eq!(a.reach(&id("b")).unwrap().peer.epoch.0, u64::MAX);
        let of_b = shown(&a, "b");
        assert_eq!((&of_b["epoch"], &of_b["reconnects"]), (&"18446744073709551615".into(), &"0".into()));
        // The third address has no node, and the first is its own.
        assert_eq!((&a.json()["not_online"], &a.json()["callers"]), (&1.into(), &1.into()));
        assert_eq!(a.json()["never_reached"], serde_json::json!(["127.0.0.1:3"]));
        assert_eq!(net.dials(at(1)), 2, "itself once, and b");
    })
    .await;
}

/// Holds: C-18, C-17.
#[tokio::test(start_paused = true)]
async fn names_come_and_go_within_a_heartbeat() {
    here(async {
        let net = Net::default();
        let b = start(&net, "b", 1, 2, &[]).await;
        let early = b.services().register("early", room("b")).unwrap();
        let (a, c) = (start(&net, "a", 1, 1, &[2]).await, start(&net, "c", 1, 3, &[2]).await);
        for mesh in [&a, &c] {
            online(mesh, "b").await;
            let since = Instant::now();
            until(mesh, |mesh| mesh.query("early") == [id("b")]).await;
            assert_eq!(since.elapsed(), Duration::ZERO, "known at once after a hello");
        }
        let since = Instant::now();
        let late = b.services().register("late", room("b")).unwrap();
        until(&a, |mesh| mesh.query("late") == [id("b")]).await;
        until(&c, |mesh| mesh.query("late") == [id("b")]).await;
        drop((early, late));
        for mesh in [&a, &c] {
            until(mesh, |mesh| mesh.query("late").is_empty() && mesh.query("early").is_empty()).await;
        }
        assert!(since.elapsed() <= SECOND);
        let answer: Result<String, Error> = a.call("b:early", "echo", "x", SECOND).await;
        assert_eq!(answer.unwrap_err().code(), code::SERVICE_NOT_FOUND.number);
    })
    .await;
}

/// When a node is cut off, waiting calls fail within three seconds and new ones immediately, and it
/// reconnects after healing.
/// Holds: C-06, C-22, C-26, C-27.
#[tokio::test(start_paused = true)]
async fn partitioned_node_is_noticed_and_comes_back() {
    here(async {
        let net = Net::default();
        let (a, b) = (start(&net, "a", 1, 1, &[2]).await, start(&net, "b", 1, 2, &[]).await);
        let _room = b.services().register("room", room("b")).unwrap();
        until(&a, |a| !a.query("room").is_empty()).await;
        let caller = a.clone();
        let pending = tokio::task::spawn_local(async move {
            caller.call::<_, ()>("b:room", "never", &(), Duration::from_secs(60)).await
        });
        // Sleep: some beats come and go.
        tokio::time::sleep(Duration::from_millis(2_500)).await;
        net.partition(at(2));
        let partitioned_at = Instant::now();
        let call = || a.call::<_, String>("b:room", "echo", "x", SECOND);
        until(&a, |a| state(a, "b") == Some(State::Suspect)).await;
        let error = call().await.unwrap_err();
        assert_eq!((error.code(), error.outcome_unknown()), (code::NODE_SUSPECT.number, false));
        assert_eq!(pending.await.unwrap(), Err(Error::Lost(id("b"))));
        assert!(partitioned_at.elapsed() <= 3 * SECOND, "{:?}", partitioned_at.elapsed());
        let since = Instant::now();
        assert_eq!(call().await.unwrap_err().code(), code::NODE_OFFLINE.number);
        assert_eq!((since.elapsed(), a.query("room")), (Duration::ZERO, vec![]));
        assert_eq!(a.json()["not_online"], 1);
        net.heal(at(2));
        online(&a, "b").await;
        assert_eq!(call().await, Ok("b: x".to_owned()));
        assert_eq!(shown(&a, "b")["reconnects"], "1");
    })
    .await;
}

/// Holds: C-14, C-38.
#[tokio::test(start_paused = true)]
async fn restart_on_the_same_port_has_a_new_epoch() {
    here(async {
        let net = Net::default();
        let (a, b) = (start(&net, "a", 1, 1, &[2]).await, start(&net, "b", 4, 2, &[1]).await);
        let _old = b.services().register("old", room("b")).unwrap();
        until(&a, |a| !a.query("old").is_empty()).await;
        b.stop().await;
        let again = start(&net, "b", 5, 2, &[1]).await;
        let _new = again.services().register("new", room("b")).unwrap();
        until(&a, |a| !a.query("new").is_empty()).await;
        assert_eq!((a.query("old"), &shown(&a, "b")["epoch"]), (vec![], &"5".into()));
        assert_eq!(
            (&shown(&a, "b")["connections"], &shown(&a, "b")["reconnects"]),
            (&"2".into(), &"1".into())
        );
        // The earlier start is refused when it comes again.
        again.stop().await;
        let stale = start(&net, "b", 4, 2, &[1]).await;
        // Sleep: time for a wrong admission to happen.
        tokio::time::sleep(3 * SECOND).await;
        assert_eq!(state(&a, "b"), Some(State::Offline));
        assert_eq!(a.json()["callers"], 0);
        stale.stop().await;
    })
    .await;
}

/// Holds: C-12.
#[tokio::test(start_paused = true)]
async fn black_hole_address_delays_no_other() {
    here(async {
        let net = Net::default();
        net.partition(at(3));
        let a = start(&net, "a", 1, 1, &[3, 2]).await;
        let started = Instant::now();
        let _b = start(&net, "b", 1, 2, &[]).await;
        online(&a, "b").await;
        assert!(started.elapsed() <= SECOND);
        // Sleep: dials of the black hole come and go, each within its limit.
        tokio::time::sleep(Duration::from_secs(20)).await;
        let dials = net.dials(at(3));
        assert!((9..=11).contains(&dials), "{dials} dials in 20 s");
        assert_eq!(
            (state(&a, "b"), shown(&a, "b")["connections"].as_str()),
            (Some(State::Online), Some("1"))
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn lazy_mesh_dials_on_the_first_call() {
    here(async {
        let net = Net::default();
        let b = start(&net, "b", 1, 2, &[]).await;
        let _room = b.services().register("room", room("b")).unwrap();
        let lazy = Config { dial: Dial::Lazy, ..config(1, &[2]) };
        let a = Mesh::start(net.network(), Placement::Here, &lazy, env("a", 1), ()).await.unwrap();
        // Sleep: an eager one would dial meanwhile.
        tokio::time::sleep(3 * SECOND).await;
        assert_eq!((net.dials(at(2)), &a.json()["not_online"]), (0, &0.into()));
        assert_eq!(a.call("b:room", "echo", "x", SECOND).await, Ok("b: x".to_owned()));
        // A call to an unknown node does not wait.
        let started = Instant::now();
        let answer: Result<(), Error> = a.call("c:room", "echo", "x", 60 * SECOND).await;
        assert_eq!(answer.unwrap_err().code(), code::NODE_NOT_FOUND.number);
        assert_eq!(started.elapsed(), Duration::ZERO);
    })
    .await;
}
