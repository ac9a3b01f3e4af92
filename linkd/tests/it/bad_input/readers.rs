//! Clients and providers that don't read.

use std::time::Duration;

use bytes::BytesMut;
use linkd::worker::Settings;
use wire::code;
use wire::link;
use wire::payload::{self, Head};

use super::still_served;
use crate::world::{SEVEN, World, request, settings};

/// A client that never reads loses its connection, not individual frames. Other clients are unaffected.
///
/// Holds: BI-035, Z-32.
#[tokio::test]
async fn slow_reader_is_disconnected_alone() {
    for by in crate::world::STREAMS {
        let world = World::threaded(Settings { out_bytes_max: 32 * 1024, ..settings() });
        let _provider = world.provider("game-1", true).await;
        let mut neighbour = world.login("neighbour").await;
        let mut deaf = world.login_by(by, "deaf").await;
        let body = vec![1; 60_000];
        // More than both kernel buffers hold, less than the test provider's send buffer.
        for session in 1..260 {
            if deaf.try_send(&request(session, &body)).await.is_err() {
                break;
            }
        }
        still_served(&mut neighbour, 1).await;
        // Every response is either sent or counted as dropped. A stop would add its own responses.
        let is_settled = |world: &World| {
            let totals = world.totals();
            let lost = totals.dropped["slow_reader"] + totals.dropped["session_gone"];
            totals.sessions == 1 && totals.frames_out + lost == totals.dispatched
        };
        world.until(is_settled).await;
        let totals = world.stop().await;
        assert_eq!((totals.sessions, totals.closed_by["SLOW_READER"]), (0, 1), "{totals:?}");
        assert!(totals.frames_out < 260, "{totals:?}");
    }
}

/// The largest frames and many small ones are queued for a client before it starts to read.
#[tokio::test(flavor = "local", start_paused = true)]
async fn burst_beyond_the_queue_limit_is_delivered() {
    for by in crate::world::STREAMS {
        let world = World::start(settings());
        let mut provider = world.provider("game-1", false).await;
        let mut client = world.login_by(by, "ann").await;
        client.send(&request(1, b"")).await;
        let sid = provider.opened().await;
        let pushes = [2_000_000, 5, 2_000_000, 300_000, 5].map(|len| (link::SEND, sid.0, len));
        let frames = [&pushes[..], &[(link::BROADCAST, 0, 60_000); 12]].concat();
        for &(kind, head, len) in &frames {
            let mut frame = BytesMut::new();
            payload::encode_frame(&mut frame, SEVEN, Head::PROTOCOL, |out| {
                out.extend_from_slice(&vec![1; len])
            });
            provider.link.notice(kind, &head.to_le_bytes(), &frame).unwrap();
        }
        world.until(|world| world.totals().frames_out == frames.len() as u64).await;
        for (_, _, len) in frames {
            assert_eq!(client.frame().await.unwrap().body.len(), len);
        }
    }
}

/// Little is queued, but the client's TCP window stays closed. It is disconnected on time and its provider
/// gets the cause.
///
/// Holds: BI-035.
#[tokio::test]
async fn stalled_reader_hits_the_write_timeout() {
    for by in crate::world::STREAMS {
        let out_bytes_max = 64 << 20;
        let write_timeout = Duration::from_millis(500);
        let world = World::threaded(Settings { out_bytes_max, write_timeout, ..settings() });
        let mut provider = world.provider("game-1", false).await;
        let mut deaf = world.login_by(by, "deaf").await;
        deaf.send(&request(1, b"")).await;
        let sid = provider.opened().await;
        let mut push = BytesMut::new();
        payload::encode_frame(&mut push, SEVEN, Head::PROTOCOL, |out| out.extend_from_slice(&[1; 60_000]));
        // More than the kernel holds, less than the outbox of either side.
        for _ in 0..200 {
            provider.link.notice(link::SEND, &sid.0.to_le_bytes(), &push).unwrap();
        }
        let broken = provider.next(link::LINK_BROKEN).await;
        let broken = link::LinkBroken::decode(&broken.head).unwrap();
        assert_eq!((broken.link_sid, broken.cause), (sid, code::SLOW_READER.number));
        drop(deaf);
        assert_eq!(world.stop().await.sessions, 0);
    }
}

/// Requests to a provider that stops reading are refused, its flooding clients get backpressure, and other
/// providers' clients are unaffected.
///
/// Holds: BI-063.
#[tokio::test(flavor = "local", start_paused = true)]
async fn stalled_provider_blocks_only_its_flooders() {
    let world = World::start(settings());
    let _provider = world.provider("game-1", true).await;
    let _mute = world.mute_provider("game-9").await;
    let mut neighbour = world.login("neighbour").await;
    let mut flooder = world.login("flooder").await;
    let nine = base::TypeId::new(base::ModuleId(9), base::ProtocolId(1));
    let frame = |head: Head, body: &[u8]| {
        let mut out = BytesMut::new();
        payload::encode_frame(&mut out, nine, head, |out| out.extend_from_slice(body));
        out
    };
    // One-way messages until the flooder is held back: nothing of it is read any more.
    let body = vec![1; 60_000];
    let flood = async { while flooder.try_send(&frame(Head::PROTOCOL, &body)).await.is_ok() {} };
    // Sleep: that it is held back shows only in time.
    let held_back = tokio::time::timeout(Duration::from_millis(700), flood).await.is_err();
    assert!(held_back);
    let started = tokio::time::Instant::now();
    neighbour.send(&frame(Head::request(5), b"anybody there?")).await;
    let refused = neighbour.frame().await.unwrap();
    assert_eq!(refused.head, Head::response(5, code::BUSY.result()));
    for session in 6..200 {
        still_served(&mut neighbour, session).await;
    }
    assert!(started.elapsed() < Duration::from_secs(3), "{:?}", started.elapsed());
}
