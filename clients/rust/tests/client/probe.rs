//! The timing of probes, and the limits of forced reconnects and of retried first logins.

use std::time::Duration;

use linkstead_client::{Cause, Client, Error, Options, code};
use tokio::time::{Instant, timeout};
use wire::auth::AUTH;
use wire::{handshake, payload};

use crate::fake_network::{Dials, SAY, Server, alice, network, text};

async fn open(options: Options) -> (Client, Server, Dials) {
    let (net, mut dials) = network(128 * 1024);
    let server = async {
        let mut server = dials.recv().await.unwrap();
        server.admit().await;
        server
    };
    let (client, server) = tokio::join!(Client::connect_over(net, options), server);
    (client.unwrap(), server, dials)
}

async fn pass_test(dials: &mut Dials) {
    let mut server = dials.recv().await.unwrap();
    server.greet().await;
    let request = server.next().await.unwrap();
    assert_eq!(request.type_id, handshake::KEEP_ALIVE);
    server.send(|out| handshake::keep_alive_answer(out, request.head.session)).await;
    assert_eq!(server.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn dead_connection_is_found_sooner_after_less_data() {
    for (bytes, millis) in [(10, 2_500), (16 * 1024, 6_500)] {
        let (client, _silent, mut dials) = open(alice().resumable()).await;
        let (reply, ()) = tokio::join!(client.request(SAY, text(&"x".repeat(bytes))), pass_test(&mut dials));
        assert_eq!(reply, Err(Error::Lost(Cause::Silent(Duration::from_millis(millis)))));
    }
}

#[tokio::test(start_paused = true)]
async fn stall_after_a_passed_test_keeps_the_connection() {
    let (client, mut server, mut dials) = open(alice().resumable()).await;
    let script = async {
        let (request, _) = server.said().await;
        pass_test(&mut dials).await;
        tokio::time::advance(Duration::from_secs(5)).await;
        tokio::task::yield_now().await;
        server.answer(request, "late").await;
    };
    assert_eq!(tokio::join!(client.request(SAY, text("hello")), script).0, Ok(text("late")));
}

#[tokio::test(start_paused = true)]
async fn probes_need_an_interval_and_reconnects() {
    for options in [alice(), alice().resumable().probe_interval(Duration::ZERO)] {
        let reconnects = options.reconnect.is_some();
        let (client, _silent, mut dials) = open(options).await;
        client.probe();
        assert!(timeout(Duration::from_secs(20), dials.recv()).await.is_err());
        assert_eq!(client.reconnect(), reconnects);
    }
}

#[tokio::test(start_paused = true)]
async fn first_login_waits_for_the_code_and_gives_up() {
    let (net, mut dials) = network(4096);
    let began = Instant::now();
    let script = async {
        for _ in 0..3 {
            let mut server = dials.recv().await.unwrap();
            let (request, _) = server.auth().await;
            server
                .send(|out| payload::encode_refusal(out, AUTH, request, code::LOGIN_QUEUE_FULL.result()))
                .await;
        }
    };
    let (client, ()) = tokio::join!(Client::connect_over(net, alice().retry_first_login(2)), script);
    assert_eq!(client.unwrap_err().code(), Some(&code::LOGIN_QUEUE_FULL));
    assert_eq!(began.elapsed().as_secs(), 10);
}
