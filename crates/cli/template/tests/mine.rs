//! Each test starts its own cluster in this process, with records in memory.

use linkstead::client::{MemoryStorage, Options};
use linkstead::prelude::Account;
use linkstead::testing::{Cluster, Result};

use my_game::messages::{Dig, Gift, Give, Purse};
use my_game::mine::{Mine, MineError};

fn give(to: &str, coins: u64) -> Give {
    Give {
        to: to.into(),
        coins,
        ..Give::default()
    }
}

#[tokio::test]
async fn gift_moves_coins_and_notifies_its_receiver() -> Result {
    let cluster = Cluster::start(my_game::provider).await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;

    ann.request(Mine::DIG, Dig {}).await?;
    let balance = ann.request_once(Mine::GIVE, give("bob", 4)).await?;

    assert_eq!(balance.coins, 6);
    let gift = bob.expect_push::<Gift>().await?;
    assert_eq!(gift.from, "ann");
    let account = Account::new("bob")?;
    let purse: Purse = cluster.record(account).await?.unwrap_or_default();
    assert_eq!(purse.coins, 4);
    assert_eq!(purse.last_gift, Some(gift));
    Ok(())
}

#[tokio::test]
async fn gift_arrives_after_a_reconnect() -> Result {
    let cluster = Cluster::start(my_game::provider).await?;
    let ann = cluster.player("ann").await?;
    let resumable = cluster.options("bob").resumable();
    let bob = cluster.player_with(resumable).await?;

    bob.go_offline();
    ann.request(Mine::DIG, Dig {}).await?;
    ann.request_once(Mine::GIVE, give("bob", 4)).await?;
    bob.go_online();

    assert_eq!(bob.expect_push::<Gift>().await?.coins, 4);
    Ok(())
}

#[tokio::test]
async fn gift_needs_enough_coins() -> Result {
    let builder = Cluster::builder(my_game::provider);
    let cluster = builder.set("game.coins_per_dig", 3).start().await?;
    let ann = cluster.player("ann").await?;
    let _bob = cluster.player("bob").await?;

    ann.request(Mine::DIG, Dig {}).await?;
    let refused = ann.request_once(Mine::GIVE, give("bob", 4)).await;

    assert!(refused.is_err_and(|error| error.is(MineError::NotEnoughCoins)));
    let account = Account::new("ann")?;
    let purse: Purse = cluster.record(account).await?.unwrap_or_default();
    assert_eq!(purse.coins, 3);
    Ok(())
}

#[tokio::test]
async fn gift_needs_a_receiver_who_exists() -> Result {
    let cluster = Cluster::start(my_game::provider).await?;
    let ann = cluster.player("ann").await?;

    ann.request(Mine::DIG, Dig {}).await?;
    let refused = ann.request_once(Mine::GIVE, give("nobody", 4)).await;

    assert!(refused.is_err_and(|error| error.is(MineError::InvalidReceiver)));
    Ok(())
}

/// The other tests skip the game's login, and name their accounts.
#[tokio::test]
async fn returning_guest_has_the_same_purse() -> Result {
    let builder = Cluster::builder(my_game::provider);
    let cluster = builder.set("linkd.auth", "module").start().await?;
    let device = Options::guest(&cluster.addrs()).storage(MemoryStorage::default());

    for coins in [10, 20] {
        let guest = cluster.player_with(device.clone()).await?;
        assert_eq!(guest.request(Mine::DIG, Dig {}).await?.coins, coins);
        cluster.drop_player(guest).await?;
    }
    Ok(())
}

/// Bots play in virtual time while nodes crash. `cargo run -- simulate` runs more seeds.
#[test]
fn invariants_hold_under_faults() -> Result {
    let builder = Cluster::builder(my_game::provider).providers(3);
    builder.simulated(1).run_bots(8, 10)
}
