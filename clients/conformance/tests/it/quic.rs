//! The Rust client and a gateway over QUIC, with the faults that only UDP has.

use std::net::{Ipv4Addr, SocketAddr};

use client::arena::MatchClient;
use client::{Client, Event, Options};
use conformance::game::{self, Probe};
use conformance::messages::{Amount, Note, Piece};
use conformance::tally::Tally;
use linkstead::arena::Match;
use linkstead::testing::{self, Cluster};
use servers::udp::{Faults, UdpRelay};
use servers::{Poll, Proxy};

const BLOCKED: Faults = Faults { lost_percent: 100, repeated_percent: 0, delay_ms_max: 0 };

/// One gateway, behind relays for UDP and TCP on one port.
struct Site {
    cluster: Cluster,
    udp: UdpRelay,
    tcp: Proxy,
}

impl Site {
    async fn start(settings: &[(&str, &str)]) -> Self {
        let mut builder = Cluster::builder(game::provider).linkds(1).set("linkd.quic.enabled", true);
        for (key, value) in settings {
            builder = builder.set(key, value);
        }
        let cluster = Box::pin(builder.start()).await.unwrap();
        let gateway: SocketAddr = cluster.addrs().parse().unwrap();
        loop {
            let tcp = Proxy::start(gateway.port()).unwrap();
            // The number may be taken for UDP.
            if let Ok(udp) = UdpRelay::start((gateway.ip(), tcp.port).into(), gateway, 1).await {
                return Self { cluster, udp, tcp };
            }
        }
    }

    fn options(&self, account: &str) -> Options {
        let options = Options::new(&format!("127.0.0.1:{}", self.tcp.port), account).resumable();
        options.quic_pinned(self.cluster.quic_certificate_hash().unwrap()).unwrap()
    }

    /// On a busy machine, TCP may win the race.
    async fn connect_over_quic(&self, options: Options) -> Client {
        let connect = async || Client::connect(options.clone()).await.ok().filter(Client::uses_quic);
        Poll::every_ms(10).until("a client uses QUIC", connect).await
    }
}

async fn join(client: &Client) -> MatchClient {
    client.request(Probe::START, Note::new("match", 0)).await.unwrap();
    MatchClient::join_current(client, Tally::MODULE).await.unwrap()
}

/// Sends inputs without waiting for each other, and checks the sum in each reply and in a state.
async fn add_ones(seat: &MatchClient, sums: std::ops::RangeInclusive<u64>) {
    let replies: Vec<_> = sums.clone().map(|_| seat.input::<Amount>(&Amount { value: 1 })).collect();
    for (reply, value) in replies.into_iter().zip(sums.clone()) {
        assert_eq!(reply.await.unwrap().outcome, Ok(Amount { value }));
    }
    while seat.next_state().await.unwrap().entity::<Piece>(1).unwrap().unwrap().value != *sums.end() {}
}

#[tokio::test]
async fn inputs_count_once_on_a_lossy_network() -> testing::Result {
    let site = Site::start(&[]).await;
    let client = site.connect_over_quic(site.options("ann").probe_interval(Default::default())).await;
    let seat = join(&client).await;
    site.udp.set(Faults { lost_percent: 15, repeated_percent: 20, delay_ms_max: 40 });
    for round in 0..12 {
        add_ones(&seat, 5 * round + 1..=5 * round + 5).await;
    }
    assert!(client.uses_quic() && seat.stats().delta_states > 0);
    assert_eq!(client.stats().reconnects, 0);
    site.udp.set(Faults::default());
    client.close().await;
    site.cluster.stop().await
}

#[tokio::test]
async fn connection_survives_a_change_of_address() -> testing::Result {
    let site = Site::start(&[]).await;
    let client = site.connect_over_quic(site.options("ann").probe_interval(Default::default())).await;
    let seat = join(&client).await;
    for host in 2..5 {
        site.udp.move_to(Ipv4Addr::new(127, 0, 0, host).into()).await.unwrap();
        add_ones(&seat, u64::from(host) - 1..=u64::from(host) - 1).await;
    }
    assert!(client.uses_quic());
    assert_eq!(client.stats().reconnects, 0);
    client.close().await;
    site.cluster.stop().await
}

#[tokio::test]
async fn blocked_udp_falls_back_to_tcp() -> testing::Result {
    let site = Site::start(&[]).await;
    let client = site.connect_over_quic(site.options("ann")).await;
    let seat = join(&client).await;
    add_ones(&seat, 1..=1).await;

    site.udp.set(BLOCKED);
    add_ones(&seat, 2..=4).await;
    assert!(!client.uses_quic());
    while !matches!(client.events().next().await.unwrap(), Event::Resumed { .. }) {}
    assert!(!Client::connect(site.options("bob")).await?.uses_quic());
    site.cluster.stop().await
}

/// As after a restart, the gateway misses QUIC's head start and is back just in time for TCP. Here the TCP port is
/// mute, so that a client that settles for it needs a second attempt.
#[tokio::test]
async fn reconnect_returns_to_quic_that_is_late() -> testing::Result {
    let site = Site::start(&[]).await;
    let returns_at_once = async || {
        let mute = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let mut options = site.options("ann").quic_port(site.tcp.port);
        options.addrs = vec![mute.local_addr().unwrap().to_string()];
        let client = Client::connect(options).await.ok()?;

        site.udp.set(BLOCKED);
        client.reconnect();
        let _fallback = mute.accept().await.unwrap();
        site.udp.set(Faults::default());
        loop {
            if let Event::Resumed { tries, .. } = client.events().next().await.unwrap() {
                client.close().await;
                return (tries == 1).then_some(());
            }
        }
    };
    // On a busy machine, QUIC may miss its second chance too.
    Poll::every_ms(10).until("a reconnect returns to QUIC", returns_at_once).await;
    site.cluster.stop().await
}

/// QUIC has no way to name the cause before its handshake, so the client learns it over TCP.
#[tokio::test]
async fn quic_clients_count_towards_the_limits() -> testing::Result {
    let site = Site::start(&[("linkd.connections_max", "1")]).await;
    let client = site.connect_over_quic(site.options("ann")).await;
    let refused = Client::connect(site.options("bob")).await.unwrap_err();
    assert_eq!(refused.code(), Some(&client::code::TOO_MANY_CONNECTIONS));
    client.close().await;
    site.connect_over_quic(site.options("bob")).await.close().await;
    site.cluster.stop().await
}
