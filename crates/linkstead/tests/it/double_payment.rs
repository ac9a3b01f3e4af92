//! A game that pays a reward and marks it in two transactions, under the faults of a simulation.

use std::time::Duration;

use linkstead::client::bots::{self, Bot, Scenario};
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster};
use tokio::time::sleep;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 3, key = String, durability = "sync")]
struct Purse {
    #[prost(uint64, tag = "1")]
    coins: u64,
    /// Rewards are numbered from 0, and each is one coin.
    #[prost(uint64, tag = "2")]
    rewards_paid: u64,
}

struct Rewards {
    db: Db,
    purses: Table<String, Purse>,
    is_atomic: bool,
}

#[module(id = 2, choice = "hash_account")]
impl Rewards {
    #[handler]
    async fn next(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        let account = tx.account().to_string();
        Ok(self.purses.get(tx, &account)?.map_or(0, |purse| purse.rewards_paid))
    }

    #[handler]
    async fn claim(&self, cx: &Cx, reward: u64) -> Result<()> {
        let account = cx.account().to_string();
        let mark = |purse: &mut Purse| purse.rewards_paid = purse.rewards_paid.max(reward + 1);
        let paying = self.db.transact(|tx| {
            let purse = self.purses.get_or_default(tx, &account)?;
            purse.coins += u64::from(purse.rewards_paid == reward);
            if self.is_atomic {
                mark(purse);
            }
            Ok(())
        });
        paying.await?;

        // Sleep: a call to another service, in virtual time.
        sleep(Duration::from_millis(500)).await;
        self.db.transact(|tx| Ok(self.purses.get_or_default(tx, &account).map(mark)?)).await
    }
}

struct Claimant;

impl Scenario for Claimant {
    async fn run(&self, bot: &mut Bot) -> Result<(), bots::Failure> {
        let reward = bot.request(Rewards::NEXT, ()).await?;
        bot.request(Rewards::CLAIM, reward).await
    }
}

fn claim_rewards(seed: u64, is_atomic: bool) -> testing::Result {
    let game = move || {
        linkstead::provider("rewards")
            .module(move |setup| Ok(Rewards { db: setup.db()?, purses: setup.table()?, is_atomic }))
            .bots(|| Claimant)
            .invariant("each reward is paid once", async |records| {
                for (account, purse) in records.all::<Purse>().await? {
                    records.check(purse.coins == purse.rewards_paid, format!("{account} has {purse:?}"))?;
                }
                Ok(())
            })
    };
    Cluster::builder(game).providers(2).simulated(seed).run_bots(5, 10)
}

/// The same seed passes if one transaction both pays and marks the reward.
#[test]
fn run_bots_finds_a_double_payment_and_accepts_its_fix() -> testing::Result {
    let failed = (0..20).find_map(|seed| Some((seed, claim_rewards(seed, false).err()?)));
    let (seed, failure) = failed.expect("a fault interrupts a claim");
    assert!(failure.to_string().contains("each reward is paid once"), "{failure}");

    claim_rewards(seed, true)
}
