//! WebSocket clients behind an HTTP proxy. The test's connections from loopback play the proxy.

use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use linkd::Linkd;
use linkd::config::{Auth as Mode, Config, ProxyProtocol};
use linkd::router::SessionSelector;
use node::config::Time;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};
use wire::auth::{AUTH, Auth};
use wire::code;

use crate::bad_input::client::auth;
use crate::client_ports::{answer, linkd};
use crate::cluster::{Directory, within};

type Socket = WebSocketStream<TcpStream>;

async fn trusting(
    service_manager: &Directory,
    proxy: &str,
    change: impl FnOnce(&mut Config),
) -> std::sync::Arc<linkd::Linkd> {
    linkd(service_manager, None, |config| {
        config.websocket.trusted_proxies = vec![proxy.to_owned().try_into().unwrap()];
        change(config);
    })
    .await
}

async fn dial(linkd: &Linkd) -> TcpStream {
    net::Tcp::dial(&linkd.ws_addr.unwrap().to_string()).await.unwrap()
}

/// Requests the upgrade for `client`. The error is the HTTP status.
async fn upgrade(stream: TcpStream, client: &str) -> Result<Socket, u16> {
    let mut request = "ws://linkd/".into_client_request().unwrap();
    request.headers_mut().insert("X-Forwarded-For", client.parse().unwrap());
    match within(client_async(request, stream)).await {
        Ok((socket, _)) => Ok(socket),
        Err(Error::Http(response)) => Err(response.status().as_u16()),
        Err(error) => panic!("{error}"),
    }
}

async fn log_in(socket: &mut Socket) -> i64 {
    let login = auth(Auth { account: b"ann", token: b"forged", ..Auth::default() });
    socket.send(Message::Binary(login.into())).await.unwrap();
    answer(socket, AUTH).await.0.code
}

async fn sessions(linkd: &Linkd) -> String {
    format!("{:?}", linkd.lookup(SessionSelector::Account(base::Account::new("ann").unwrap())).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_limit_applies_to_each_client() {
    let service_manager = Directory::start();
    let linkd = trusting(&service_manager, "127.0.0.0/8", |config| config.per_address_max = 1).await;
    // All are connected before the first has sent its request.
    let (one, two, three) = (dial(&linkd).await, dial(&linkd).await, dial(&linkd).await);
    let mut first = upgrade(one, "192.0.2.1").await.unwrap();
    let _others = (upgrade(two, "192.0.2.2").await.unwrap(), upgrade(three, "2001:db8::1").await.unwrap());
    for same in ["192.0.2.9, 192.0.2.1", "::ffff:192.0.2.2", "[2001:db8::2]:5"] {
        assert_eq!(upgrade(dial(&linkd).await, same).await.err(), Some(503), "{same}");
    }
    assert_eq!(log_in(&mut first).await, 0);
    assert!(sessions(&linkd).await.contains("192.0.2.1:0"), "{}", sessions(&linkd).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn header_from_another_peer_is_ignored() {
    let service_manager = Directory::start();
    let linkd = trusting(&service_manager, "10.0.0.0/8", |config| config.per_address_max = 1).await;
    let mut first = upgrade(dial(&linkd).await, "192.0.2.1").await.unwrap();
    assert_eq!(upgrade(dial(&linkd).await, "192.0.2.2").await.err(), Some(503));
    assert_eq!(log_in(&mut first).await, 0);
    assert!(sessions(&linkd).await.contains("127.0.0.1:"));
}

/// The address in the PROXY header, not the balancer's, decides whether the HTTP header is trusted.
#[tokio::test(flavor = "multi_thread")]
async fn http_proxy_may_be_behind_a_balancer() {
    let service_manager = Directory::start();
    let linkd = trusting(&service_manager, "10.0.0.0/8", |config| {
        (config.proxy_protocol, config.per_address_max) = (ProxyProtocol::Required, 1);
        config.proxy_from = vec!["127.0.0.1".to_owned().try_into().unwrap()];
    })
    .await;
    let mut open = Vec::new();
    for (peer, client) in [("10.0.0.1", "192.0.2.1"), ("10.0.0.1", "192.0.2.2"), ("192.0.2.3", "192.0.2.1")] {
        let mut stream = dial(&linkd).await;
        stream.write_all(format!("PROXY TCP4 {peer} 10.0.0.9 5 443\r\n").as_bytes()).await.unwrap();
        open.push(upgrade(stream, client).await.unwrap());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_logins_lock_out_only_their_client() {
    let (service_manager, dir) = (Directory::start(), tempfile::tempdir().unwrap());
    let key = dir.path().join("ticket.pub");
    std::fs::write(&key, wire::ticket::Signer::new(1, &[7; 32]).public().to_string()).unwrap();
    let strict = |config: &mut Config| {
        (config.auth, config.ticket.keys) = (Some(Mode::Ticket), vec![key]);
        (config.auth_failures_burst, config.auth_failures_per_second) = (1, 1);
    };
    let linkd = trusting(&service_manager, "127.0.0.1", strict).await;
    let attempt = async |client| log_in(&mut upgrade(dial(&linkd).await, client).await.unwrap()).await;
    within(async { while attempt("192.0.2.1").await != code::TOO_MANY_ATTEMPTS.result() {} }).await;
    assert_eq!(attempt("192.0.2.2").await, code::TICKET_INVALID.result());
}

/// One client only responds to pings, as a throttled browser tab does. The other does not even read.
#[tokio::test(flavor = "multi_thread")]
async fn pongs_keep_an_idle_client_connected() {
    let service_manager = Directory::start();
    let idle = |config: &mut Config| config.idle_timeout = Time(Duration::from_secs(3));
    let linkd = linkd(&service_manager, None, idle).await;
    let mut tab = upgrade(dial(&linkd).await, "").await.unwrap();
    assert_eq!(log_in(&mut tab).await, 0);
    let mut dead = upgrade(dial(&linkd).await, "").await.unwrap();
    assert_eq!(log_in(&mut dead).await, 0);
    let mut pings_after_close = 0;
    for _ in 0..30 {
        let message = within(tab.next()).await.unwrap().unwrap();
        assert!(message.is_ping(), "{message:?}");
        pings_after_close += linkd.totals().closed_by.len();
        if pings_after_close == 2 {
            break;
        }
    }
    assert_eq!(linkd.totals().closed_by, [("IDLE_TIMEOUT", 1)].into());
}
