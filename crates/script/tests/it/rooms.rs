//! Matches with a tick rate. They share the game in `room.cjs`.

use std::collections::BTreeMap;
use std::time::Duration;

use linkstead::arena::Refusal;
use linkstead::client::Event;
use linkstead::client::arena::message::Ticket;
use linkstead::client::arena::{MatchClient, MatchError};
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_script::Scripts;
use prost::Message;

use crate::matches::{bid, start};
use crate::{CORRECTED, CURRENT, Game, Hero, call, files, order};

const ROOM: &str = include_str!("room.cjs");

#[derive(Clone, PartialEq, Message)]
pub struct Ship {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(float, tag = "2")]
    x: f32,
    #[prost(uint32, tag = "3")]
    tick: u32,
    #[prost(uint32, tag = "4")]
    elapsed: u32,
}

fn game(placeholder: &str, code: &str) -> Game {
    edited(&[(placeholder, code)])
}

/// Replaces each first text by the second.
pub fn edited(edits: &[(&str, &str)]) -> Game {
    Game::with_code(&edited_code(edits))
}

pub fn edited_code(edits: &[(&str, &str)]) -> String {
    let mut code = format!("{CURRENT}{ROOM}");
    for (old, new) in edits {
        assert!(code.contains(old), "{old}");
        code = code.replace(old, new);
    }
    code
}

async fn cluster(options: &str) -> Result<Cluster> {
    game("/* OPTIONS */", options).cluster().providers(2).start().await
}

pub async fn ships(seat: &MatchClient) -> Result<BTreeMap<u32, Ship>> {
    // Sleep: a few more states arrive.
    tokio::time::sleep(Duration::from_millis(300)).await;
    Ok(seat.state().unwrap().decode()?.into_iter().collect())
}

pub async fn abort_cause(seat: &MatchClient) -> Result<String> {
    Ok(tokio::time::timeout(Duration::from_secs(30), seat.ended()).await??.aborted)
}

#[simulated]
async fn room_goes_on_after_a_crash_and_pays_once() -> Result {
    for options in ["", "commit: 'every_n', commitEvery: 4,"] {
        let mut cluster = cluster(options).await?;
        let seats = start(&cluster, ["ann", "bob"]).await?;
        let [(winner, first), (_, second)] = &seats[..] else { unreachable!() };
        assert_eq!(bid(first, "").await?, Ok(1));
        let before = ships(first).await?.remove(&0).unwrap();
        assert_eq!(before.elapsed, before.tick * 100);
        assert_eq!((first.tick_rate(), first.state().unwrap().predicted || options.is_empty()), (10, true));

        cluster.crash_match_host(first.match_id()).await?;
        assert_eq!(bid(first, "").await?, Ok(2));
        assert!(ships(second).await?[&0].x > before.x);
        cluster.check_replay(first.match_id()).await?;

        bid(first, "win").await?.unwrap();
        assert_eq!(abort_cause(second).await?, "");
        eventually("the winner is paid", async || Ok(call(winner, "coins", "", 0).await?.power == 5)).await?;
        cluster.stop().await?;
    }
    Ok(())
}

#[simulated]
async fn rejected_input_changes_nothing_in_its_tick() -> Result {
    let cluster = cluster("").await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;

    let inputs = ["refuse", "", "", "throw", "refuse", "", "refuse"];
    let pending = inputs.map(|name| seat.input::<Hero>(&order(name, 0)));
    let mut replies = Vec::new();
    for input in pending {
        replies.push(input.await?.outcome.map(|reply| reply.power));
    }

    let invalid = Err(Refusal::InputInvalid as i32);
    assert_eq!(replies, [Err(1), Ok(1), Ok(2), invalid, Err(1), Ok(3), Err(1)]);
    assert_eq!(bid(seat, "").await?, Ok(4));
    cluster.check_replay(seat.match_id()).await
}

#[simulated]
async fn many_rejections_keep_the_accepted_inputs() -> Result {
    let cluster = cluster("").await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;

    for (first, accepted) in [("", 3), ("overdraw", 6)] {
        let inputs = [first, "refuse", "refuse", "refuse", "refuse", "refuse", "", "refuse"];
        let _pending = inputs.map(|name| seat.input::<Hero>(&order(name, 0)));
        assert_eq!(bid(seat, "").await?, Ok(accepted));
    }
    cluster.check_replay(seat.match_id()).await
}

#[simulated]
async fn copy_of_the_context_reads_no_tick() -> Result {
    let cluster = cluster("").await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    assert_eq!(seats[0].1.input::<Hero>(&order("copy", 0)).await?.outcome.unwrap().name, "");
    Ok(())
}

#[simulated]
async fn viewers_see_their_own_entities() -> Result {
    let cluster = cluster("").await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let [(_, first), (_, second)] = &seats[..] else { unreachable!() };
    let ids = async |seat| ships(seat).await.map(|ships| ships.into_keys().collect::<Vec<_>>());
    assert_eq!(ids(first).await?, [0, 1]);

    bid(second, "jump").await?.unwrap();
    assert_eq!([ids(first).await?, ids(second).await?], [[0], [1]]);

    let cat = cluster.player("cat").await?;
    let spectator = MatchClient::join_by_id(&cat, 2, first.match_id()).await?;
    assert_eq!(ids(&spectator).await?, [9]);
    Ok(())
}

#[simulated]
async fn rule_sees_what_the_player_saw() -> Result {
    let cluster = cluster("").await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;
    let seen = ships(seat).await?[&0].tick - 1;

    let reply = seat.input_seen::<Hero>(&order("rewind", 0), seen.into()).await?;
    assert_eq!(reply.outcome.unwrap().name, format!("{seen} {seen} 2"));
    Ok(())
}

#[simulated]
async fn players_leave_and_join_a_running_room() -> Result {
    let cluster = cluster("").await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let [(_, first), (_, second)] = &seats[..] else { unreachable!() };

    bid(first, "kick").await?.unwrap();
    assert!(matches!(second.ended().await, Err(MatchError::Refused(Refusal::SessionClosed))));
    assert_eq!(ships(first).await?[&1].name, "");

    let cat = cluster.player("cat").await?;
    call(&cat, "queue", "", 0).await?;
    let late = MatchClient::join_current(&cat, 2).await?;
    assert_eq!(ships(&late).await?[&1].name, "cat");
    cluster.check_replay(first.match_id()).await
}

#[simulated]
async fn transaction_seats_players_and_spectators() -> Result {
    let cluster = cluster("").await?;
    let [ann, bob, cat] =
        [cluster.player("ann").await?, cluster.player("bob").await?, cluster.player("cat").await?];
    let id = call(&ann, "open", "", 0).await?.power;
    let _first = MatchClient::join_current(&ann, 2).await?;

    assert_eq!(call(&bob, "add", "", id).await?.power, 1);
    assert_eq!(call(&bob, "list", "", 0).await?.name, "ann,bob");
    assert!(MatchClient::join_by_id(&cat, 2, id as u64).await.is_err());

    let token = hex::decode(call(&cat, "watch", "", id).await?.name)?.into();
    let spectator = MatchClient::join(&cat, 2, Ticket { match_id: id as u64, token }).await?;
    assert_eq!(ships(&spectator).await?[&9].name, "ann");
    Ok(())
}

/// Seat 1 is removed in the tick of its push, and seat 0 wins in that of its own.
#[simulated]
async fn pushes_reach_their_viewers_once_and_in_order() -> Result {
    let orders = "hit: (play) => [1, 2, 3].forEach((power) => play.push(Hero, { power }, [power % 2])), \
                  miss: (play) => { play.push(Hero, { power: 9 }); throw Errors.TIRED; }, \
                  ban: (play) => { play.push(Hero, { power: 4 }, [1]); play.removePlayer(1); }, \
                  end: (play) => { play.push(Hero, { power: 5 }); play.finish({}); },";
    for options in ["", "commit: 'every_n',", "commit: 'results_only',"] {
        let edits = [
            ("throw: () => null.power,", orders),
            ("{ id: 1 }", "{ id: 1, pushes: [Hero] }"),
            ("/* OPTIONS */", options),
        ];
        let cluster = edited(&edits).cluster().start().await?;
        let seats = start(&cluster, ["ann", "bob"]).await?;
        for input in ["hit", "miss", "ban", "end"] {
            assert_eq!(bid(&seats[0].1, input).await?.is_ok(), input != "miss");
        }

        for ((player, _), expected) in seats.iter().zip([&[2, 5][..], &[1, 3, 4]]) {
            for power in expected {
                let is_push =
                    |event: &Event| matches!(event, Event::Push(push) if push.type_id.module().0 == 1);
                let Event::Push(push) = player.expect_event(is_push).await? else { unreachable!() };
                assert_eq!(Hero::decode(push.body)?.power, *power);
            }
        }
        cluster.stop().await?;
    }
    Ok(())
}

/// The input fails only while a global variable has its first value, which it has in no replay.
#[simulated]
async fn replay_rejects_the_input_that_has_failed() -> Result {
    let orders = "throw: () => void (global === 0 || null.power), mark: () => void (global = 1), \
                  pay: (play) => play.emit({}),";
    let mut cluster = game("throw: () => null.power,", orders).cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;

    assert_eq!(bid(seat, "mark").await?, Ok(1));
    assert_eq!(bid(seat, "pay").await?, Ok(2));
    assert!(bid(seat, "throw").await?.is_err());
    cluster.crash_match_host(seat.match_id()).await?;
    assert_eq!(bid(seat, "").await?, Ok(3));
    Ok(())
}

/// In the second crash one client is gone, so the room waits for the whole time. It runs no tick meanwhile.
#[simulated]
async fn room_waits_for_its_players_after_a_takeover() -> Result {
    let mut pauses = Vec::new();
    for has_both in [true, false] {
        let mut cluster = cluster("waitForPlayers: '9s',").await?;
        let mut seats = start(&cluster, ["ann", "bob"]).await?;
        let seat = seats.remove(0);

        let before = seat.1.input::<Hero>(&order("", 0)).await?.tick;
        let began = tokio::time::Instant::now();
        cluster.crash_match_host(seat.1.match_id()).await?;
        seats.retain(|_| has_both);

        let after = seat.1.input::<Hero>(&order("", 0)).await?.tick;
        pauses.push(began.elapsed());
        assert!(after - before < 10, "{before} {after}");
    }

    // The takeover takes about 5 s, and a client about as long again to return.
    assert!(pauses[0].as_secs() < 12 && (13..16).contains(&pauses[1].as_secs()), "{pauses:?}");
    Ok(())
}

/// The client sends 20 inputs in each tick, of which the room takes 8.
#[simulated]
async fn surplus_inputs_are_rejected_and_none_stays_late() -> Result {
    let cluster = cluster("").await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[0].1;

    let mut pending = std::collections::VecDeque::new();
    let mut rejected = 0;
    for _ in 0..40 {
        while pending.len() > 30 {
            let reply: linkstead::client::arena::InputReply<Hero> = pending.pop_front().unwrap().await?;
            rejected += i64::from(reply.outcome == Err(Refusal::QueueFull as i32));
        }
        pending.extend((0..20).map(|_| seat.input::<Hero>(&order("", 0))));
        // Sleep: one tick.
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    let began = tokio::time::Instant::now();
    for input in pending {
        rejected += i64::from(input.await?.outcome == Err(Refusal::QueueFull as i32));
    }
    assert!(began.elapsed() <= Duration::from_millis(100), "{:?}", began.elapsed());
    assert!(rejected > 0);
    assert_eq!(bid(seat, "").await?, Ok(801 - rejected));
    cluster.check_replay(seat.match_id()).await
}

#[simulated]
async fn tick_that_returns_a_new_state_aborts_its_room() -> Result {
    let cluster = game("/* TICK */", "if (play.tick > 20) return { ships: [] };").cluster().start().await?;
    assert_eq!(abort_cause(&start(&cluster, ["ann", "bob"]).await?[0].1).await?, "panic");
    Ok(())
}

#[simulated]
async fn development_reports_a_global_in_a_tick() -> Result {
    for (is_fresh, cause) in [(true, "panic"), (false, "")] {
        let game = game(
            "/* TICK */",
            "if (play.tick > 20) ships[0].orders = ++global; if (play.tick > 70) play.finish({});",
        );
        let cluster = game.cluster().set("game.scripts.fresh_vms", is_fresh).start().await?;
        let ann = cluster.player("ann").await?;
        call(&ann, "open", "", 0).await?;

        assert_eq!(abort_cause(&MatchClient::join_current(&ann, 2).await?).await?, cause);
        cluster.stop().await?;
    }
    Ok(())
}

#[test]
fn wrong_declarations_are_refused() {
    let refusal = |first_line: &str, from: &str, to: &str| {
        Scripts::from_files(files(&format!("{first_line}{}", ROOM.replace(from, to))))
            .err()
            .unwrap()
            .to_string()
    };
    for (from, to, cause) in [
        ("tickRate: 10", "tickRate: 0", "`tickRate` is 1 to 240"),
        ("tickRate: 10", "tickRate: 200", "at most 64 ticks"),
        ("tickRate: 10,", "", "need each other"),
        ("  tick(", "  onTurn(", "need each other"),
        ("/* OPTIONS */", "commit: 'bounded',", "expected one of `every_tick`"),
        ("  onResult:", "  save: () => 0, onResult:", "`save` and `restore` need each other"),
        ("  onResult:", "  receive() {}, onResult:", "`receive` and `onUndelivered` need each other"),
        (
            "/* OPTIONS */\n}, {",
            "commit: 'results_only' }, { receive() {}, onUndelivered() {},",
            "another `commit`",
        ),
        ("/* OPTIONS */", "commitEvery: 4,", "needs the `commit` every_n"),
    ] {
        let refusal = refusal(CURRENT, from, to);
        assert!(refusal.contains(cause), "{refusal}");
    }
    assert!(refusal(CORRECTED, "SPEED", "SPEED").contains("needs the current runtime"));
}
