//! The values that subscribers get, and the limits of views.

use linkstead::client::Rpc;
use linkstead::code;
use linkstead::requests::Module;
use linkstead::testing::{self, eventually, expect_ended, expect_value, simulated};

use super::{Board, Pair, Town, Wallet, board, player_at, start};

/// The first payment creates the record.
#[simulated]
async fn commits_on_either_provider_update_a_view() -> testing::Result {
    let (cluster, _) = start(2).await?;
    let ann = player_at(&cluster, 0, "ann").await?;
    let bob = player_at(&cluster, 1, "bob").await?;
    let mut wallet = ann.subscribe(Town::WALLET, ()).await?;
    let others = bob.subscribe(Town::WALLET, ()).await?;
    assert_eq!(wallet.current()?, 0);
    for (payer, coins) in [(&bob, 1), (&ann, 2), (&ann, 3), (&bob, 4)] {
        payer.request(Town::PAY, ann.account().to_owned()).await?;
        assert_eq!(wallet.changed().await?, coins);
    }
    assert_eq!(ann.request(Town::WALLET, ()).await?, 4);
    let wallets = cluster.table::<Wallet>()?;
    cluster.db()?.run(|tx| wallets.remove(tx, &ann.account().to_owned())).await?;
    assert_eq!(wallet.changed().await?, 0);
    assert_eq!(others.current()?, 0);
    Ok(())
}

#[tokio::test]
async fn values_are_whole_transactions_in_order() -> testing::Result {
    let (cluster, _) = start(2).await?;
    let players = [player_at(&cluster, 0, "ann").await?, player_at(&cluster, 1, "bob").await?];
    let play = async |player: &testing::Player| {
        let mut pair = player.subscribe(Town::PAIR, ()).await?;
        let mut newest = 0;
        let is_last = |pair: &Pair| {
            assert!(pair.left + pair.right == 0 && pair.right >= newest, "{pair:?} after {newest}");
            newest = pair.right;
            newest == 200
        };
        let shift = async {
            for _ in 0..100 {
                player.request(Town::SHIFT, ()).await?;
            }
            Ok(())
        };
        tokio::try_join!(expect_value(&mut pair, is_last), shift)
    };
    tokio::try_join!(play(&players[0]), play(&players[1]))?;
    Ok(())
}

#[simulated]
async fn subscribers_share_one_evaluation() -> testing::Result {
    let (cluster, runs) = start(1).await?;
    let mut subscriptions = Vec::new();
    for number in 0..10 {
        subscriptions
            .push(cluster.player(&format!("player-{number}")).await?.subscribe(Town::BOARD, 1).await?);
    }
    assert_eq!(runs.of("board"), 1);
    cluster.put_record(2u64, board(&["elsewhere"])).await?;
    cluster.put_record(1u64, board(&["hello"])).await?;
    for subscription in &mut subscriptions {
        assert_eq!(subscription.changed().await?, board(&["hello"]));
    }
    assert_eq!(runs.of("board"), 2);
    Ok(())
}

#[simulated]
async fn a_new_role_updates_a_view() -> testing::Result {
    let (cluster, _) = start(1).await?;
    let ann = cluster.player("ann").await?;
    let mut role = ann.subscribe(Town::ROLE, ()).await?;
    ann.request(Town::ENTER, 7).await?;
    expect_value(&mut role, |role| *role == 7).await.map(drop)
}

#[simulated]
async fn faulty_views_are_refused() -> testing::Result {
    let (cluster, _) = start(1).await?;
    let ann = cluster.player("ann").await?;
    for fault in ["memory", "write", "panic"] {
        let error = ann.subscribe(Town::FAULTY, fault.to_owned()).await.unwrap_err();
        assert_eq!(error.code(), Some(&code::EXCEPTION), "{fault}");
    }
    assert_eq!(cluster.record::<Wallet>("left").await?, None);
    let long = ann.subscribe(Town::FAULTY, "x".repeat(1_024)).await.unwrap_err();
    assert_eq!(long.code(), Some(&code::LIMIT));
    let key = ann.subscribe(Town::FAULTY, "key".to_owned()).await.unwrap_err();
    assert_eq!(key.code(), Some(&code::INVALID_VALUE));
    let handler = ann.subscribe(Town::SHIFT, ()).await.unwrap_err();
    assert_eq!(handler.code(), Some(&code::UNKNOWN_PROTOCOL));
    let mistyped = Rpc::<String, Board>::new(40, Town::BOARD.type_id.protocol().0, "Town.board");
    assert_eq!(ann.subscribe(mistyped, "x".to_owned()).await.unwrap_err().code(), Some(&code::DECODE_ERROR));
    assert!(Town::VIEWS.contains(&mistyped.type_id.protocol().0) && Town::VIEWS.len() == 7);
    Ok(())
}

#[simulated]
async fn a_value_above_the_limit_ends_the_subscription() -> testing::Result {
    let (cluster, _) = start(1).await?;
    let mut subscription = cluster.player("ann").await?.subscribe(Town::BOARD, 1).await?;
    cluster.put_record(1u64, board(&[&"x".repeat(256 * 1024)])).await?;
    assert_eq!(expect_ended(&mut subscription).await?.code(), Some(&code::REPLY_TOO_LARGE));
    Ok(())
}

#[simulated]
async fn a_session_has_at_most_64_subscriptions() -> testing::Result {
    let (cluster, _) = start(1).await?;
    let ann = cluster.player("ann").await?;
    let mut subscriptions = Vec::new();
    for id in 0..64 {
        subscriptions.push(ann.subscribe(Town::BOARD, id).await?);
    }
    assert_eq!(ann.subscribe(Town::BOARD, 64).await.unwrap_err().code(), Some(&code::LIMIT));
    subscriptions.pop();
    eventually("the dropped one is free", async || Ok(ann.subscribe(Town::BOARD, 64).await.is_ok())).await
}
