//! The module: roles, reliable pushes, Transmit, timers, matchmaking and a game-master function.

use std::sync::Arc;
use std::time::SystemTime;

use linkstead::arena::{Arena, Party};
use linkstead::gm::GmCall;
use linkstead::identifiers::{Account, Role};
use linkstead::players::Action;
use linkstead::scheduling::{Fired, Timer, TimerId};
use linkstead::settings::Time;
use linkstead::transactions::{Record, Table};
use linkstead::{Cx, ErrorCode, Result, Setup, Tx, module};

use crate::race::Race;

#[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct Rules {
    training: Time,
}

impl Default for Rules {
    fn default() -> Self {
        Self { training: Time::secs(3_600) }
    }
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "sync", history = true)]
pub struct Purse {
    #[prost(uint64, tag = "1")]
    pub coins: u64,
    #[prost(message, optional, tag = "2")]
    pub training: Option<TimerId>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Note {
    #[prost(string, tag = "1")]
    pub to: String,
    #[prost(string, tag = "2")]
    pub text: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Bonus {
    #[prost(uint64, tag = "1")]
    pub request: u64,
}

#[derive(serde::Deserialize, schemars::JsonSchema)]
struct Grant {
    account: String,
    coins: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
pub enum Refusal {
    /// The account is no member of the club.
    NoMember = 1,
}

pub struct Club {
    rules: Arc<Rules>,
    purses: Table<String, Purse>,
    trained: Timer<String>,
    greet: Action<String>,
    races: Arena<Race>,
}

impl Club {
    pub fn new(setup: &Setup) -> Result<Self> {
        let purses = setup.table::<String, Purse>()?;
        let trained = setup.timer("trained", move |tx, fired: Fired<String>| {
            let purse = purses.get_or_default(tx, &fired.message)?;
            if purse.training.take() == Some(fired.id) {
                purse.coins += 3;
            }
            Ok(())
        })?;
        let greet = setup.action("greet", |_cx, target, text: String| async move {
            Ok(Note { to: target.account.to_string(), text })
        })?;
        Ok(Self { rules: setup.settings()?, purses: setup.table()?, trained, greet, races: setup.arena()? })
    }

    fn pay(&self, tx: &mut Tx, account: &str, coins: u64) -> Result<u64> {
        let purse = self.purses.get_or_default(tx, &account.to_owned())?;
        purse.coins += coins;
        Ok(purse.coins)
    }
}

#[module(id = 1, choice = "hash_account", pushes(Note), errors(Refusal))]
impl Club {
    #[on_start]
    async fn open(&self, cx: &Cx) -> Result<()> {
        assert!(cx.has_sessions());
        Ok(())
    }

    #[handler]
    async fn play(&self, tx: &mut Tx, role: u64) -> Result<()> {
        tx.set_role(Some(Role(role)));
        Ok(())
    }

    /// Describes the session that has this role.
    #[handler]
    async fn find(&self, tx: &mut Tx, role: u64) -> Result<String> {
        let session = tx.presence().sessions(tx, Role(role))?.pop().ok_or(Refusal::NoMember)?;
        Ok(format!("{} on {} in {}", session.account, session.device, session.channels.join(",")))
    }

    #[handler]
    async fn fans(&self, cx: &Cx, channel: String) -> Result<u64> {
        Ok(cx.links().presence().members(&channel, None, 10).await?.len() as u64)
    }

    #[handler]
    async fn write(&self, tx: &mut Tx, note: Note) -> Result<()> {
        tx.push_reliable(Account::new(&note.to).map_err(|_| Refusal::NoMember)?, &note).map(drop)
    }

    #[handler]
    async fn greet(&self, cx: &Cx, role: u64) -> Result<()> {
        self.greet.transmit(cx, Role(role), "hello".to_owned()).await
    }

    #[handler]
    async fn train(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let account = tx.account().to_string();
        let training = tx.schedule(&self.trained, self.rules.training.0, account.clone())?;
        self.purses.get_or_default(tx, &account)?.training = Some(training);
        Ok(())
    }

    #[handler(once = "request")]
    async fn bonus(&self, tx: &mut Tx, _bonus: Bonus) -> Result<u64> {
        let account = tx.account().clone();
        self.pay(tx, account.as_str(), 100)
    }

    #[handler]
    async fn coins(&self, tx: &mut Tx, account: String) -> Result<u64> {
        Ok(self.purses.get(tx, &account)?.map_or(0, |purse| purse.coins))
    }

    #[handler]
    async fn enter(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let party = Party::new([tx.account()]);
        Ok(self.races.enqueue(tx, "duel", &party)?)
    }

    #[every("1h", catch_up = "all")]
    async fn hourly(&self, tx: &mut Tx) -> Result<()> {
        self.pay(tx, "hourly", 1).map(drop)
    }

    #[every(cron = "0 9 * * *", zone = "Asia/Shanghai")]
    async fn daily(&self, tx: &mut Tx, _due: SystemTime) -> Result<()> {
        self.pay(tx, "daily", 1).map(drop)
    }

    /// Gives coins to a player.
    #[gm_function(id = "coins.grant", risk = "write")]
    async fn grant(&self, tx: &mut Tx, grant: Grant, _call: &GmCall) -> Result<u64> {
        self.pay(tx, &grant.account, grant.coins)
    }
}
