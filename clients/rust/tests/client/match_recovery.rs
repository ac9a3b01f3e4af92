//! A match client's rejoins and resends. Time is paused, so delays are exact.

use std::time::Duration;

use bytes::Bytes;
use linkstead_client::arena::message::{MOVED, MatchResult, Moved, Participant, STATE, State};
use linkstead_client::arena::{MatchError, Refusal};
use linkstead_client::{Options, Reconnect};
use tokio::time::Instant;
use wire::code;

use crate::fake_network::{Text, alice, text};
use crate::match_server::{MATCH, admitted, fire, joined, playing, state};

fn millis(since: Instant) -> u128 {
    since.elapsed().as_millis()
}

/// Input 2 was committed before the crash, and input 3 was not.
#[tokio::test(start_paused = true)]
async fn lost_owner_causes_one_rejoin_and_ordered_resends() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let [a, b, c] = [fire(&game, "a"), fire(&game, "b"), fire(&game, "c")];
    let sent = [server.expect_input(1).await, server.expect_input(2).await, server.expect_input(3).await];
    server.apply(&sent[0], 100).await;
    server.fail(&sent[1], code::PROVIDER_BROKEN.result()).await;
    let began = Instant::now();
    let first = server.expect(MATCH.join).await;
    assert_eq!((millis(began), game.is_recovering()), (0, true));
    let d = fire(&game, "d");
    server.reject(&first, Refusal::Recovering).await;
    let second = server.expect(MATCH.join).await;
    assert!((70..=131).contains(&millis(began)));
    server.fail(&second, code::NO_PROVIDER.result()).await;
    assert_eq!(server.accept_join(8, 2).await, first.message);
    let resent = [server.expect_input(2).await, server.expect_input(3).await, server.expect_input(4).await];
    server.fail(&sent[2], code::PROVIDER_BROKEN.result()).await;
    for (input, tick) in resent.iter().zip([100, 106, 106]) {
        server.apply(input, tick).await;
    }
    server.expect_nothing(900).await;
    let replies = [a.await, b.await, c.await, d.await].map(|reply| reply.unwrap());
    assert_eq!(replies.each_ref().map(|reply| reply.epoch), [Some(7), None, Some(8), Some(8)]);
    assert_eq!(replies.map(|reply| reply.outcome.unwrap().text), ["a", "b", "c", "d"]);
    assert_eq!((game.stats().rejoins, game.stats().resent_inputs, game.is_recovering()), (1, 2, false));
}

#[tokio::test(start_paused = true)]
async fn moved_does_not_wait_for_a_frozen_owner() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    server.push_state(7, 105, 0).await;
    server.expect_ack().await;
    let (shot, began) = (fire(&game, "a"), Instant::now());
    let frozen_input = server.expect_input(1).await;
    let frozen_join = server.expect(MATCH.join).await;
    assert_eq!(millis(began), 1_000, "no state has arrived");
    server.expect(MATCH.join).await;
    assert_eq!(millis(began), 2_000, "the join has timed out");
    server.push_match(MOVED, Moved { match_id: 42, epoch: 8 }).await;
    let join = server.expect(MATCH.join).await;
    assert_eq!(millis(began), 2_000);
    // The old owner wakes.
    server.reply(&frozen_join, joined(7, 0)).await;
    server.reject(&frozen_input, Refusal::NotJoined).await;
    server.push_state(7, 106, 0).await;
    server.expect_nothing(500).await;
    server.reply(&join, joined(8, 0)).await;
    let input = server.expect_input(1).await;
    server.push_state(8, 104, 0).await;
    assert_eq!(server.expect_ack().await, (8, 104));
    server.apply(&input, 105).await;
    assert_eq!(shot.await.unwrap().epoch, Some(8));
    server.push_match(MOVED, Moved { match_id: 42, epoch: 8 }).await;
    server.push_match(MOVED, Moved { match_id: 43, epoch: 9 }).await;
    server.expect_nothing(900).await;
}

#[tokio::test(start_paused = true)]
async fn late_replies_to_repeated_requests_count() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let shot = fire(&game, "a");
    let (input, join) = (server.expect_input(1).await, server.expect(MATCH.join).await);
    server.expect(MATCH.join).await;
    server.reply(&join, joined(7, 0)).await;
    server.expect_input(1).await;
    server.apply(&input, 100).await;
    assert_eq!(shot.await.unwrap().tick, 100);
}

#[tokio::test(start_paused = true)]
async fn unusable_state_or_newer_epoch_causes_a_rejoin() {
    let malformed = State { changes: Bytes::from_static(b"\x06\xff"), ..state(7, 101, 1) };
    for bad in [state(7, 101, 2), malformed, state(8, 90, 0)] {
        let (game, mut server, _client, _dials) = playing(alice()).await;
        server.push_state(7, 100, 0).await;
        server.expect_ack().await;
        let (epoch, began) = (bad.epoch, Instant::now());
        server.push_match(STATE, bad).await;
        server.accept_join(epoch, 0).await;
        server.push_state(epoch, 102, 0).await;
        assert_eq!((server.expect_ack().await, millis(began)), ((epoch, 102), 0));
        assert_eq!(game.state().unwrap().entity::<Text>(1), Some(Ok(text("the tick is 102 now"))));
    }
}

#[tokio::test(start_paused = true)]
async fn backpressure_delays_the_resend_without_a_join() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let (a, _b) = (fire(&game, "a"), fire(&game, "b"));
    let (first, second) = (server.expect_input(1).await, server.expect_input(2).await);
    server.reject(&first, Refusal::QueueFull).await;
    server.reject(&second, Refusal::OutOfOrder).await;
    server.expect_nothing(10).await;
    let _c = fire(&game, "c");
    server.expect_nothing(50).await;
    let first = server.expect_input(1).await;
    server.expect_input(2).await;
    server.expect_input(3).await;
    server.fail(&first, code::BUSY.result()).await;
    server.expect_nothing(60).await;
    let first = server.expect_input(1).await;
    server.apply(&first, 100).await;
    assert_eq!((a.await.unwrap().epoch, game.stats().rejoins), (Some(7), 0));
}

#[tokio::test(start_paused = true)]
async fn unanswered_input_is_resent_although_states_arrive() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let (_shot, began) = (fire(&game, "a"), Instant::now());
    server.expect_input(1).await;
    for tick in 1..=20 {
        server.push_state(7, tick, 0).await;
        if tick % 2 == 1 {
            server.expect_ack().await;
        }
        server.expect_nothing(499).await;
    }
    server.accept_join(7, 0).await;
    server.expect_input(1).await;
    assert_eq!(millis(began), 10_000);
}

#[tokio::test(start_paused = true)]
async fn reconnect_joins_again_and_resends() {
    let options = Options { reconnect: Some(Reconnect::default()), ..alice() };
    let (game, mut server, _client, mut dials) = playing(options).await;
    let (shot, began) = (fire(&game, "a"), Instant::now());
    server.expect_input(1).await;
    drop(server);
    let mut server = admitted(&mut dials).await;
    server.accept_join(7, 1).await;
    let input = server.expect_input(1).await;
    server.apply(&input, 100).await;
    assert_eq!((shot.await.unwrap().outcome, millis(began)), (Ok(text("a")), 0));
}

#[tokio::test(start_paused = true)]
async fn ended_refusal_fetches_the_result() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let shot = fire(&game, "a");
    let input = server.expect_input(1).await;
    server.reject(&input, Refusal::NotJoined).await;
    let join = server.expect(MATCH.join).await;
    server.reject(&join, Refusal::Ended).await;
    let request = server.expect(MATCH.result).await;
    server.reject(&request, Refusal::NoResult).await;
    let request = server.expect(MATCH.result).await;
    let players = vec![Participant { seat: 3, session: 5, processed: 1, account: "alice".into() }];
    let result = MatchResult { match_id: 42, players, ..MatchResult::default() };
    server.reply(&request, result.clone()).await;
    assert_eq!((game.ended().await, shot.await), (Ok(result), Err(MatchError::Ended { applied: true })));
}

#[tokio::test(start_paused = true)]
async fn closed_session_is_final_and_a_lost_reply_is_not() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let [a, b, c] = [fire(&game, "a"), fire(&game, "b"), fire(&game, "c")];
    let sent = [server.expect_input(1).await, server.expect_input(2).await, server.expect_input(3).await];
    server.reject(&sent[0], Refusal::Resync).await;
    server.reject(&sent[1], Refusal::SessionClosed).await;
    let closed = Err(MatchError::Refused(Refusal::SessionClosed));
    assert_eq!(
        [a.await, b.await, c.await],
        [Err(MatchError::Refused(Refusal::Resync)), closed.clone(), closed]
    );
    server.expect_nothing(5_000).await;
}

#[tokio::test(start_paused = true)]
async fn owner_without_answered_inputs_is_an_error() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let shot = fire(&game, "a");
    let input = server.expect_input(1).await;
    server.apply(&input, 100).await;
    shot.await.unwrap();
    server.accept_join(8, 0).await;
    assert_eq!(game.ended().await, Err(MatchError::InputsLost));
}

#[tokio::test(start_paused = true)]
async fn rejoin_gives_up_after_two_minutes() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let began = Instant::now();
    let refuse = async {
        loop {
            let join = server.expect(MATCH.join).await;
            server.reject(&join, Refusal::Recovering).await;
        }
    };
    let end = tokio::select! {
        biased;
        end = game.ended() => end,
        never = refuse => never,
    };
    let last = Box::new(MatchError::Refused(Refusal::Recovering));
    assert_eq!(end, Err(MatchError::Unreachable { after: Duration::from_secs(120), last }));
    assert_eq!(millis(began), 121_000);
}
