//! Connecting: greeting, login and their failures.

use std::time::{Duration, UNIX_EPOCH};

use linkstead_client::{Cause, Client, Error, Options};
use wire::auth::AUTH;
use wire::link::message::Ban;
use wire::{code, payload, report};

use crate::fake_network::{alice, connected, network};

/// Connects while `script` plays the server of the first dial.
macro_rules! connect {
    ($options:expr, |$server:ident| $script:block) => {{
        let (net, mut dials) = network(4096);
        let serve = async {
            let mut $server = dials.recv().await.unwrap();
            $script
        };
        tokio::join!(Client::connect_over(net, $options), serve).0
    }};
}

#[tokio::test(start_paused = true)]
async fn a_client_answers_the_greeting_and_logs_in_behind_it() {
    let options = Options { token: "t".into(), app_version: "1.2.0.0".into(), ..alice() };
    let client = connect!(options, |server| {
        assert_eq!(server.admit().await, "alice");
    });
    assert_eq!(client.unwrap().account(), "alice");
}

#[tokio::test(start_paused = true)]
async fn slow_name_lookup_is_outside_the_connect_timeout() {
    let started = tokio::time::Instant::now();
    let client = connect!(Options::new("slow-name:1", "alice").without_reconnect(), |server| {
        server.admit().await;
    });
    assert!(client.is_ok() && started.elapsed() > alice().connect_timeout);
}

/// The connection works however the bytes are fragmented.
/// Holds: BI-046.
#[tokio::test(start_paused = true)]
async fn bytes_may_come_one_by_one() {
    let (net, mut dials) = network(1);
    let serve = async {
        let mut server = dials.recv().await.unwrap();
        server.admit().await;
        let (session, _) = server.said().await;
        server.push("first").await;
        server.answer(session, "yes").await;
    };
    let play = async {
        let client = Client::connect_over(net, alice()).await.unwrap();
        let reply =
            client.request(crate::fake_network::SAY, crate::fake_network::text("hello")).await.unwrap();
        (reply.text, client.pushes().next().await.unwrap().decode::<crate::fake_network::Text>())
    };
    let ((reply, push), ()) = tokio::join!(play, serve);
    assert_eq!((reply.as_str(), push.unwrap().unwrap().text.as_str()), ("yes", "first"));
}

#[tokio::test(start_paused = true)]
async fn without_handshake_the_client_speaks_first() {
    let client = connect!(Options { handshake: false, ..alice() }, |server| {
        let auth = server.next().await.unwrap();
        assert_eq!(auth.type_id, AUTH);
        server.send(|out| payload::encode_refusal(out, AUTH, auth.head.session, 0)).await;
    });
    assert!(client.is_ok());
}

#[tokio::test(start_paused = true)]
async fn rejected_login_returns_its_code() {
    let refused = connect!(alice(), |server| {
        let (session, _) = server.auth().await;
        server.send(|out| payload::encode_refusal(out, AUTH, session, code::NAME_INVALID.result())).await;
    });
    let error = refused.unwrap_err();
    assert_eq!((error.code(), error.retry()), (Some(&code::NAME_INVALID), base::Retry::Never));
}

#[tokio::test(start_paused = true)]
async fn the_report_before_the_close_is_the_cause() {
    let full = connect!(alice(), |server| {
        server.report(&code::TOO_MANY_CONNECTIONS).await;
    });
    let error = full.unwrap_err();
    assert_eq!(error.code(), Some(&code::TOO_MANY_CONNECTIONS));
    assert!(matches!(error, Error::Closed(Cause::Reported(_))), "{error}");
}

#[tokio::test(start_paused = true)]
async fn ban_comes_from_its_fields() {
    let text = "banned until 2100-01-01T00:00:00Z: spam";
    let cases = [
        (Some(Ban::new("rule 7: 卖号", None)), "rule 7: 卖号", None),
        (Some(Ban::new("", Some(253_402_300_799))), "", Some(253_402_300_799)),
    ];
    for (fields, reason, until_s) in cases {
        let refused = connect!(alice(), |server| {
            let from = report::From::Provider;
            server
                .send(|out| report::encode_with_ban(out, from, code::KICKED.number, text, fields.as_ref()))
                .await;
        });

        let ban = refused.unwrap_err().ban().unwrap();
        assert_eq!(ban.reason, reason);
        assert_eq!(ban.until, until_s.map(|until_s| UNIX_EPOCH + Duration::from_secs(until_s)));
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_and_a_close_in_one_read_are_both_seen() {
    let refused = connect!(alice(), |server| {
        let (session, _) = server.auth().await;
        let result = code::VERSION_NOT_SERVED.result();
        server
            .send(|out| {
                payload::encode_refusal(out, AUTH, session, result);
                report::encode(out, report::From::Link, code::VERSION_NOT_SERVED.number, "");
            })
            .await;
    });
    assert_eq!(refused.unwrap_err().code(), Some(&code::VERSION_NOT_SERVED));
}

#[tokio::test(start_paused = true)]
async fn non_linkd_server_is_detected() {
    let http = connect!(alice(), |server| {
        server.send(|out| out.extend_from_slice(b"HTTP/1.1 400 Bad Request\r\n\r\n")).await;
    });
    assert!(matches!(http.unwrap_err(), Error::NotLinkd { addr, .. } if addr == "linkd-1:7710"));
}

#[tokio::test(start_paused = true)]
async fn unresponsive_server_hits_the_connect_timeout() {
    let started = tokio::time::Instant::now();
    let (net, _dials) = network(4096);
    let error = Client::connect_over(net, alice()).await.unwrap_err();
    assert!(matches!(error, Error::ConnectTimeout { .. }), "{error}");
    assert_eq!(started.elapsed(), Duration::from_secs(10));
    let (net, _dials) = network(4096);
    let error =
        Client::connect_over(net, Options::new("mute:1", "alice").without_reconnect()).await.unwrap_err();
    assert!(matches!(error, Error::ConnectTimeout { .. }), "{error}");
}

#[tokio::test(start_paused = true)]
async fn every_address_is_tried_once() {
    let (net, mut dials) = network(4096);
    let serve = async {
        let mut server = dials.recv().await.unwrap();
        server.admit().await;
        server
    };
    let addrs = "down-1:1,linkd-2:2,down-3:3";
    let (client, server) = tokio::join!(
        Client::connect_over(net.clone(), Options::new(addrs, "alice").without_reconnect()),
        serve
    );
    assert_eq!(client.unwrap().addr().as_deref(), Some("linkd-2:2"));
    drop(server);
    let error = Client::connect_over(net, Options::new("down-1:1,down-2:2", "alice").without_reconnect())
        .await
        .unwrap_err();
    assert!(matches!(error, Error::Unreachable { .. }), "{error}");
}

#[tokio::test(start_paused = true)]
async fn queued_data_is_sent_before_close() {
    let (client, mut server) = connected(alice()).await;
    client.notify(crate::fake_network::WAVE, crate::fake_network::text("bye")).unwrap();
    let serve = async {
        let wave = server.next().await.unwrap();
        assert_eq!(wave.type_id, crate::fake_network::WAVE.type_id);
        let end = server.next().await;
        drop(server);
        end
    };
    let ((), end) = tokio::join!(client.close(), serve);
    assert_eq!((end, client.closed()), (None, Some(Cause::ByUs)));
    let after = client.notify(crate::fake_network::WAVE, crate::fake_network::text("late")).unwrap_err();
    assert_eq!(after, Error::Closed(Cause::ByUs));
}

#[tokio::test]
async fn client_works_over_a_real_socket() {
    let (addr, accept) = crate::fake_network::listening().await;
    let serve = async {
        let mut server = accept.await;
        server.admit().await;
        for _ in 0..100 {
            let (session, said) = server.said().await;
            server.push(&said.text).await;
            server.answer(session, &said.text).await;
        }
        assert!(server.next().await.is_none());
    };
    let play = async {
        let client = Client::connect(Options::new(&addr, "alice").without_reconnect()).await.unwrap();
        for i in 0..100 {
            let said = crate::fake_network::text(&i.to_string());
            assert_eq!(client.request(crate::fake_network::SAY, said.clone()).await, Ok(said.clone()));
            let push = client.pushes().next().await.unwrap();
            assert_eq!(push.decode::<crate::fake_network::Text>(), Some(Ok(said)));
        }
        client.close().await;
    };
    tokio::join!(serve, play);
}
