//! A match client with a healthy owner: tickets, states, inputs and the end.

use std::time::Duration;

use linkstead_client::arena::message::{
    Applied, ENDED, INPUT_BYTES_MAX, INPUT_WINDOW, Joined, MatchResult, Participant, STATE, State,
};
use linkstead_client::arena::{MatchClient, MatchError, Refusal};
use linkstead_client::{Cause, Error, Event, Options};
use prost::Message;
use tokio::time::Instant;
use wire::code;

use crate::fake_network::{Text, alice, connected, text};
use crate::match_server::{MATCH, MODULE, fire, joined, playing, state, ticket};

#[tokio::test(start_paused = true)]
async fn ticket_is_polled_until_the_match_is_ready() {
    let (client, mut server) = connected(alice()).await;
    let serve = async {
        let began = Instant::now();
        for refusal in [[Refusal::Queued; 100], [Refusal::Starting; 100]].concat() {
            let request = server.expect(MATCH.ticket).await;
            server.reject(&request, refusal).await;
        }
        assert!((20..50).contains(&began.elapsed().as_secs()));
        let request = server.expect(MATCH.ticket).await;
        server.fail(&request, code::NO_PROVIDER.result()).await;
        let request = server.expect(MATCH.ticket).await;
        server.reply(&request, ticket()).await;
        server.accept_join(7, 0).await
    };
    let (game, join) = tokio::join!(MatchClient::join_current(&client, MODULE), serve);
    let game = game.unwrap();
    assert_eq!((game.match_id(), game.seat(), game.session()), (42, Some(3), 5));
    assert!(join.token == ticket().token && join.client != 0);
}

#[tokio::test(start_paused = true)]
async fn final_refusals_of_ticket_and_join_are_returned() {
    let (client, mut server) = connected(alice()).await;
    let serve = async {
        let request = server.expect(MATCH.ticket).await;
        server.reject(&request, Refusal::NoMatch).await;
    };
    let (refused, ()) = tokio::join!(MatchClient::ticket(&client, MODULE, 0), serve);
    assert_eq!(refused, Err(MatchError::Refused(Refusal::NoMatch)));
    for refusal in [Refusal::TicketExpired, Refusal::TicketReplayed, Refusal::Full, Refusal::Ended] {
        let serve = async {
            let request = server.expect(MATCH.join).await;
            server.reject(&request, refusal).await;
        };
        let (refused, ()) = tokio::join!(MatchClient::join(&client, MODULE, ticket()), serve);
        assert_eq!(refused.unwrap_err(), MatchError::Refused(refusal));
    }
    server.expect_nothing(5_000).await;
}

#[tokio::test(start_paused = true)]
async fn states_are_decoded_with_events_disabled() {
    let (game, mut server, client, _dials) = playing(Options { events_max: 0, ..alice() }).await;
    server.push_state(7, 100, 0).await;
    assert_eq!(server.expect_ack().await, (7, 100));
    assert_eq!(game.next_state().await.unwrap().tick, 100);
    server.push_state(7, 101, 1).await;
    server.push_state(7, 102, 2).await;
    // A repeated tick, an older epoch and another match.
    server.push_state(7, 101, 0).await;
    server.push_state(6, 200, 0).await;
    server.push_match(STATE, State { match_id: 43, ..state(7, 300, 0) }).await;
    server.expect_nothing(10).await;
    let newest = game.next_state().await.unwrap();
    assert_eq!(newest.decode::<Text>().unwrap(), [(1, text("the tick is 102 now"))]);
    assert_eq!((newest.entity::<Text>(2), game.state()), (None, Some(newest)));
    let (stats, delta_bytes) =
        (game.stats(), state(7, 101, 1).encoded_len() + state(7, 102, 2).encoded_len());
    assert_eq!((stats.full_states, stats.delta_states, stats.delta_bytes), (3, 2, delta_bytes as u64));
    assert_eq!(client.stats().ignored, 0);
}

#[tokio::test(start_paused = true)]
async fn match_pushes_bypass_the_event_queue() {
    let (game, mut server, client, _dials) = playing(alice()).await;
    server.push_state(7, 100, 0).await;
    game.next_state().await.unwrap();
    drop(game);
    server.push_state(7, 101, 1).await;
    server.push("chat").await;
    let Some(Event::Push(push)) = client.events().next().await else { panic!("expected a push") };
    assert_eq!(push.decode::<Text>(), Some(Ok(text("chat"))));
    server.expect_ack().await;
    server.expect_nothing(5_000).await;
}

#[tokio::test(start_paused = true)]
async fn ack_is_sent_only_without_inputs() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    server.push_state(7, 100, 0).await;
    server.expect_ack().await;
    for tick in 101..=120 {
        server.push_state(7, tick, 1).await;
        server.expect_nothing(50).await;
        if tick % 4 == 0 {
            drop(fire(&game, "a"));
            let input = server.expect_input((tick - 100) / 4).await;
            assert_eq!((input.message.epoch, input.message.acknowledged), (7, tick));
            server.apply(&input, tick).await;
        }
    }
    for tick in 121..=125 {
        server.push_state(7, tick, 1).await;
        server.expect_nothing(50).await;
    }
    server.push_state(7, 126, 1).await;
    assert_eq!(server.expect_ack().await, (7, 126));
}

#[tokio::test(start_paused = true)]
async fn rejected_input_uses_up_its_number() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let (first, second) = (fire(&game, "a"), fire(&game, "b"));
    let input = server.expect_input(1).await;
    server.reply(&input, Applied { tick: 100, code: 4, predicted: true, ..Applied::default() }).await;
    let input = server.expect_input(2).await;
    server.apply(&input, 101).await;
    let (first, second) = (first.await.unwrap(), tokio::spawn(second).await.unwrap().unwrap());
    assert_eq!((first.sequence, first.tick, first.predicted, first.outcome), (1, 100, true, Err(4)));
    assert_eq!((second.sequence, second.epoch, second.outcome), (2, Some(7), Ok(text("b"))));
}

#[tokio::test(start_paused = true)]
async fn local_refusals_use_no_number() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let large = fire(&game, &"x".repeat(INPUT_BYTES_MAX - 2)).await;
    assert_eq!(large, Err(MatchError::InputTooLarge(INPUT_BYTES_MAX + 1)));
    let mut pending: Vec<_> = (0..INPUT_WINDOW).map(|_| fire(&game, "a")).collect();
    let oldest = server.expect_input(1).await;
    for sequence in 2..=INPUT_WINDOW {
        let input = server.expect_input(sequence).await;
        server.apply(&input, 100).await;
    }
    pending.pop().unwrap().await.unwrap();
    assert_eq!(fire(&game, "a").await, Err(MatchError::WindowFull));
    server.apply(&oldest, 100).await;
    pending.remove(0).await.unwrap();
    drop(fire(&game, "a"));
    server.expect_input(INPUT_WINDOW + 1).await;
}

#[tokio::test(start_paused = true)]
async fn end_reports_which_inputs_were_applied() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let inputs = [fire(&game, "a"), fire(&game, "b"), fire(&game, "c")];
    let first = server.expect_input(1).await;
    server.apply(&first, 100).await;
    server.push_state(7, 100, 0).await;
    let players = vec![Participant { seat: 3, session: 5, processed: 2, account: "alice".into() }];
    let result = MatchResult { match_id: 42, players, ..MatchResult::default() };
    server.push_match(ENDED, MatchResult { match_id: 41, ..MatchResult::default() }).await;
    server.push_match(ENDED, result.clone()).await;
    assert_eq!(game.ended().await, Ok(result));
    let [a, b, c] = inputs;
    assert_eq!(a.await.unwrap().tick, 100);
    assert_eq!(b.await, Err(MatchError::Ended { applied: true }));
    assert_eq!(c.await, Err(MatchError::Ended { applied: false }));
    assert_eq!(fire(&game, "d").await, Err(MatchError::Ended { applied: false }));
    assert_eq!((game.next_state().await.unwrap().tick, game.next_state().await), (100, None));
}

#[tokio::test(start_paused = true)]
async fn leave_follows_the_inputs_and_survives_a_takeover() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let shot = fire(&game, "a");
    let serve = async {
        let input = server.expect_input(1).await;
        server.expect_nothing(100).await;
        server.apply(&input, 100).await;
        let leave = server.expect(MATCH.leave).await;
        server.fail(&leave, code::PROVIDER_BROKEN.result()).await;
        server.accept_join(8, 1).await;
        let leave = server.expect(MATCH.leave).await;
        assert_eq!((leave.message.match_id, leave.message.session), (42, 5));
        server.reply(&leave, ()).await;
    };
    assert_eq!(tokio::join!(game.leave(), serve).0, Ok(()));
    assert!(shot.await.is_ok());
    assert_eq!((game.ended().await, game.next_state().await), (Err(MatchError::Left), None));
}

#[tokio::test(start_paused = true)]
async fn newer_join_replaces_the_older_match_client() {
    let (game, mut server, client, _dials) = playing(alice()).await;
    let serve = async {
        let join = server.expect(MATCH.join).await;
        // The state precedes the reply.
        server.push_state(7, 100, 0).await;
        server.reply(&join, Joined { spectator: true, ..joined(7, 0) }).await;
    };
    let watcher = tokio::join!(MatchClient::join(&client, MODULE, ticket()), serve).0.unwrap();
    assert_eq!(game.ended().await, Err(MatchError::Replaced));
    assert_eq!((watcher.seat(), watcher.state().unwrap().tick), (None, 100));
    assert_eq!(fire(&watcher, "a").await, Err(MatchError::Spectator));
}

#[tokio::test(start_paused = true)]
async fn later_join_fails_one_that_waits_for_the_owner() {
    let (_game, mut server, client, _dials) = playing(alice()).await;
    let later = async {
        let stale = server.expect(MATCH.join).await;
        let serve = async {
            server.accept_join(7, 0).await;
            server.reply(&stale, joined(7, 0)).await;
        };
        tokio::join!(MatchClient::join(&client, MODULE, ticket()), serve).0.unwrap()
    };
    let (earlier, later) = tokio::join!(MatchClient::join(&client, MODULE, ticket()), later);
    assert_eq!(earlier.unwrap_err(), MatchError::Replaced);
    assert_eq!(fire(&later, "a").sequence(), Some(1));
}

#[tokio::test(start_paused = true)]
async fn closed_client_ends_the_match_client() {
    let (game, server, _client, _dials) = playing(alice()).await;
    let (shot, began) = (fire(&game, "a"), Instant::now());
    drop(server);
    let closed = MatchError::Client(Error::Closed(Cause::ByServer));
    assert_eq!((shot.await, game.ended().await), (Err(closed.clone()), Err(closed)));
    assert_eq!(began.elapsed(), Duration::ZERO);
}
