//! Rare cases and their errors.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use mesh::{Error, Failure, Interconnect, Service};
use wire::code;
use wire::mesh::{CALL, Form, SEND, Target};
use wire::node::{Kind, Meta};

use crate::net::Net;
use crate::nodes::{SECOND, at, here, id, online, room, start, until};
use crate::raw::{accept, dial};

/// More than any frame carries.
const TOO_MUCH: usize = 1 << 26;

/// Holds: C-41, BI-070.
#[tokio::test(start_paused = true)]
async fn oversized_arguments_and_results_are_rejected() {
    here(async {
        let net = Net::default();
        let (a, b) = (start(&net, "a", 1, 1, &[2]).await, start(&net, "b", 1, 2, &[1]).await);
        let large = Service::new().method("grow", |()| async move { Ok::<_, Failure>("x".repeat(TOO_MUCH)) });
        let _large = b.services().register("large", large).unwrap();
        until(&a, |a| a.query("large") == [id("b")]).await;
        let grown = a.call::<_, String>("b:large", "grow", &(), SECOND).await.unwrap_err();
        assert_eq!(grown.code(), code::REPLY_TOO_LARGE.number, "{grown}");
        let sent = a.send("b:large", "grow", &"x".repeat(TOO_MUCH)).unwrap_err();
        assert!(matches!(sent, Error::Arguments(_)), "{sent}");
    })
    .await;
}

/// Holds: C-24, C-25, C-41.
#[tokio::test(start_paused = true)]
async fn a_node_sends_to_itself_as_to_others() {
    here(async {
        let a = start(&Net::default(), "a", 1, 1, &[]).await;
        let counted = Arc::new(AtomicUsize::new(0));
        let count = counted.clone();
        let mine = Service::new().method("count", move |()| {
            count.fetch_add(1, Ordering::Relaxed);
            async move { Ok::<_, Failure>(()) }
        });
        let mine = a.services().register("mine", mine).unwrap();
        a.send("mine", "count", &()).unwrap();
        while counted.load(Ordering::Relaxed) == 0 {
            tokio::task::yield_now().await;
        }
        assert_eq!(a.send("mine", "sing", &()).unwrap_err().code(), code::METHOD_NOT_FOUND.number);
        let _room = a.services().register("room", room("a")).unwrap();
        let waited = a.call::<_, ()>("room", "never", &(), SECOND).await;
        assert_eq!(waited, Err(Error::Timeout));
        // The `Debug` output names the services.
        assert!(format!("{mine:?}").contains("mine") && format!("{:?}", a.services()).contains("room"));
    })
    .await;
}

/// The operator interface reaches the same nodes and services.
///
/// Holds: C-41, C-43.
#[tokio::test(start_paused = true)]
async fn operators_reach_a_node_by_its_name() {
    here(async {
        let net = Net::default();
        let (a, b) = (start(&net, "a", 1, 1, &[2]).await, start(&net, "b", 1, 2, &[1]).await);
        let _room = b.services().register("room", room("b")).unwrap();
        until(&a, |a| a.query("room") == [id("b")]).await;
        let answer = Interconnect::forward(&a, &id("b"), "room", "echo", "\"x\"", SECOND).await;
        assert_eq!(answer, Ok("\"b: x\"".to_owned()));
        let peers = Interconnect::peers(&a);
        assert_eq!(peers.iter().map(|node| node.node.clone()).collect::<Vec<_>>(), [id("b")]);
    })
    .await;
}

/// Holds: C-41.
#[tokio::test(start_paused = true)]
async fn a_port_that_fails_once_is_listened_to_again() {
    here(async {
        let net = Net::default();
        let _a = start(&net, "a", 1, 1, &[]).await;
        net.fail_once(at(1));
        let b = start(&net, "b", 1, 2, &[1]).await;
        online(&b, "a").await;
        let c = start(&net, "c", 1, 3, &[1]).await;
        online(&c, "a").await;
    })
    .await;
}

/// A callee's malformed frame ends a call or the connection, never the node.
///
/// Holds: C-40, C-41.
#[tokio::test(start_paused = true)]
async fn malformed_reply_fails_only_the_call() {
    here(async {
        let net = Net::default();
        let listener = net.network().bind(at(2)).await.unwrap();
        let a = start(&net, "a", 1, 1, &[2]).await;
        let mut b = accept(&listener, "b", 3).await;
        online(&a, "b").await;
        let answers = async {
            let call = b.next(CALL).await;
            b.link.push(&Meta::call(Kind::REPLY, call.meta.call, 0), b"!", b"\xff").unwrap();
            b.link.outbox.wake();
        };
        let (answer, ()) = tokio::join!(a.call::<_, ()>("b:room", "echo", &(), SECOND), answers);
        assert_eq!(answer.unwrap_err().code(), code::BAD_MESSAGE.number);
        b.link.notice(SEND, &[], &[]).unwrap();
        assert_eq!(b.why().await, code::BAD_MESSAGE.number, "the accepting side may not call");
        assert!(format!("{a:?}").contains("Mesh"));
    })
    .await;
}

/// Holds: C-41, C-43.
#[tokio::test(start_paused = true)]
async fn unencodable_result_is_the_methods_error() {
    here(async {
        let net = Net::default();
        let (a, b) = (start(&net, "a", 1, 1, &[2]).await, start(&net, "b", 1, 2, &[]).await);
        // JSON has no such names.
        let pairs = |()| async { Ok::<_, Failure>(std::collections::BTreeMap::from([((1, 2), 3)])) };
        let _pairs = b.services().register("pairs", Service::new().operable("all", pairs)).unwrap();
        until(&a, |a| a.query("pairs") == [id("b")]).await;
        let answer = Interconnect::forward(&a, &id("b"), "pairs", "all", "null", SECOND).await;
        assert_eq!(answer.unwrap_err().code(), code::EXCEPTION.number);
        let caller = dial(&net, 2, "c", 1).await;
        let head = Target { form: Form::MessagePack, service: "none", method: "all" }.encode();
        let answer = caller.link.call_for_bytes(Meta::call(CALL, 0, 0), &head, b"\xc0", SECOND).await;
        assert_eq!(answer.unwrap_err().code(), &code::SERVICE_NOT_FOUND);
    })
    .await;
}

/// Two addresses that are one node cost no second connection, and the first stays as it was.
///
/// Holds: C-41, C-38.
#[tokio::test(start_paused = true)]
async fn second_address_of_a_node_is_skipped() {
    here(async {
        let net = Net::default();
        let other = net.network().bind(at(3)).await.unwrap();
        let (a, _b) = (start(&net, "a", 1, 1, &[2, 3]).await, start(&net, "b", 4, 2, &[]).await);
        online(&a, "b").await;
        let link = a.reach(&id("b")).unwrap().generation;
        assert_eq!(accept(&other, "b", 4).await.why().await, code::SUPERSEDED.number);
        assert_eq!(a.reach(&id("b")).unwrap().generation, link);
    })
    .await;
}

/// A frame that is neither a call nor a one-way message ends its connection; a stray reply does not.
///
/// Holds: C-40, C-41.
#[tokio::test(start_paused = true)]
async fn numbers_are_for_calls_alone() {
    here(async {
        let net = Net::default();
        let b = start(&net, "b", 1, 2, &[]).await;
        let _room = b.services().register("room", room("b")).unwrap();
        let head = Target { form: Form::MessagePack, service: "room", method: "echo" }.encode();
        for meta in [Meta::notice(CALL), Meta::call(SEND, 5, 0)] {
            let caller = dial(&net, 2, "a", 1).await;
            caller.link.reply_bytes(77, b"").unwrap();
            let answer = caller.link.call_for_bytes(Meta::call(CALL, 0, 0), &head, b"\xa1x", SECOND).await;
            assert_eq!(answer.unwrap(), b"\xa4b: x"[..]);
            caller.link.push(&meta, &head, b"\xa1x").unwrap();
            caller.link.outbox.wake();
            assert_eq!(caller.why().await, code::BAD_MESSAGE.number);
        }
    })
    .await;
}

/// Every call error maps to a code.
///
/// Holds: C-23, C-41.
#[test]
fn every_error_has_a_code() {
    for (error, code) in [
        (Error::Timeout, code::TIMEOUT),
        (Error::Lost(id("a")), code::NODE_OFFLINE),
        (Error::Busy(id("a")), code::BUSY),
        (Error::Stopped, code::SHUTTING_DOWN),
        (Error::Arguments(String::new()), code::DECODE_ERROR),
        (Error::Result(String::new()), code::BAD_MESSAGE),
    ] {
        assert_eq!(error.code(), code.number, "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn io_error_of_a_method_is_an_exception() {
    here(async {
        let net = Net::default();
        let a = start(&net, "a", 1, 1, &[2]).await;
        let b = start(&net, "b", 1, 2, &[]).await;
        let read = |()| async { Err::<(), Failure>(std::io::Error::other("the disk is gone").into()) };
        let _files = b.services().register("files", Service::new().method("read", read)).unwrap();
        until(&a, |a| a.query("files") == [id("b")]).await;

        let failed = a.call::<_, ()>("b:files", "read", &(), SECOND).await;
        assert_eq!(failed, Err(Error::Failed(Failure::of(&code::EXCEPTION, "the disk is gone"))));
    })
    .await;
}
