//! Tests of calls: target resolution, results and timing.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use mesh::{Config, Error, Failure, Mesh, Service};
use node::Placement;
use servers::Poll;
use tokio::time::Instant;
use wire::code;

use crate::net::Net;
use crate::nodes::{SECOND, config, env, here, id, online, room, start, until};

type Answer = Result<String, Error>;

async fn two(net: &Net) -> (Mesh, Mesh) {
    let (a, b) = (start(net, "a", 1, 1, &[2]).await, start(net, "b", 1, 2, &[1]).await);
    online(&a, "b").await;
    online(&b, "a").await;
    (a, b)
}

/// A callee's errors come back unchanged, and the mesh's own distinguish a missing node, service and method.
/// Holds: C-23, C-25, C-28, C-29, BI-070.
#[tokio::test(start_paused = true)]
async fn each_cause_keeps_its_own_code() {
    here(async {
        let net = Net::default();
        let (a, b) = two(&net).await;
        let _room = b.services().register("room", room("b")).unwrap();
        until(&a, |a| a.query("room") == [id("b")]).await;
        let echo: Answer = a.call("b:room", "echo", "hi", SECOND).await;
        assert_eq!(echo, Ok("b: hi".into()));
        let failed = |code, text: &str| Err(Error::Failed(Failure::new(code, text)));
        let answer: Answer = a.call("b:room", "fail", &(10_007, "no gold"), SECOND).await;
        assert_eq!(answer, failed(10_007, "no gold"));
        let answer: Answer = a.call("b:room", "fail", &(code::BUSY.number, "so much"), SECOND).await;
        assert_eq!(answer, failed(code::BUSY.number, "so much"));
        let answer: Answer = a.call("b:room", "panic", &(), SECOND).await;
        assert_eq!(answer.unwrap_err().code(), code::EXCEPTION.number);
        let expected = [
            ("x:room", "echo", &code::NODE_NOT_FOUND),
            ("no node:room", "echo", &code::NODE_NOT_FOUND),
            ("b:hall", "echo", &code::SERVICE_NOT_FOUND),
            ("b:", "echo", &code::SERVICE_NOT_FOUND),
            ("room", "echo", &code::SERVICE_NOT_FOUND),
            ("a:room", "echo", &code::SERVICE_NOT_FOUND),
            ("b:room", "sing", &code::METHOD_NOT_FOUND),
            ("b:room", "", &code::DECODE_ERROR),
        ];
        for (target, method, code) in expected {
            let answer: Answer = a.call(target, method, "hi", SECOND).await;
            let error = answer.unwrap_err();
            assert_eq!(error.code(), code.number, "{target} {method}: {error}");
            assert!(!error.outcome_unknown(), "{error}");
        }
        // Arguments that the callee cannot decode.
        let answer: Answer = a.call("b:room", "echo", &7, SECOND).await;
        assert_eq!(answer.unwrap_err().code(), code::DECODE_ERROR.number);
        // A result that the caller cannot decode.
        let answer: Result<u8, Error> = a.call("b:room", "echo", "hi", SECOND).await;
        assert!(matches!(answer, Err(Error::Result(_))), "{answer:?}");
    })
    .await;
}

/// Holds: C-02, C-24, C-25.
#[tokio::test(start_paused = true)]
async fn local_name_wins_and_local_calls_stay_local() {
    here(async {
        let net = Net::default();
        let (a, b) = two(&net).await;
        let _there = b.services().register("room", room("b")).unwrap();
        let _odd = a.services().register("b:room", room("odd")).unwrap();
        let _ours = a.services().register("hall", room("a")).unwrap();
        until(&a, |a| a.query("room") == [id("b")]).await;
        for (target, expected) in [("b:room", "odd: x"), ("hall", "a: x"), ("a:hall", "a: x")] {
            assert_eq!(a.call(target, "echo", "x", SECOND).await, Ok(expected.to_owned()));
        }
        assert_eq!(a.query("hall"), [id("a")]);
        assert_eq!(a.services().names().1.len(), 2, "remote services are not listed as local");
        let panicked: Answer = a.call("hall", "panic", &(), SECOND).await;
        assert_eq!(panicked.unwrap_err().code(), code::EXCEPTION.number);
        assert_eq!(crate::nodes::shown(&a, "b")["messages_out"], "0");
    })
    .await;
}

/// Holds: C-08.
#[tokio::test(start_paused = true)]
async fn operable_methods_take_json() {
    here(async {
        let net = Net::default();
        let (a, b) = two(&net).await;
        let _room = b.services().register("room", room("b")).unwrap();
        until(&a, |a| !a.query("room").is_empty()).await;
        let json = |method: &'static str, text: &'static str| a.call_json("b:room", method, text, SECOND);
        assert_eq!(json("echo", "\"hi\"").await, Ok("\"b: hi\"".to_owned()));
        assert_eq!(json("fail", "[1,\"\"]").await.unwrap_err().code(), code::METHOD_NOT_FOUND.number);
        assert_eq!(json("echo", "\"hi").await.unwrap_err().code(), code::DECODE_ERROR.number);
    })
    .await;
}

/// Counts how many of it are running: a method that was dropped is not.
fn slow(running: &Arc<AtomicUsize>, ms: u64) -> Service {
    struct Gone(Arc<AtomicUsize>);
    impl Drop for Gone {
        fn drop(&mut self) {
            self.0.fetch_sub(1, Ordering::SeqCst);
        }
    }
    let running = running.clone();
    Service::new().method("wait", move |(): ()| {
        let running = running.clone();
        async move {
            running.fetch_add(1, Ordering::SeqCst);
            let _gone = Gone(running);
            // Sleep: the method's work; time is paused.
            tokio::time::sleep(Duration::from_millis(ms)).await;
            Ok(())
        }
    })
}

/// Waits until so many run.
async fn runs(running: &AtomicUsize, count: usize) {
    let check = async || if running.load(Ordering::SeqCst) == count { Ok(()) } else { Err(running) };
    Poll::every_ms(1).within(SECOND).until(&format!("{count} calls run"), check).await;
}

/// A caller that gives up, or is gone, ends the method where it waits.
/// Holds: C-32, C-33.
#[tokio::test(start_paused = true)]
async fn abandoned_call_aborts_its_method() {
    here(async {
        let net = Net::default();
        let (a, b) = two(&net).await;
        let running = Arc::new(AtomicUsize::new(0));
        let _slow = b.services().register("slow", slow(&running, 150)).unwrap();
        until(&a, |a| !a.query("slow").is_empty()).await;
        let started = Instant::now();
        let answer: Result<(), Error> = a.call("b:slow", "wait", &(), Duration::from_millis(50)).await;
        assert_eq!(answer, Err(Error::Timeout));
        assert_eq!(started.elapsed().as_millis(), 50);
        runs(&running, 0).await;
        // With a waiting caller it runs to completion.
        assert_eq!(a.call("b:slow", "wait", &(), SECOND).await, Ok(()));
        // The caller is dropped.
        let call = a.call::<_, ()>("b:slow", "wait", &(), SECOND);
        assert!(tokio::time::timeout(Duration::from_millis(50), call).await.is_err());
        runs(&running, 0).await;
        // The caller's node is gone.
        let (caller, far) = (a.clone(), tokio::task::spawn_local);
        let call = far(async move { caller.call::<_, ()>("b:slow", "wait", &(), SECOND).await });
        runs(&running, 1).await;
        a.stop().await;
        assert_eq!(call.await.unwrap(), Err(Error::Stopped));
        runs(&running, 0).await;
    })
    .await;
}

/// Holds: C-34, C-33.
#[tokio::test(start_paused = true)]
async fn concurrent_calls_per_node_are_bounded() {
    here(async {
        let net = Net::default();
        let small = Config { proxied_max: 2, ..config(2, &[1]) };
        let b = Mesh::start(net.network(), Placement::Here, &small, env("b", 1), ()).await.unwrap();
        let a = start(&net, "a", 1, 1, &[2]).await;
        let c = start(&net, "c", 1, 3, &[2]).await;
        let running = Arc::new(AtomicUsize::new(0));
        let _slow = b.services().register("slow", slow(&running, 500)).unwrap();
        for mesh in [&a, &c] {
            until(mesh, |mesh| !mesh.query("slow").is_empty()).await;
        }
        let wait = |mesh: &Mesh| {
            let mesh = mesh.clone();
            tokio::task::spawn_local(async move { mesh.call::<_, ()>("b:slow", "wait", &(), SECOND).await })
        };
        let two = [wait(&a), wait(&a)];
        runs(&running, 2).await;
        assert_eq!(wait(&a).await.unwrap().unwrap_err().code(), code::BUSY.number);
        // Each node has its own limit.
        assert_eq!(wait(&c).await.unwrap(), Ok(()));
        for call in two {
            assert_eq!(call.await.unwrap(), Ok(()));
        }
        assert_eq!(wait(&a).await.unwrap(), Ok(()), "there is room again");
        runs(&running, 0).await;
    })
    .await;
}

/// Calls of two nodes have the same numbers, and each gets its own answer, once.
/// Holds: C-30, C-35, BI-073.
#[tokio::test(start_paused = true)]
async fn equal_numbers_never_cross() {
    here(async {
        let net = Net::default();
        let (a, b) = two(&net).await;
        let c = start(&net, "c", 1, 3, &[1, 2]).await;
        let _a = a.services().register("room", room("a")).unwrap();
        let _b = b.services().register("room", room("b")).unwrap();
        until(&c, |c| c.query("room").len() == 2).await;
        until(&a, |a| a.query("room").len() == 2).await;
        until(&b, |b| b.query("room").len() == 2).await;
        let calls = (0..100).flat_map(|n| [(&a, "b", n), (&b, "a", n), (&c, "a", n), (&c, "b", n)]);
        let calls: Vec<_> = calls
            .map(|(mesh, to, n)| {
                let (mesh, text) = (mesh.clone(), format!("{} {n}", mesh.node()));
                tokio::task::spawn_local(async move {
                    let answer: Answer = mesh.call(&format!("{to}:room"), "echo", &text, SECOND).await;
                    assert_eq!(answer, Ok(format!("{to}: {text}")));
                })
            })
            .collect();
        for call in calls {
            call.await.unwrap();
        }
        let of_b = crate::nodes::shown(&c, "b");
        assert_eq!((&of_b["messages_out"], &of_b["messages_in"]), (&"100".into(), &"100".into()));
    })
    .await;
}

/// Holds: BI-071.
#[tokio::test(start_paused = true)]
async fn timeouts_are_clamped_and_zero_expires_at_once() {
    here(async {
        let net = Net::default();
        let (a, b) = two(&net).await;
        let _room = b.services().register("room", room("b")).unwrap();
        until(&a, |a| !a.query("room").is_empty()).await;
        let started = Instant::now();
        for (time, lasts_ms) in [(Duration::ZERO, 0), (Duration::from_nanos(1), 1), (Duration::MAX, 300_001)]
        {
            let answer: Result<(), Error> = a.call("b:room", "never", &(), time).await;
            assert_eq!(answer, Err(Error::Timeout));
            assert_eq!(started.elapsed().as_millis(), lasts_ms);
        }
        assert!(Error::Timeout.outcome_unknown());
    })
    .await;
}

/// Holds: C-37, C-39.
#[tokio::test(start_paused = true)]
async fn one_way_message_runs_at_most_once() {
    here(async {
        let net = Net::default();
        let (a, b) = two(&net).await;
        let (outcome, mut outcomes) = tokio::sync::mpsc::channel(64);
        let outcome = Service::new().method("tell", move |text: String| {
            let outcome = outcome.clone();
            async move {
                outcome.send(text).await.map_err(|error| Failure::new(1, error))?;
                Ok(())
            }
        });
        let _b = b.services().register("ear", outcome).unwrap();
        until(&a, |a| !a.query("ear").is_empty()).await;
        a.send("b:ear", "tell", "one").unwrap();
        a.send("b:ear", "tell", &2).unwrap();
        a.send("b:ear", "tell", "three").unwrap();
        assert_eq!(
            (outcomes.recv().await.unwrap(), outcomes.recv().await.unwrap()),
            ("one".into(), "three".into())
        );
        assert_eq!(a.send("b:nose", "tell", "x").unwrap_err().code(), code::SERVICE_NOT_FOUND.number);
        assert_eq!(crate::nodes::shown(&a, "b")["messages_out"], "3", "an unsent message is not counted");
        b.stop().await;
        until(&a, |a| a.reach(&id("b")).is_err()).await;
        let refused = a.send("b:ear", "tell", "four").unwrap_err();
        assert_eq!(refused.code(), code::NODE_OFFLINE.number);
        assert!(outcomes.try_recv().is_err());
    })
    .await;
}
