//! Wake-ups of callers: none before a caller waits, and always one after.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake};
use std::time::Duration;

use mesh::{Error, Mesh};
use tokio::sync::Notify;
use wire::code;

use crate::net::Net;
use crate::nodes::{SECOND, at, here, id, online, room, shown, start, state, until};

/// One caller's waker.
#[derive(Default)]
struct Wakes {
    count: AtomicUsize,
    outcome: Notify,
}

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.count.fetch_add(1, Ordering::SeqCst);
        self.outcome.notify_one();
    }
}

type Answer = Result<String, Error>;

/// Polls a call once and asserts that it was not woken meanwhile.
fn begin(call: Pin<&mut impl Future<Output = Answer>>, wakes: &Arc<Wakes>) -> Poll<Answer> {
    let waker = wakes.clone().into();
    let polled = call.poll(&mut Context::from_waker(&waker));
    assert_eq!(wakes.count.load(Ordering::SeqCst), 0, "a caller was resumed that did not wait yet");
    polled
}

/// Starts a call that must wait, then runs `happens`, which must wake it and end it.
async fn fails(call: impl Future<Output = Answer>, happens: impl AsyncFnOnce()) -> Error {
    let (mut call, wakes) = (pin!(call), Arc::new(Wakes::default()));
    assert!(begin(call.as_mut(), &wakes).is_pending(), "it ended before it waited");
    happens().await;
    let ended = async {
        loop {
            wakes.outcome.notified().await;
            let waker = wakes.clone().into();
            if let Poll::Ready(answer) = call.as_mut().poll(&mut Context::from_waker(&waker)) {
                return answer;
            }
        }
    };
    let answer = tokio::time::timeout(10 * SECOND, ended).await;
    answer.expect("the caller was not woken when its call ended").unwrap_err()
}

/// A call sends nothing until it is polled.
///
/// Holds: C-31.
#[tokio::test(start_paused = true)]
async fn unsent_call_fails_on_its_first_poll() {
    here(async {
        let net = Net::default();
        let (a, b) = (start(&net, "a", 1, 1, &[2, 3]).await, start(&net, "b", 1, 2, &[]).await);
        let c = start(&net, "c", 1, 3, &[]).await;
        let _room = b.services().register("room", room("b")).unwrap();
        until(&a, |a| a.query("room") == [id("b")]).await;
        online(&a, "c").await;
        net.partition(at(3));
        until(&a, |a| state(a, "c") == Some(mesh::State::Suspect)).await;
        let at_once = |target: &str, method: &str, code: &wire::Code| {
            let call = pin!(a.call(target, method, "x", 60 * SECOND));
            assert_eq!(shown(&a, "b")["messages_out"], "0", "an unpolled call sent something");
            match begin(call, &Arc::new(Wakes::default())) {
                Poll::Ready(answer) => assert_eq!(answer.unwrap_err().code(), code.number, "{target}"),
                Poll::Pending => panic!("{target} {method} waits for nothing"),
            }
        };
        at_once("x:room", "echo", &code::NODE_NOT_FOUND);
        at_once("c:room", "echo", &code::NODE_SUSPECT);
        at_once("b:hall", "echo", &code::SERVICE_NOT_FOUND);
        at_once("hall", "echo", &code::SERVICE_NOT_FOUND);
        at_once("b:room", "", &code::DECODE_ERROR);
        until(&a, |a| state(a, "c") == Some(mesh::State::Offline)).await;
        at_once("c:room", "echo", &code::NODE_OFFLINE);
        drop(a.call::<_, String>("b:room", "echo", "x", SECOND));
        assert_eq!(shown(&a, "b")["messages_out"], "0");
        a.stop().await;
        at_once("b:room", "echo", &code::SHUTTING_DOWN);
        c.stop().await;
    })
    .await;
}

/// Holds: C-31, C-35.
#[tokio::test(start_paused = true)]
async fn sent_call_wakes_its_caller_when_it_fails() {
    here(async {
        let net = Net::default();
        let a = start(&net, "a", 1, 1, &[2, 3]).await;
        let (b, c) = (start(&net, "b", 1, 2, &[]).await, start(&net, "c", 1, 3, &[]).await);
        let rooms: Vec<_> =
            [&a, &b, &c].map(|mesh| mesh.services().register("room", room("x")).unwrap()).into();
        until(&a, |a| a.query("room").len() == 3).await;
        let call = |target: &'static str, method: &'static str| {
            let mesh: Mesh = a.clone();
            async move { mesh.call(target, method, &(), 60 * SECOND).await }
        };
        let nothing = async || ();
        for target in ["b:room", "room"] {
            // Undecodable arguments, a panic, and a missing method.
            let failed = fails(call(target, "echo"), nothing).await;
            assert_eq!(failed.code(), code::DECODE_ERROR.number, "{target}: {failed}");
            let failed = fails(call(target, "panic"), nothing).await;
            assert_eq!(failed.code(), code::EXCEPTION.number, "{target}: {failed}");
        }
        assert_eq!(fails(call("b:room", "sing"), nothing).await.code(), code::METHOD_NOT_FOUND.number);
        let short = a.call("b:room", "never", &(), Duration::from_millis(50));
        assert_eq!(fails(short, nothing).await, Error::Timeout);
        assert_eq!(fails(call("b:room", "never"), async || b.stop().await).await, Error::Lost(id("b")));
        assert_eq!(fails(call("c:room", "never"), async || net.partition(at(3))).await, Error::Lost(id("c")));
        for target in ["room"] {
            assert_eq!(fails(call(target, "never"), async || a.stop().await).await, Error::Stopped);
        }
        drop(rooms);
    })
    .await;
}
