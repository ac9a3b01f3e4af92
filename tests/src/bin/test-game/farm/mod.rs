//! A small game with ordinary bugs, of which the variable `FARM_BUG` selects one. `simulate` must find each of them;
//! `tests/scripts/farm_bugs.py` lists them with their checks.

mod field;
mod shop;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use linkstead::arena::Match;
use linkstead::client::arena::ZoneClient;
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::prelude::*;
use node::lock::Mutex;

use field::Field;
use shop::Shop;

fn has_bug(name: &str) -> bool {
    static BUG: LazyLock<String> = LazyLock::new(|| std::env::var("FARM_BUG").unwrap_or_default());
    *BUG == name
}

/// Repeats a claim and an order until it succeeds, as a player does. Every third bot works in the field instead.
#[derive(Default)]
struct Farmer {
    /// The rounds that each account has completed.
    completed: Mutex<BTreeMap<String, u64>>,
}

impl Scenario for Farmer {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        if bot.index % 3 == 2 {
            return work_in_the_field(bot).await;
        }

        let account = bot.account().to_owned();
        let number = self.completed.lock().get(&account).copied().unwrap_or(0) + 1;
        bot.request(Shop::CLAIM, number).await?;
        bot.request(Shop::VISIT, ()).await?;
        bot.request(Shop::GIFT, ()).await?;

        let last = bot.request(Shop::BUY, number).await?;
        bot.check(
            last + 1 >= number,
            format!("order {number} follows order {last}, so a confirmed one is lost"),
        )?;
        self.completed.lock().insert(account, number);
        bot.think().await;
        Ok(())
    }
}

async fn work_in_the_field(bot: &mut Bot) -> Result<(), Failure> {
    let client = bot.client();
    let world = bot.match_step("enter", ZoneClient::enter(&client, Field::MODULE, "field")).await?;
    for _ in 0..8 {
        let input = bot.random.below(field::PLOTS + 1);
        bot.match_step("work", world.visit().input::<u64>(&input)).await?;
        bot.think().await;
    }
    bot.match_step("leave", world.leave()).await
}

pub async fn run() -> Result<()> {
    linkstead::run(|| {
        linkstead::provider("farm").module(Shop::open).zones::<Field>(field::hooks).bots(Farmer::default)
    })
    .await
}
