//! Hand-written peers: foreign bytes, late replies, oversized lists, and other protocols' frames.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use base::Generation;
use mesh::{Error, Inbound, Mesh};
use net::Peer;
use net::hello::{self, LocalIdentity, Proof, Role};
use net::link::{self, Closed, Handler, Link};
use net::machine::{Listener, Stream};
use node::Placement;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;
use wire::code;
use wire::mesh::{BEAT, CALL, ECHO, Form, Heartbeat, HeartbeatAck, TABLE, Table, Target};
use wire::node::{Frame, Kind, Meta, Owned};

use crate::net::Net;
use crate::nodes::{SECOND, at, config, env, here, id, online, room, shown, start, state, until};

/// Collects frames.
struct Frames(mpsc::Sender<Owned>);

impl Handler for Frames {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        // The test may have stopped reading.
        let _ = self.0.try_send(frame.into());
        Ok(())
    }
}

pub fn ours(name: &str, epoch: u64) -> LocalIdentity {
    LocalIdentity {
        cluster: "dev".into(),
        node: id(name),
        role: Role::Provider,
        epoch: base::Epoch(epoch),
        worker: 0,
    }
}

/// A connection, its received frames, and the reason it ended.
pub struct Wire {
    pub link: Link,
    frames: mpsc::Receiver<Owned>,
    closed: tokio::task::JoinHandle<Closed>,
}

fn wire(stream: Stream, peer: Peer) -> Wire {
    let (read, write) = tokio::io::split(stream);
    read_frames(read, Link::new(peer, Generation(1), write))
}

/// Starts receiving on `link`.
pub fn read_frames(mut read: tokio::io::ReadHalf<Stream>, link: Link) -> Wire {
    let ((sender, frames), ours) = (mpsc::channel(64), link.clone());
    let closed = tokio::task::spawn_local(async move {
        link::serve(&ours, &mut read, &mut vec![0; 65_536], &mut Frames(sender)).await
    });
    Wire { link, frames, closed }
}

/// Dials a mesh by hand.
pub async fn dial(net: &Net, port: u16, name: &str, epoch: u64) -> Wire {
    let mut stream = net.network().connect(&at(port).to_string()).await.unwrap();
    let peer =
        hello::offer(&mut stream, &Proof::Simulated, &ours(name, epoch), &[Role::Provider]).await.unwrap();
    wire(stream, peer)
}

/// Is dialled by a mesh.
pub async fn accept(listener: &Listener, name: &str, epoch: u64) -> Wire {
    let (mut stream, _) = listener.accept().await.unwrap();
    let ours = ours(name, epoch);
    let peer = hello::accept(&mut stream, &Proof::Simulated, &ours, &[Role::Provider]).await.unwrap();
    wire(stream, peer)
}

impl Wire {
    pub async fn next(&mut self, kind: Kind) -> Owned {
        loop {
            let frame = tokio::time::timeout(5 * SECOND, self.frames.recv()).await.unwrap().unwrap();
            if frame.meta.kind == kind {
                return frame;
            }
        }
    }

    pub async fn why(self) -> i32 {
        match self.closed.await.unwrap() {
            Closed::Goodbye(refusal) => refusal.code,
            other => panic!("{other}"),
        }
    }
}

/// An answer that comes after its caller gave up changes nothing and is counted; so is one to a call that was never made.
/// Holds: C-32, C-35, BI-072.
#[tokio::test(start_paused = true)]
async fn late_answers_are_dropped_and_counted() {
    here(async {
        let net = Net::default();
        let listener = net.network().bind(at(2)).await.unwrap();
        let a = start(&net, "a", 1, 1, &[2]).await;
        let mut b = accept(&listener, "b", 3).await;
        online(&a, "b").await;
        let answer: Result<(), Error> = a.call("b:room", "never", &(), Duration::from_millis(50)).await;
        assert_eq!(answer, Err(Error::Timeout));
        let call = b.next(CALL).await;
        assert_eq!(call.meta.deadline_ms, 50);
        b.link.reply_bytes(call.meta.call, b"\xc0").unwrap();
        b.link.reply_bytes(77, b"\xc0").unwrap();
        // The call after it gets its own.
        let next = async {
            let call = b.next(CALL).await;
            b.link.reply_bytes(call.meta.call, b"\xa1x").unwrap();
        };
        let (answer, ()) = tokio::join!(a.call::<_, String>("b:room", "echo", &(), SECOND), next);
        assert_eq!(answer, Ok("x".to_owned()));
        assert_eq!(a.json()["late_answers"], "2");
    })
    .await;
}

/// Foreign bytes, frames out of order and wrong ones close their connection and change nothing.
/// Holds: C-40, C-09, BI-067, BI-068, BI-069.
#[tokio::test(start_paused = true)]
async fn invalid_input_closes_only_its_connection() {
    here(async {
        let net = Net::default();
        let a = start(&net, "a", 1, 1, &[]).await;
        for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xff; 64], &[0; 64]] {
            let mut stream = net.network().connect(&at(1).to_string()).await.unwrap();
            stream.write_all(bytes).await.unwrap();
            let mut rest = Vec::new();
            // The mesh closes the connection.
            let _ = stream.read_to_end(&mut rest).await;
        }
        for proto in [0, u32::MAX] {
            let mut stream = net.network().connect(&at(1).to_string()).await.unwrap();
            let hello = wire::hello::Hello {
                cluster: "dev".into(),
                node: "b".into(),
                role: "provider".into(),
                epoch: 1,
                proto,
                ..Default::default()
            };
            let mut out = bytes::BytesMut::new();
            wire::node::encode_message(&mut out, &Meta::notice(Kind::HELLO), &hello);
            stream.write_all(&out).await.unwrap();
            let mut rest = Vec::new();
            stream.read_to_end(&mut rest).await.unwrap();
            assert!(
                String::from_utf8_lossy(&rest).contains("is incompatible with this node's, 1"),
                "our own version is named"
            );
        }
        // A peer that claims this node's id.
        assert_eq!(dial(&net, 1, "a", 9).await.why().await, code::IDENTITY_MISMATCH.number);
        // Frames in the wrong direction, malformed frames, and unknown kinds.
        let frames: [(Kind, &[u8]); 5] =
            [(ECHO, &[0; 16]), (TABLE, &[0; 16]), (BEAT, &[1]), (CALL, &[9]), (Kind(70), &[])];
        for (kind, head) in frames {
            let b = dial(&net, 1, "b", 1).await;
            b.link.notice(kind, head, &[]).unwrap();
            assert_eq!(b.why().await, code::BAD_MESSAGE.number, "{kind:?}");
        }
        // A heartbeat of another epoch is ignored, and one of the right epoch is acknowledged.
        let mut b = dial(&net, 1, "b", 5).await;
        b.link.notice(BEAT, &Heartbeat { seq: 1, epoch: 4, known: 1 }.encode(), &[]).unwrap();
        b.link.notice(BEAT, &Heartbeat { seq: 2, epoch: 5, known: 1 }.encode(), &[]).unwrap();
        let echo = HeartbeatAck::decode(&b.next(ECHO).await.head);
        assert_eq!(echo, Ok(HeartbeatAck { seq: 2, epoch: 1 }));
        // An earlier start of it is refused, a later one takes its place.
        assert_eq!(dial(&net, 1, "b", 4).await.why().await, code::STALE_EPOCH.number);
        let mut later = dial(&net, 1, "b", 6).await;
        assert_eq!(b.why().await, code::SUPERSEDED.number);
        assert_eq!(Table::decode(&later.next(TABLE).await.head), Ok(Table { epoch: 1, version: 1 }));
        assert_eq!(
            (a.nodes(), &a.json()["callers"]),
            (vec![], &1.into()),
            "an inbound connection must not add a peer"
        );
    })
    .await;
}

/// Holds: BI-069, C-21.
#[tokio::test(start_paused = true)]
async fn lists_that_are_too_long_end_the_connection() {
    here(async {
        let net = Net::default();
        let listener = net.network().bind(at(2)).await.unwrap();
        let a = start(&net, "a", 1, 1, &[2]).await;
        let b = accept(&listener, "b", 3).await;
        online(&a, "b").await;
        let table = |version| Table { epoch: 3, version }.encode();
        b.link.notice(TABLE, &table(1), b"\x00\x01x\x02\xff\xff").unwrap();
        until(&a, |a| a.query("x") == [id("b")]).await;
        assert_eq!(shown(&a, "b")["services"], serde_json::json!(["x"]), "invalid names are skipped");
        b.link.notice(TABLE, &table(2), &b"\x01x".repeat(10_001)).unwrap();
        assert_eq!(b.why().await, code::LIMIT.number);
        until(&a, |a| state(a, "b") == Some(mesh::State::Offline)).await;
        assert!(a.query("x").is_empty());
    })
    .await;
}

/// A call with a 50 ms deadline that is never cancelled times out 30 s later.
/// Holds: C-33.
#[tokio::test(start_paused = true)]
async fn uncancelled_call_times_out_at_the_callee() {
    here(async {
        let net = Net::default();
        let b = start(&net, "b", 1, 2, &[]).await;
        let _room = b.services().register("room", room("b")).unwrap();
        let a = dial(&net, 2, "a", 1).await;
        let started = tokio::time::Instant::now();
        let mut pending = a.link.calls.begin().unwrap();
        let head = Target { form: Form::MessagePack, service: "room", method: "never" }.encode();
        a.link.push(&Meta::call(CALL, pending.call, 50), &head, b"\xc0").unwrap();
        a.link.outbox.wake();
        let refused = pending.wait().await.unwrap_err();
        assert_eq!(refused.code(), &code::TIMEOUT);
        assert_eq!(started.elapsed().as_millis(), 30_050);
        // The same number again is a new call.
        a.link.push(&Meta::call(CALL, pending.call, 50), &head, b"\xc0").unwrap();
        a.link.push(&Meta::call(CALL, pending.call, 50), &head, b"\xc0").unwrap();
        a.link.outbox.wake();
        assert_eq!(a.why().await, code::BAD_MESSAGE.number, "one number for two calls at once");
    })
    .await;
}

/// Another protocol on the same connections.
#[derive(Clone, Default)]
struct Other(Arc<Mutex<Vec<String>>>);

struct OtherHandler {
    log: Arc<Mutex<Vec<String>>>,
    link: Link,
    batch: Rc<RefCell<Vec<u64>>>,
}

impl Inbound for Other {
    type Handler = OtherHandler;

    fn open(&self, link: &Link) -> OtherHandler {
        self.0.lock().push(format!("open {}", link.peer.node));
        OtherHandler { log: self.0.clone(), link: link.clone(), batch: Rc::default() }
    }
}

impl Handler for OtherHandler {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        self.log.lock().push(format!("frame {}", frame.meta.call));
        self.batch.borrow_mut().push(frame.meta.call);
        Ok(())
    }

    fn around<W, R>(whole: &mut W, part: impl Fn(&mut W) -> &mut Self, batch: impl FnOnce(&mut W) -> R) -> R {
        part(whole).log.lock().push("begin".into());
        let done = batch(whole);
        part(whole).log.lock().push("end".into());
        done
    }

    fn batch_end(&mut self) {
        for call in self.batch.take() {
            self.link.reply_bytes(call, b"").unwrap();
        }
    }

    fn cancelled(&mut self, call: u64) {
        self.log.lock().push(format!("cancelled {call}"));
    }
}

#[tokio::test(start_paused = true)]
async fn other_protocols_frames_are_passed_on() {
    here(async {
        let (net, other) = (Net::default(), Other::default());
        let b = Mesh::start(net.network(), Placement::Here, &config(2, &[]), env("b", 1), other.clone())
            .await
            .unwrap();
        let _room = b.services().register("room", room("b")).unwrap();
        let a = dial(&net, 2, "a", 1).await;
        // One read brings all of them.
        for call in [5, 6] {
            a.link.push(&Meta::call(Kind(70), call, 0), &[], &[]).unwrap();
        }
        a.link.push(&Meta::call(Kind::CANCEL, 5, 0), &[], &[]).unwrap();
        let answer = a.link.call_for_bytes(Meta::call(Kind(71), 0, 0), &[], &[], SECOND).await;
        assert_eq!(answer, Ok(bytes::Bytes::new()));
        let log = other.0.lock().join(", ");
        assert_eq!(log, "open a, begin, frame 5, frame 6, cancelled 5, frame 1, end");
    })
    .await;
}
