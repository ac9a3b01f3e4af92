//! The faulty game of the guide to simulation, which can pay a reward twice. The variable `REWARDS_BOT` makes its bot
//! `unseeded`, `blocked` or `printing`.

use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::prelude::*;
use linkstead::transactions::Records;

/// The levels whose rewards a player has received.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "loot", id = 2, key = String, durability = "grouped")]
pub struct Loot {
    #[prost(uint64, repeated, tag = "1")]
    pub levels: Vec<u64>,
}

/// Exists once a reward is paid. Its key is the account and the level.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "paid", id = 3, key = (String, u64), durability = "grouped")]
pub struct Paid {}

pub struct Rewards {
    db: Db,
    loot: Table<String, Loot>,
    paid: Table<(String, u64), Paid>,
}

#[module(id = 2, choice = "hash_account")]
impl Rewards {
    #[handler]
    async fn claim(&self, cx: &Cx, level: u64) -> Result<()> {
        let account = cx.account().to_string();
        let reward = (account.clone(), level);
        self.db
            .transact(|tx| {
                if !self.paid.contains(tx, &reward)? {
                    self.loot.get_or_default(tx, &account)?.levels.push(level);
                }
                Ok(())
            })
            .await?;

        self.db.transact(|tx| Ok(self.paid.put(tx, &reward, Paid {})?)).await
    }
}

/// Claims each level twice, as a player does after an error.
pub struct Claimer;

impl Scenario for Claimer {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let level = match std::env::var("REWARDS_BOT").as_deref() {
            Ok("unseeded") => std::process::id().into(),
            Ok("blocked") => loop {
                std::thread::park();
            },
            Ok("dying") => std::process::exit(3),
            Ok("printing") => {
                std::io::Write::write_all(&mut std::io::stdout(), b"no line end").ok();
                0
            }
            _ => bot.round / 2,
        };
        bot.request(Rewards::CLAIM, level).await?;
        bot.think().await;
        Ok(())
    }
}

async fn no_reward_is_paid_twice(records: Records) -> Result<()> {
    for (account, loot) in records.all::<Loot>().await? {
        for (at, level) in loot.levels.iter().enumerate() {
            let is_first = !loot.levels[..at].contains(level);
            records.check(is_first, format!("{account} got level {level} twice"))?;
        }
    }
    Ok(())
}

fn provider() -> Builder {
    linkstead::provider("rewards")
        .module(|setup| Ok(Rewards { db: setup.db()?, loot: setup.table()?, paid: setup.table()? }))
        .bots(|| Claimer)
        .invariant("no reward is paid twice", no_reward_is_paid_twice)
}

pub async fn run() -> Result<()> {
    linkstead::run(provider).await
}
