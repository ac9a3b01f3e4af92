//! Starting and stopping a mesh.

use std::net::SocketAddr;
use std::time::Duration;

use mesh::{Config, Env, Error, Failure, Mesh, Service};
use net::{Network, Security};
use node::Placement;
use servers::PATIENCE;
use tokio::sync::watch;
use tokio::time::Instant;
use wire::code;

use crate::net::Net;
use crate::nodes::{config, env, online, room};
use crate::nodes::{here, start, until};

/// A mesh on threads and real sockets.
async fn threaded(name: &str, peers: Vec<SocketAddr>) -> Mesh {
    let peers = peers.iter().map(ToString::to_string).collect();
    let config = Config { peers, ..config(net::port::reserve().unwrap().port(), &[]) };
    let env = Env { security: Security::Insecure, ..env(name, 1) };
    Mesh::start(Network::tcp(), Placement::Threads, &config, env, ()).await.unwrap()
}

/// A room with a method `wait`, which counts its calls and never returns.
fn waiting_room(name: &'static str, calls: &watch::Sender<u32>) -> Service {
    let calls = calls.clone();
    room(name).method("wait", move |(): ()| {
        let calls = calls.clone();
        async move {
            calls.send_modify(|count| *count += 1);
            std::future::pending::<Result<(), Failure>>().await
        }
    })
}

/// Holds: C-36.
#[tokio::test(start_paused = true)]
async fn stop_wakes_callers_within_100_ms() {
    here(async {
        let net = Net::default();
        let (calls, mut waiting) = watch::channel(0);
        let a = start(&net, "a", 1, 1, &[2]).await;
        let b = start(&net, "b", 1, 2, &[]).await;
        let _there = b.services().register("room", waiting_room("b", &calls)).unwrap();
        until(&a, |a| a.query("room").len() == 1).await;
        let _here = a.services().register("room", waiting_room("a", &calls)).unwrap();

        let callers = ["a:room", "b:room"].map(|target| {
            let mesh = a.clone();
            tokio::task::spawn_local(async move {
                let result = mesh.call::<_, ()>(target, "wait", &(), PATIENCE).await;
                (result, Instant::now())
            })
        });
        tokio::time::timeout(PATIENCE, waiting.wait_for(|count| *count == 2)).await.unwrap().unwrap();

        let stopped = Instant::now();
        a.stop().await;
        for caller in callers {
            let (result, woken) = caller.await.unwrap();
            assert_eq!(result, Err(Error::Stopped));
            assert!(woken - stopped <= Duration::from_millis(100), "{:?}", woken - stopped);
        }
    })
    .await;
}

/// A stop wakes waiting tasks and threads, leaves nothing running, and is idempotent.
/// Holds: C-13, C-36.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stop_wakes_every_waiting_caller() {
    let (calls, mut waiting) = watch::channel(0);
    let b = threaded("b", vec![]).await;
    let a = threaded("a", vec![b.addr()]).await;
    let _there = b.services().register("room", waiting_room("b", &calls)).unwrap();
    online(&a, "b").await;
    // A node is online before its list of services arrives.
    until(&a, |a| a.query("room").len() == 1).await;
    let _here = a.services().register("room", waiting_room("a", &calls)).unwrap();
    let blocked: Vec<_> = ["b:room", "a:room"]
        .map(|target| {
            let mesh = a.clone();
            std::thread::spawn(move || {
                let echo: Result<String, Error> = mesh.call_blocking(target, "echo", "hi", PATIENCE);
                assert_eq!(echo, Ok(format!("{}: hi", &target[..1])));
                mesh.call_blocking::<_, ()>(target, "wait", &(), PATIENCE)
            })
        })
        .into();
    let mesh = a.clone();
    let task = tokio::spawn(async move { mesh.call::<_, ()>("b:room", "wait", &(), PATIENCE).await });
    tokio::time::timeout(PATIENCE, waiting.wait_for(|count| *count == 3)).await.unwrap().unwrap();

    a.stop().await;
    let mut woken = vec![task.await.unwrap()];
    for thread in blocked {
        woken.push(tokio::task::spawn_blocking(move || thread.join().unwrap()).await.unwrap());
    }
    for result in woken {
        assert_eq!(result, Err(Error::Stopped));
    }
    assert_eq!(Error::Stopped.code(), code::SHUTTING_DOWN.number);
    a.stop().await;
    assert_eq!(a.send("b:room", "echo", "x"), Err(Error::Stopped));
    assert_eq!((a.nodes(), a.reach(b.node()).is_err()), (vec![], true));
    // Its port is free again.
    assert!(std::net::TcpListener::bind(a.addr()).is_ok());
    b.stop().await;
}

/// A service may be registered before the mesh thread subscribes to changes.
///
/// Holds: C-18, C-19.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn service_registered_right_after_start_is_seen() {
    let mut started = Vec::new();
    for _ in 0..200 {
        let b = threaded("b", vec![]).await;
        let offered = b.services().register("room", room("b")).unwrap();
        started.push((b, offered));
    }
    for (b, _offered) in &started {
        let a = threaded("a", vec![b.addr()]).await;
        until(&a, |a| a.query("room").len() == 1).await;
        a.stop().await;
    }
    for (b, offered) in started {
        drop(offered);
        b.stop().await;
    }
}

/// Holds: C-03.
#[tokio::test(start_paused = true)]
async fn invalid_settings_prevent_the_start() {
    here(async {
        let net = Net::default();
        let a = start(&net, "a", 1, 1, &[]).await;
        let refused = async |config: Config, env: Env| {
            let started = Mesh::start(net.network(), Placement::Here, &config, env, ()).await;
            started.err().map(|error| error.to_string()).unwrap_or_default()
        };
        let busy = refused(config(1, &[]), env("b", 1)).await;
        assert_eq!(busy, "mesh.listen: 127.0.0.1:1 is in use");
        let twice = refused(config(2, &[3, 3]), env("b", 1)).await;
        assert_eq!(twice, "mesh.peers: 127.0.0.1:3 is listed twice");
        assert!(refused(Config::default(), env("b", 1)).await.starts_with("mesh.listen: not set"));
        let anywhere = Config { listen: Some("0.0.0.0:7".parse().unwrap()), ..Config::default() };
        let insecure = Env { security: Security::Insecure, ..env("b", 1) };
        assert!(refused(anywhere, insecure).await.starts_with("mesh.listen: 0.0.0.0:7 is not loopback"));
        assert_eq!(refused(config(2, &[]), env("b", 0)).await, "the node has no epoch yet");
        a.stop().await;
        // A port is free once its mesh has stopped.
        start(&net, "b", 1, 1, &[]).await.stop().await;
    })
    .await;
}
