//! Peers that stop reading: their queues are bounded, and other peers are unaffected.

use ::net::Peer;
use ::net::hello::{self, Proof, Role};
use ::net::link::Link;
use ::net::machine::Stream;
use base::Generation;
use mesh::{Error, Failure, Service, State};
use tokio::io::AsyncReadExt;
use wire::mesh::{BEAT, CALL, Form, Heartbeat, TABLE, Table, Target};
use wire::node::Meta;

use crate::net::Net;
use crate::nodes::{SECOND, at, here, id, online, room, start, state, until};
use crate::raw::{ours, read_frames};

/// A quarter of the largest frame.
const MUCH: usize = 1 << 20;

/// Calls to a callee that does not read fail unsent once its queue is full. It then goes offline, and other
/// nodes stay callable.
///
/// Holds: C-41, C-22.
#[tokio::test(start_paused = true)]
async fn a_callee_that_does_not_read_is_busy_and_then_missed() {
    here(async {
        let net = Net::default();
        let listener = net.network().bind(at(2)).await.unwrap();
        let (a, c) = (start(&net, "a", 1, 1, &[2, 3]).await, start(&net, "c", 1, 3, &[]).await);
        let _room = c.services().register("room", room("c")).unwrap();
        let (mut stream, _) = listener.accept().await.unwrap();
        hello::accept(&mut stream, &Proof::Simulated, &ours("b", 3), &[Role::Provider]).await.unwrap();
        online(&a, "b").await;
        let (mut much, mut sent) = (MUCH, 0);
        // Fill the queue to the last byte, so that not even a heartbeat fits.
        while much > 0 {
            match a.send("b:room", "echo", &"x".repeat(much)) {
                Ok(()) => sent += much,
                Err(full) => {
                    assert_eq!((&full, full.outcome_unknown()), (&Error::Busy(id("b")), false));
                    much /= 2;
                }
            }
            assert!(sent < 100 * MUCH, "the send queue has no limit");
        }
        while a.send("b:r", "e", &()).is_ok() {}
        let called = a.call::<_, ()>("b:room", "echo", "x", SECOND).await;
        assert_eq!(called, Err(Error::Busy(id("b"))));
        until(&a, |a| state(a, "b") == Some(State::Offline)).await;
        assert_eq!(a.call("c:room", "echo", "x", SECOND).await, Ok("c: x".to_owned()));
    })
    .await;
}

/// Dials the mesh at `port` and reads nothing so far.
async fn dial(net: &Net, port: u16) -> (Stream, Peer) {
    let mut stream = net.network().connect(&at(port).to_string()).await.unwrap();
    let peer = hello::offer(&mut stream, &Proof::Simulated, &ours("a", 1), &[Role::Provider]).await.unwrap();
    (stream, peer)
}

/// A caller that does not read loses the replies that do not fit, and receives new services once it reads
/// again.
///
/// Holds: C-41, C-18.
#[tokio::test(start_paused = true)]
async fn a_caller_that_does_not_read_loses_answers_and_no_names() {
    here(async {
        let net = Net::default();
        let b = start(&net, "b", 1, 2, &[]).await;
        let grow =
            Service::new().method("grow", |bytes: usize| async move { Ok::<_, Failure>("x".repeat(bytes)) });
        let _grow = b.services().register("grow", grow).unwrap();
        let (stream, peer) = dial(&net, 2).await;
        let (mut read, write) = tokio::io::split(stream);
        let link = Link::new(peer, Generation(1), write);
        let head = Target { form: Form::MessagePack, service: "grow", method: "grow" }.encode();
        let mut call = 0;
        for shift in (0..=20).rev() {
            for _ in 0..if shift == 20 { 40 } else { 2 } {
                call += 1;
                let bytes = [&[0xce][..], &(1_u32 << shift).to_be_bytes()].concat();
                link.push(&Meta::call(CALL, call, 0), &head, &bytes).unwrap();
            }
            link.outbox.flush();
            // Sleep: they are answered, into a queue that is full to the last byte in the end.
            tokio::time::sleep(SECOND / 100).await;
        }
        let _late = b.services().register("late", room("b")).unwrap();
        tokio::time::sleep(SECOND / 10).await;
        let mut answered = 0;
        let mut bytes = vec![0; MUCH];
        while let Ok(Ok(count)) = tokio::time::timeout(SECOND / 10, read.read(&mut bytes)).await {
            answered += count;
        }
        assert!((10 * MUCH..20 * MUCH).contains(&answered), "{answered} bytes of 40 MiB came");
        let mut again = read_frames(read, link);
        again.link.notice(BEAT, &Heartbeat { seq: 1, epoch: 1, known: 2 }.encode(), &[]).unwrap();
        let table = again.next(TABLE).await;
        assert_eq!(Table::decode(&table.head), Ok(Table { epoch: 1, version: 3 }));
        assert!(table.body.windows(4).any(|name| name == b"late"));
    })
    .await;
}

/// Idle connections take a few handshake slots. Further ones are closed until a slot is free.
///
/// Holds: C-41, BI-067.
#[tokio::test(start_paused = true)]
async fn pending_handshakes_are_limited() {
    here(async {
        let net = Net::default();
        let _b = start(&net, "b", 1, 2, &[]).await;
        let mut silent = Vec::new();
        let refused = loop {
            let mut stream = net.network().connect(&at(2).to_string()).await.unwrap();
            let read = tokio::time::timeout(SECOND / 100, stream.read_u8()).await;
            if read.is_ok() {
                break silent.len();
            }
            silent.push(stream);
        };
        assert!((8..=64).contains(&refused), "{refused} may be silent at once");
        drop(silent);
        let (a, _) = dial(&net, 2).await;
        drop(a);
    })
    .await;
}
