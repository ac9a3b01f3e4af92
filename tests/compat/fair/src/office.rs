//! The requests that call the kit and the arena from the game's transactions.

use std::time::Duration;

use linkstead::arena::{Arena, Party};
use linkstead::data::Live;
use linkstead::prelude::*;
use linkstead_kit::chat::Chat;
use linkstead_kit::economy::{Auditor, Ledger};
use linkstead_kit::leaderboards::Leaderboards;
use linkstead_kit::mail::{Draft, Everyone, Mail};
use linkstead_kit::messages::Goods;

use crate::extensions::Event;
use crate::nim::Nim;

pub struct Office {
    db: Db,
    event: Live<Event>,
    arena: Arena<Nim>,
    auditor: Auditor,
    boards: Leaderboards,
    chat: Chat,
    ledger: Ledger,
    mail: Mail,
}

impl Office {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            db: setup.db()?,
            event: setup.live_settings()?,
            arena: setup.arena()?,
            auditor: Auditor::open(setup)?,
            boards: Leaderboards::open(setup)?,
            chat: Chat::open(setup)?,
            ledger: Ledger::open(setup)?,
            mail: Mail::open(setup)?,
        })
    }
}

#[module(id = 2, choice = "hash_account")]
impl Office {
    #[handler]
    async fn work(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let player = tx.account().clone();
        let wage = 100 + self.event.current(tx)?.bonus;
        self.ledger.grant(tx, "work", &player, Goods::new("coins", wage)).map(drop)
    }

    #[handler]
    async fn run_lap(&self, tx: &mut Tx, seconds: i64) -> Result<()> {
        let player = tx.account().clone();
        self.boards.submit(tx, "laps", &player, seconds)?;
        self.boards.submit(tx, "cup", &player, 100 - seconds).map(drop)
    }

    #[handler]
    async fn announce(&self, tx: &mut Tx, subject: String) -> Result<u64> {
        let draft = Draft::new(subject).sender("Mayor").body("欢迎").attach("coins", 7);
        self.mail.send_to_everyone(tx, Everyone::Existing, &draft)
    }

    #[handler]
    async fn mute(&self, tx: &mut Tx, player: String) -> Result<()> {
        self.chat.mute(tx, &account(&player)?, Duration::from_secs(86_400), "too loud")
    }

    /// Returns the postings of the previous audit and of a new one, and the new one's mismatches.
    #[handler]
    async fn audit(&self, _cx: &Cx, _request: ()) -> Result<String> {
        let last = self.db.transact(|tx| self.auditor.last_report(tx)).await?.unwrap_or_default();
        let report = self.auditor.run().await?;
        Ok(format!(
            "{} then {} postings, {} mismatches",
            last.postings, report.postings, report.mismatch_count
        ))
    }

    #[handler]
    async fn enter(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let party = Party::new([tx.account()]);
        Ok(self.arena.enqueue(tx, "nim", &party)?)
    }

    #[view]
    fn has_turn(&self, tx: &mut DbTx, player: &Subscriber, _arguments: ()) -> Result<bool> {
        let player = player.account().to_string();
        Ok(self.arena.open_matches(tx, &player)?.iter().any(|game| game.turn.contains(&player)))
    }
}

pub fn account(id: &str) -> Result<Account> {
    Ok(Account::new(id).map_err(std::io::Error::other)?)
}
