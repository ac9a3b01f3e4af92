//! The updates on the wire, as a client without the SDK's subscriptions receives them.

use std::collections::BTreeSet;

use base::{ProtocolId, TypeId};
use linkstead::client::Event;
use linkstead::testing::{self, PATIENCE, Player, eventually, expect_value, simulated};
use prost::Message;
use wire::view::{ACKNOWLEDGE, Acknowledge, SUBSCRIBE, Subscribe, UPDATE, Update, delta};

use super::{Board, Town, board, start};

fn reserved(protocol: i32) -> TypeId {
    TypeId::new(Town::BOARD.type_id.module(), ProtocolId(protocol))
}

async fn subscribe(player: &Player) -> testing::Result {
    let view = Town::BOARD.type_id.protocol().0;
    let request = Subscribe { subscription: 1, view, arguments: 1u64.encode_to_vec().into() };
    Ok(player.call(reserved(SUBSCRIBE), &request, PATIENCE).await.map(drop)?)
}

async fn next_update(player: &Player) -> testing::Result<Update> {
    match player.expect_event(|event| matches!(event, Event::Push(_))).await? {
        Event::Push(push) if push.type_id == reserved(UPDATE) => Ok(Update::decode(push.body)?),
        other => Err(testing::Failure::new(format_args!("expected an update, but received {other:?}"))),
    }
}

/// Returns about 50 kB that have nothing in common with those of another seed.
fn large_board(seed: u64) -> Board {
    Board { lines: (0..3_000).map(|line| format!("{:x}", base::hash::mix(seed << 32 | line))).collect() }
}

#[simulated]
async fn a_small_change_of_a_large_value_is_a_delta() -> testing::Result {
    let (cluster, _) = start(1).await?;
    let mut board = large_board(1);
    cluster.put_record(1u64, board.clone()).await?;
    let ann = cluster.player("ann").await?;
    subscribe(&ann).await?;
    let first = delta::apply(&[], &next_update(&ann).await?.pieces).unwrap();
    board.lines.remove(0);
    board.lines.push("new".to_owned());
    cluster.put_record(1u64, board.clone()).await?;
    let update = next_update(&ann).await?;
    assert!(update.encoded_len() < 50, "{} bytes", update.encoded_len());
    assert_eq!(Board::decode(delta::apply(&first, &update.pieces).unwrap())?, board);
    Ok(())
}

/// Bob acknowledges and gets all eight values. Ann does not, so her third update skips to the last one.
#[simulated]
async fn a_slow_client_skips_to_the_latest_value() -> testing::Result {
    let (cluster, _) = start(1).await?;
    cluster.put_record(1u64, large_board(1)).await?;
    let ann = cluster.player("ann").await?;
    subscribe(&ann).await?;
    let mut bob = cluster.player("bob").await?.subscribe(Town::BOARD, 1).await?;
    let mut value = delta::apply(&[], &next_update(&ann).await?.pieces).unwrap();
    for seed in 2..=8 {
        let board = large_board(seed);
        cluster.put_record(1u64, board.clone()).await?;
        expect_value(&mut bob, |seen| *seen == board).await?;
    }
    let second = next_update(&ann).await?;
    assert!(second.acknowledge && second.sequence == 2);
    value = delta::apply(&value, &second.pieces).unwrap();
    ann.call(reserved(ACKNOWLEDGE), &Acknowledge { subscription: 1, sequence: 2 }, PATIENCE).await?;
    let third = next_update(&ann).await?;
    assert_eq!(third.sequence, 3);
    assert!(Board::decode(delta::apply(&value, &third.pieces).unwrap())? == large_board(8));
    Ok(())
}

/// More views than the connection's window holds wait for a commit to become durable.
#[simulated]
async fn waiting_views_do_not_stop_other_updates() -> testing::Result {
    let (cluster, runs) = start(1).await?;
    cluster.put_record(super::MEMBERS, board(&["ann", "bob"])).await?;
    let players = [cluster.player("ann").await?, cluster.player("bob").await?];
    let mut waiting = Vec::new();
    for player in players.iter().cycle().take(70) {
        waiting.push(player.subscribe(Town::OWN_SECRET, 1).await?);
    }
    cluster.put_record(1u64, board(&["old"])).await?;
    for subscription in &mut waiting {
        expect_value(subscription, |seen| *seen == board(&["old"])).await?;
    }
    let before = runs.of("board");
    cluster.pause_database();
    let boards = cluster.table::<Board>()?;
    cluster.db()?.run(|tx| boards.put(tx, &1, board(&["new"]))).await?;
    eventually("all views have run again", async || Ok(runs.of("board") >= before + waiting.len())).await?;
    assert_eq!(players[0].subscribe(Town::ROLE, ()).await?.current()?, 0);
    cluster.resume_database();
    expect_value(&mut waiting[0], |seen| *seen == board(&["new"])).await.map(drop)
}

/// The subscriptions fill the window 24 times, so a round over all of them outlasts several writes.
#[simulated]
async fn crowded_view_sends_each_turn_the_latest_value() -> testing::Result {
    const WRITES: i64 = 40;
    let (cluster, _) = start(1).await?;
    let mut players = Vec::new();
    let mut pairs = Vec::new();
    for number in 0..24 {
        let player = cluster.player(&format!("player-{number}")).await?;
        for _ in 0..64 {
            pairs.push(player.subscribe(Town::PAIR, ()).await?);
        }
        players.push(player);
    }

    let mut followers = tokio::task::JoinSet::new();
    for mut pair in pairs {
        followers.spawn(async move {
            let mut seen = vec![0];
            while seen.last() != Some(&WRITES) {
                seen.push(expect_value(&mut pair, |new| Some(&new.right) != seen.last()).await?.right);
            }
            Ok(seen)
        });
    }

    let mut ticks = tokio::time::interval(std::time::Duration::from_millis(20));
    for _ in 0..WRITES {
        ticks.tick().await;
        players[0].request(Town::SHIFT, ()).await?;
    }

    let seen = followers.join_all().await.into_iter().collect::<testing::Result<Vec<_>>>()?;
    assert!(seen.iter().all(|values| values.is_sorted()), "a value went back");
    let rounds = seen.iter().map(Vec::len).max().unwrap();
    let sent = BTreeSet::from_iter(seen.concat()).len();
    assert!(sent > rounds + rounds / 2, "{rounds} rounds sent only {sent} different values");
    Ok(())
}
