//! A scripted player, for `cargo run -- dev --bots 50` and `cargo run -- simulate`.

use linkstead::client::bots::{Bot, Failure, Scenario};

use crate::messages::{Dig, Give};
use crate::mine::{Mine, MineError};

pub struct Miner;

impl Scenario for Miner {
    /// Plays one round. Rounds repeat until the time is up.
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        // An overloaded provider replies BUSY, so a client retries.
        let before = bot.request_with_retry(Mine::DIG, Dig {}, 20).await?;
        bot.think().await;
        let after = bot.request_with_retry(Mine::DIG, Dig {}, 20).await?;
        bot.check(after.coins >= before.coins, "digging loses no coins")?;

        if bot.random.below(20) == 0 {
            let receiver = bot.random.below(bot.bots().into()) as u32;
            let give = Give {
                to: bot.account_of(receiver),
                coins: after.coins / 2,
                ..Give::default()
            };
            match bot.request_once(Mine::GIVE, give).await {
                // That bot has not logged in yet.
                Err(Failure::Request { error, .. }) if error.is(MineError::InvalidReceiver) => {}
                given => _ = given?,
            }
        }
        Ok(())
    }
}
