//! Event-driven matches, and the fields that prediction and lag compensation need. Time is paused.

use std::time::Duration;

use linkstead_client::arena::message::{Joined, MOVED, Moved, STATE};
use linkstead_client::arena::timed::{TimedInput, TimedState};
use prost::Message;
use tokio::time::{Instant, timeout};

use crate::fake_network::{Server, Text, alice, text};
use crate::match_server::{MATCH, fire, joined, playing, state};

async fn next_seen_tick(server: &mut Server) -> u64 {
    TimedInput::decode(server.next().await.unwrap().body).unwrap().seen_tick
}

#[tokio::test(start_paused = true)]
async fn idle_rejoin_is_no_outage_until_it_fails() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let mut join = server.expect(MATCH.join).await;
    for _ in 0..2 {
        server.reply(&join, Joined { tick_rate: 0, ..joined(7, 0) }).await;
        let began = Instant::now();
        join = server.expect(MATCH.join).await;
        assert_eq!((began.elapsed().as_secs(), game.is_recovering(), game.stats().rejoins), (20, false, 1));
    }
    server.expect(MATCH.join).await;
    assert!(game.is_recovering());
}

#[tokio::test(start_paused = true)]
async fn event_driven_input_times_out_before_the_silence() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    let join = server.expect(MATCH.join).await;
    server.reply(&join, Joined { tick_rate: 0, ..joined(7, 0) }).await;
    server.expect_nothing(1_500).await;
    let began = Instant::now();
    let _shot = fire(&game, "a");
    server.expect_input(1).await;
    server.expect(MATCH.join).await;
    assert_eq!((began.elapsed().as_secs(), game.is_recovering()), (10, true));
}

#[tokio::test(start_paused = true)]
async fn resent_inputs_keep_their_seen_ticks() {
    let (game, mut server, _client, _dials) = playing(alice()).await;
    server.push_state(7, 100, 0).await;
    server.expect_ack().await;
    let inputs = [fire(&game, "a"), game.input_seen::<Text>(&text("b"), 97)];
    assert_eq!(inputs.map(|input| input.sequence()), [Some(1), Some(2)]);
    assert_eq!([next_seen_tick(&mut server).await, next_seen_tick(&mut server).await], [100, 97]);
    let mut timed = TimedState::from(state(7, 101, 1));
    timed.processed = 1;
    timed.elapsed_ms = 900;
    server.push_match(STATE, timed).await;
    server.push_match(MOVED, Moved { match_id: 42, epoch: 8 }).await;
    server.accept_join(8, 0).await;
    assert_eq!([next_seen_tick(&mut server).await, next_seen_tick(&mut server).await], [100, 97]);
    assert_eq!(game.state().map(|it| (it.processed, it.elapsed)), Some((1, Duration::from_millis(900))));
}

/// The owner repeats tick 100 after each idle rejoin.
#[tokio::test(start_paused = true)]
async fn repeated_state_is_delivered_if_its_time_is_off() {
    let (game, mut server, client, _dials) = playing(alice()).await;
    let timed = |elapsed_ms| {
        let mut timed = TimedState::from(state(7, 100, 0));
        timed.elapsed_ms = elapsed_ms;
        timed
    };
    let join = server.expect(MATCH.join).await;
    server.reply(&join, Joined { tick_rate: 0, ..joined(7, 0) }).await;
    server.push_match(STATE, timed(5_000)).await;
    server.expect_ack().await;
    game.next_state().await.unwrap();

    for (has_woken, wait_s, elapsed_ms, delivered_ms) in
        [(false, 20, 25_000, None), (true, 1, 90_000, Some(90_000)), (false, 20, 90_000, Some(90_000))]
    {
        let began = Instant::now();
        if has_woken {
            client.probe();
        }
        let join = server.expect(MATCH.join).await;
        assert_eq!(began.elapsed().as_secs_f64().round(), f64::from(wait_s));
        server.reply(&join, Joined { tick_rate: 0, ..joined(7, 0) }).await;
        server.push_match(STATE, timed(elapsed_ms)).await;
        let delivered = timeout(Duration::from_millis(10), game.next_state()).await.ok().flatten();
        assert_eq!(delivered.map(|it| it.elapsed.as_millis()), delivered_ms);
    }
}
