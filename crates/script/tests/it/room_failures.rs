//! Rooms whose rules fail, loop or replay differently. They change the game in `room.cjs`.

use std::time::Duration;

use linkstead::testing::{Player, Result, eventually, simulated};

use crate::matches::{bid, start};
use crate::publishing::{bundle, publish};
use crate::rooms::{abort_cause, edited, edited_code, ships};
use crate::{Hero, call, order};

const ORDERS: &str = "throw: () => null.power,";
const HOOKS: &str = "  onResult: (tx, { winners }) =>";
const PAYS_EVENTS: &str = "  onEvent: (tx) => void tx.kit.wallet.grant('ann', 'test', { coins: 100 }),\n  onResult: (tx, { winners }) =>";

/// `send` passes one message for each character of a name. The room notes each, and a dot ends it.
const MESSAGES: [(&str, &str); 3] = [
    ("/* OPTIONS */", "message: Order,"),
    (
        "  queue: api",
        "  send: api.handler(Order, Hero, (tx, { name, amount }) => [...name].forEach((name) => room.send(tx, amount, { name }))),
           queue: api",
    ),
    (
        "  seatFilled:",
        "  receive: (play, { ships }, { name }) => void (ships[0].name += name, name === '.' && play.finish({})),
           onUndelivered: (tx) => void tx.kit.wallet.grant('ann', 'test', { coins: 100 }),
           seatFilled:",
    ),
];

/// Waits for a balance, and checks that it stays.
async fn expect_coins(player: &Player, coins: i64) -> Result {
    eventually("the coins arrive", async || Ok(call(player, "coins", "", 0).await?.power >= coins)).await?;
    // Sleep: a second payment would arrive.
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(call(player, "coins", "", 0).await?.power, coins);
    Ok(())
}

#[simulated]
async fn room_that_loops_or_fills_the_memory_ends_alone() -> Result {
    let hoard = "hoard: () => { for (const kept = []; ; ) kept.push(new Uint8Array(1e7).fill(1)); },";
    let cluster =
        edited(&[(ORDERS, hoard)]).cluster().set("game.scripts.room_memory_max", "200MiB").start().await?;
    let other = start(&cluster, ["eve", "fay"]).await?;

    for (count, (accounts, input)) in (1..).zip([(["ann", "bob"], "loop"), (["cat", "dan"], "hoard")]) {
        let seats = start(&cluster, accounts).await?;
        let _pending = seats[0].1.input::<Hero>(&order(input, 0));
        assert_eq!(abort_cause(&seats[0].1).await?, "limit");
        assert_eq!(bid(&other[0].1, "").await?, Ok(count));
    }
    Ok(())
}

/// The other room has paid once before the death, and has inputs after its last snapshot.
#[simulated]
async fn room_without_a_log_survives_a_neighbours_loop() -> Result {
    let edits = [
        (ORDERS, "pay: (play) => play.emit({}),"),
        (HOOKS, PAYS_EVENTS),
        ("/* OPTIONS */", "commit: 'results_only',"),
    ];
    let cluster = edited(&edits).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];
    assert_eq!(
        [bid(seat, "pay").await?, bid(seat, "refuse").await?, bid(seat, "").await?],
        [Ok(1), Err(1), Ok(2)]
    );

    let looping = start(&cluster, ["cat", "dan"]).await?;
    let _pending = looping[0].1.input::<Hero>(&order("loop", 0));
    assert_eq!(abort_cause(&looping[0].1).await?, "limit");

    assert_eq!(bid(seat, "win").await?, Ok(3));
    expect_coins(ann, 105).await
}

#[simulated]
async fn replay_never_crosses_a_payment() -> Result {
    let edits = [(ORDERS, "pay: (play) => play.emit({}),"), (HOOKS, PAYS_EVENTS)];
    let mut cluster = edited(&edits).cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = seats.iter().find(|(_, seat)| seat.seat() == Some(0)).unwrap();

    let paid = seat.input::<Hero>(&order("pay", 0)).await?.tick;
    let shown = cluster.call_function("match.show", serde_json::json!({ "id": seat.match_id() }))?.await?;
    assert_eq!(shown["head"]["snapshot_tick"], paid);

    cluster.crash_match_host(seat.match_id()).await?;
    assert_eq!(bid(seat, "").await?, Ok(2));
    expect_coins(ann, 100).await
}

/// After the snapshot of the first payment, a restored room has lost `global`, so its input `check` pays and wins.
#[simulated]
async fn event_and_result_of_a_differing_replay_are_paid_once() -> Result {
    for (effect, coins) in [("play.emit({})", 200), ("play.finish({}, [0])", 105)] {
        let orders = format!(
            "pay: (play) => void (global = 1, play.emit({{}})), check: (play) => void (global || {effect}),"
        );
        let mut cluster =
            edited(&[(ORDERS, &orders), (HOOKS, PAYS_EVENTS)]).cluster().providers(3).start().await?;
        let seats = start(&cluster, ["ann", "bob"]).await?;
        let (ann, seat) = &seats[0];
        assert_eq!(bid(seat, "pay").await?, Ok(1));
        assert_eq!(bid(seat, "check").await?, Ok(2));
        expect_coins(ann, 100).await?;

        cluster.crash_match_host(seat.match_id()).await?;
        expect_coins(ann, coins).await?;
        if coins == 200 {
            cluster.crash_match_host(seat.match_id()).await?;
            assert_eq!(bid(seat, "").await?, Ok(3));
            expect_coins(ann, coins).await?;
        }
        cluster.stop().await?;
    }
    Ok(())
}

/// The handover's snapshot has the tick of a payment, since every tick pays.
#[simulated]
async fn room_that_pays_in_every_tick_is_handed_over() -> Result {
    let tick = "if (ships[0].orders === 1) play.emit({});";
    let cluster =
        edited(&[("/* TICK */", tick), (HOOKS, PAYS_EVENTS)]).cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];

    let first = seat.input::<Hero>(&order("", 0)).await?.tick;
    cluster.hand_over_match(seat.match_id()).await?;
    let last = seat.input::<Hero>(&order("", 0)).await?.tick;
    expect_coins(ann, 100 * (last - first) as i64).await?;
    cluster.check_replay(seat.match_id()).await
}

#[simulated]
async fn aborted_room_reports_its_error_and_its_state() -> Result {
    let pays = "  onResult: (tx, { state, error }) => \
                void (/no wave 3/.test(error) && tx.kit.wallet.grant('ann', 'test', { coins: state.ships[0].orders })),\n//";
    let tick = "if (ships[0].orders === 3) throw new Error('no wave 3');";
    let cluster = edited(&[("/* TICK */", tick), (HOOKS, pays)]).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];

    assert_eq!([bid(seat, "").await?, bid(seat, "").await?], [Ok(1), Ok(2)]);
    let _pending = seat.input::<Hero>(&order("", 0));
    assert_eq!(abort_cause(seat).await?, "panic");
    expect_coins(ann, 2).await?;

    let shown = cluster.call_function("match.show", serde_json::json!({ "id": seat.match_id() }))?.await?;
    let error = shown["result"]["error"].as_str().unwrap();
    assert!(error.starts_with("Sea.tick: Error: no wave 3 at game.js:"), "{error}");
    Ok(())
}

#[simulated]
async fn wrong_value_in_an_entity_stops_a_test() -> Result {
    let cluster =
        edited(&[("/* TICK */", "if (ships[0].orders) ships[0].luck = -1;")]).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let _pending = seats[0].1.input::<Hero>(&order("", 0));
    assert_eq!(abort_cause(&seats[0].1).await?, "panic");
    Ok(())
}

#[simulated]
async fn message_of_a_transaction_arrives_once_despite_a_crash() -> Result {
    let mut cluster = edited(&MESSAGES).cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];
    let id = seat.match_id();

    call(ann, "send", "!", id as i64).await?;
    eventually("it arrives", async || Ok(ships(seat).await?[&0].name.ends_with('!'))).await?;
    let crashed = cluster.crash_match_host(id).await?;
    cluster.restart_provider(crashed).await?;
    // Sleep: the outbox may repeat it.
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(ships(seat).await?[&0].name.matches('!').count(), 1);

    bid(seat, "win").await?.unwrap();
    expect_coins(ann, 5).await?;
    let refused = call(ann, "send", "!", id as i64).await.unwrap_err();
    assert!(refused.to_string().contains("ENDED"), "{refused}");
    Ok(())
}

/// Some of the later messages are in the tick that ends the room, and the others arrive after it.
#[simulated]
async fn each_message_is_received_or_given_back() -> Result {
    let cluster = edited(&MESSAGES).cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];

    call(ann, "send", &format!("!.{}", "!".repeat(79)), seat.match_id() as i64).await?;
    assert_eq!(abort_cause(seat).await?, "");
    let name = ships(seat).await?.remove(&0).unwrap().name;
    let received = name.matches('!').count() as i64;
    assert!(name.ends_with('.') && received < 80, "{name}");
    expect_coins(ann, 100 * (80 - received)).await
}

#[tokio::test]
async fn message_to_a_room_of_earlier_code_is_given_back() -> Result {
    let game = edited(&[]);
    let cluster = game.cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];

    publish(&cluster, &bundle(&game, &edited_code(&MESSAGES))).await?;
    call(ann, "send", "!", seat.match_id() as i64).await?;
    expect_coins(ann, 100).await?;
    assert_eq!(bid(seat, "").await?, Ok(1));
    Ok(())
}

/// The room has ten ticks a second.
#[simulated]
async fn messages_do_not_wait_for_each_other() -> Result {
    let cluster = edited(&MESSAGES).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];

    let began = tokio::time::Instant::now();
    call(ann, "send", &"!".repeat(60), seat.match_id() as i64).await?;
    eventually("all arrive", async || Ok(ships(seat).await?[&0].name.matches('!').count() == 60)).await?;
    assert!(began.elapsed() < Duration::from_secs(2), "{:?}", began.elapsed());
    Ok(())
}
