//! Subscriptions against a scripted provider.

use linkstead_client::{Client, Options, Reconnect, Rpc, Subscription, code};
use prost::Message;
use wire::view::{self, Acknowledge, Ended, Piece, Subscribe, Unsubscribe, Update};

use crate::fake_network::{Dials, Server, Text, alice, network, text};
use crate::match_server::{MODULE, admitted};

const VIEW: Rpc<Text, Text> = Rpc::new(MODULE, 7, "Town.board");
const SUBSCRIBE: Rpc<Subscribe, ()> = Rpc::new(MODULE, view::SUBSCRIBE, "subscribe");
const ACKNOWLEDGE: Rpc<Acknowledge, ()> = Rpc::new(MODULE, view::ACKNOWLEDGE, "acknowledge");
const UNSUBSCRIBE: Rpc<Unsubscribe, ()> = Rpc::new(MODULE, view::UNSUBSCRIBE, "unsubscribe");

fn update(subscription: u64, sequence: u64, value: &str) -> Update {
    let pieces = vec![Piece { data: text(value).encode_to_vec().into(), ..Piece::default() }];
    Update { subscription, sequence, pieces, acknowledge: false }
}

/// Accepts a Subscribe, whose first value precedes the response. Returns its number.
async fn accept(server: &mut Server, value: &str) -> u64 {
    let request = server.expect(SUBSCRIBE).await;
    assert_eq!((request.message.view, &request.message.arguments[..]), (7, &text("id").encode_to_vec()[..]));
    server.push_match(view::UPDATE, update(request.message.subscription, 1, value)).await;
    server.reply(&request, ()).await;
    request.message.subscription
}

async fn expect_unsubscribe(server: &mut Server, number: u64) {
    let request = server.expect(UNSUBSCRIBE).await;
    assert_eq!(request.message.subscription, number);
    server.reply(&request, ()).await;
}

/// Returns subscription 1 with the value "first".
async fn subscribed() -> (Subscription<Text>, Server, Client, Dials) {
    let (net, mut dials) = network(64 * 1024);
    let options = Options { reconnect: Some(Reconnect::default()), ..alice() };
    let (client, mut server) = tokio::join!(Client::connect_over(net, options), admitted(&mut dials));
    let client = client.unwrap();
    let (subscription, _) = tokio::join!(client.subscribe(VIEW, text("id")), accept(&mut server, "first"));
    (subscription.unwrap(), server, client, dials)
}

#[tokio::test(start_paused = true)]
async fn each_failure_restarts_with_a_new_number() {
    let (mut subscription, mut server, _client, _dials) = subscribed().await;
    for number in 1..=5 {
        match number {
            1 => server.report(&code::PROVIDER_BROKEN).await,
            2 => server.push_match(view::UPDATE, update(number, 3, "after a gap")).await,
            3 => {
                let pieces = vec![Piece { length: 100, ..Piece::default() }];
                server.push_match(view::UPDATE, Update { pieces, ..update(number, 2, "") }).await;
            }
            4 => {
                let ended =
                    Ended { subscription: number, code: code::UNAVAILABLE.result(), ..Ended::default() };
                server.push_match(view::ENDED, ended).await;
            }
            _ => {
                server
                    .push_match(view::UPDATE, Update { acknowledge: true, ..update(number, 2, "value 4") })
                    .await;
                let request = server.expect(ACKNOWLEDGE).await;
                assert_eq!(request.message, Acknowledge { subscription: number, sequence: 2 });
                server.fail(&request, code::UNKNOWN_PROTOCOL.result()).await;
            }
        }
        expect_unsubscribe(&mut server, number).await;
        let value = format!("value {number}");
        assert_eq!(accept(&mut server, &value).await, number + 1);
        server.push_match(view::UPDATE, update(number, 2, "late")).await;
        server.expect_nothing(10).await;
        assert_eq!(subscription.changed().await.unwrap(), text(&value));
    }
    drop(subscription);
    expect_unsubscribe(&mut server, 6).await;
}

#[tokio::test(start_paused = true)]
async fn an_equal_value_after_a_reconnect_is_no_change() {
    let (mut subscription, server, _client, mut dials) = subscribed().await;
    drop(server);
    let mut server = admitted(&mut dials).await;
    let number = loop {
        // Depending on the order of tasks, an Unsubscribe of the old number comes first.
        let received = server.next().await.unwrap();
        if received.type_id == SUBSCRIBE.type_id {
            break Subscribe::decode(received.body).unwrap().subscription;
        }
    };
    server.push_match(view::UPDATE, update(number, 1, "first")).await;
    tokio::select! {
        biased;
        value = subscription.changed() => panic!("{value:?} is reported as a change"),
        () = server.expect_nothing(10) => {}
    }
    server.push_match(view::UPDATE, update(number, 2, "second")).await;
    assert_eq!(subscription.changed().await.unwrap(), text("second"));
}

#[tokio::test(start_paused = true)]
async fn a_code_of_the_game_ends_the_subscription() {
    let (mut subscription, mut server, _client, _dials) = subscribed().await;
    let ended = Ended { subscription: 1, code: i64::from(MODULE) << 32 | 3, name: "NOT_MEMBER".into() };
    server.push_match(view::ENDED, ended).await;
    let error = subscription.changed().await.unwrap_err();
    assert!(error.to_string().contains("NOT_MEMBER"), "{error}");
    expect_unsubscribe(&mut server, 1).await;
    server.expect_nothing(3_000).await;
    assert_eq!(subscription.changed().await, Err(error));
}
