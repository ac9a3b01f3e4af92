//! The zone client against a scripted server. The conformance suite has the cases that a real cluster can produce.

use std::time::Duration;

use linkstead_client::arena::message::{ENDED, MatchResult};
use linkstead_client::arena::{MatchError, MatchOptions, Refusal, ZoneClient};
use linkstead_client::{Client, Options};
use wire::arena::zone::{Protocols, ZoneTicket};

use crate::fake_network::{Server, network};
use crate::match_server::{MATCH, MODULE, admitted};

const ZONE: Protocols = Protocols::of(MODULE);

async fn connected() -> (Client, Server) {
    let (net, mut dials) = network(64 * 1024);
    let connecting = Client::connect_over(net, Options::new("one:1", "ann").without_reconnect());
    let (client, server) = tokio::join!(connecting, admitted(&mut dials));
    (client.unwrap(), server)
}

async fn issue_ticket(server: &mut Server, after: u64, zone: &str) {
    let request = server.expect(ZONE.enter).await;
    assert_eq!(request.message.after, after);

    let mut ticket = ZoneTicket::default();
    ticket.match_id = 42;
    ticket.session = after + 1;
    ticket.zone = zone.into();
    server.reply(&request, ticket).await;
}

async fn end_visit(server: &mut Server) {
    server.push_match(ENDED, MatchResult { match_id: 42, ..MatchResult::default() }).await;
}

async fn entered() -> (ZoneClient, Server) {
    let (client, mut server) = connected().await;
    let (world, _) = tokio::join!(ZoneClient::enter(&client, MODULE, "hall"), async {
        issue_ticket(&mut server, 0, "hall").await;
        server.accept_join(7, 0).await
    });
    (world.unwrap(), server)
}

/// The result of the second visit precedes the reply to its join. The clock is paused, so any timer would show.
#[tokio::test(start_paused = true)]
async fn crossings_wait_for_no_timer() {
    let (world, mut server) = entered().await;
    let began = tokio::time::Instant::now();
    end_visit(&mut server).await;
    issue_ticket(&mut server, 1, "stairs").await;
    server.expect(MATCH.join).await;
    end_visit(&mut server).await;
    issue_ticket(&mut server, 2, "cellar").await;
    server.accept_join(1, 0).await;

    assert_eq!(world.next_visit().await.unwrap().zone(), "cellar");
    assert_eq!(tokio::time::Instant::now(), began);
}

#[tokio::test(start_paused = true)]
async fn dropped_client_neither_follows_nor_leaves() {
    let (world, mut server) = entered().await;
    let visit = world.visit();
    drop(world);
    end_visit(&mut server).await;

    visit.ended().await.unwrap();
    server.expect_nothing(500).await;
}

#[tokio::test(start_paused = true)]
async fn entry_is_repeated_until_the_join_timeout() {
    let (client, mut server) = connected().await;
    let after = Duration::from_secs(10);
    let mut options = MatchOptions::default();
    options.join_timeout = after;
    tokio::spawn(async move {
        // The first request gets no reply.
        let first = server.expect(ZONE.enter).await;
        loop {
            let request = server.expect(ZONE.enter).await;
            assert_eq!(request.message, first.message);
            server.reject(&request, Refusal::Recovering).await;
        }
    });

    let error = ZoneClient::enter_with(&client, MODULE, "hall", options).await.unwrap_err();
    assert_eq!(
        error,
        MatchError::Unreachable { after, last: MatchError::Refused(Refusal::Recovering).into() }
    );
}
