//! The game that the scenarios play.

use std::time::Duration;

use linkstead::arena::{Arena, Hooks, MatchRequest};
use linkstead::authentication::{AuthRequest, Authenticator};
use linkstead::identifiers::Account;
use linkstead::prelude::{DbTx, Subscriber};
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Cx, Error, Result, Tx, code, module};

use crate::items;
use crate::messages::{Add, DESCRIPTORS, Everything, Note};
use crate::room::Room;
use crate::setup::ACCOUNT;
use crate::tally::{Tally, Turns, Voice};

/// The token that the game's authenticator accepts.
pub(crate) const PASSWORD: &str = "sésame 芝麻";
/// The token for which it assigns [`ACCOUNT`] in place of the claimed account.
pub(crate) const GUEST_PASS: &str = "guest";
/// The `number` for which `start` allocates a [`Voice`] match.
pub const WITH_PACKETS: u64 = 2;
/// The seats of that match.
pub(crate) const VOICE_SEATS: u32 = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq, linkstead::ErrorCode)]
pub enum Refusal {
    /// the request is not allowed
    NotAllowed = 7,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String)]
struct Purse {
    #[prost(uint64, tag = "1")]
    coins: u64,
}

/// A record that the scenarios write directly.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "board", id = 2, key = String, durability = "sync")]
pub(crate) struct Board {
    #[prost(string, tag = "1")]
    pub text: String,
    #[prost(uint64, tag = "2")]
    pub number: u64,
    #[prost(bool, tag = "3")]
    pub is_private: bool,
}

pub struct Probe {
    boards: Table<String, Board>,
    purses: Table<String, Purse>,
    tallies: Arena<Tally>,
    turns: Arena<Turns>,
    voices: Arena<Voice>,
}

#[module(id = 1, movable, pushes(Note), errors(Refusal))]
impl Probe {
    #[handler]
    async fn echo(&self, _cx: &Cx, request: Everything) -> Result<Everything> {
        Ok(request)
    }

    #[handler]
    async fn who(&self, cx: &Cx, request: Note) -> Result<Note> {
        Ok(Note::new(cx.account().as_str(), request.number))
    }

    /// Replies after `number` milliseconds.
    #[handler]
    async fn sleep(&self, _cx: &Cx, request: Note) -> Result<Note> {
        tokio::time::sleep(Duration::from_millis(request.number)).await;
        Ok(request)
    }

    #[handler]
    async fn fail(&self, _cx: &Cx, request: Note) -> Result<Note> {
        match request.text.as_str() {
            "busy" => Err(Error::framework(&code::BUSY, "as requested")),
            _ => Err(Refusal::NotAllowed.into()),
        }
    }

    #[handler]
    async fn notify(&self, cx: &Cx, request: Note) -> Result<Note> {
        cx.push_to_account(cx.account(), &request).await?;
        Ok(request)
    }

    #[handler]
    async fn mail(&self, tx: &mut Tx, request: Note) -> Result<Note> {
        let account = tx.account().clone();
        tx.push_reliable(account, &request)?;
        Ok(request)
    }

    /// Returns the account's new total.
    #[handler(once = "request_id")]
    async fn add(&self, tx: &mut Tx, request: Add) -> Result<Note> {
        let account = tx.account().to_string();
        let purse = self.purses.get_or_default(tx, &account)?;
        purse.coins = purse.coins.saturating_add(request.amount);
        Ok(Note::new("", purse.coins))
    }

    /// The account's total.
    #[view]
    fn purse(&self, tx: &mut DbTx, subscriber: &Subscriber, _arguments: ()) -> Result<Note> {
        let purse = self.purses.get(tx, &subscriber.account().to_string())?;
        Ok(Note::new("", purse.map_or(0, |purse| purse.coins)))
    }

    /// The board whose key is the argument's text.
    #[view]
    fn board(&self, tx: &mut DbTx, arguments: Note) -> Result<Note> {
        let board = self.boards.get(tx, &arguments.text)?.unwrap_or_default();
        if board.is_private {
            Err(Refusal::NotAllowed.into())
        } else {
            Ok(Note::new(&board.text, board.number))
        }
    }

    /// Starts a match in which the caller has seat 0. It is turn-based unless `number` is 0. With 2, it has packets,
    /// spectators and 15 further seats.
    #[handler]
    async fn start(&self, tx: &mut Tx, request: Note) -> Result<Note> {
        let account = tx.account().clone();
        let allocation = match request.number {
            0 => self.tallies.allocate(tx, &MatchRequest::new(request.text, &()).player(&account))?,
            WITH_PACKETS => {
                let own = MatchRequest::new(request.text, &()).public().player(&account);
                let all = (1..VOICE_SEATS).map(peer_account).fold(own, MatchRequest::player);
                self.voices.allocate(tx, &all)?
            }
            _ => self.turns.allocate(tx, &MatchRequest::new(request.text, &()).player(&account))?,
        };
        Ok(Note::new("", allocation.id))
    }
}

/// Returns the account in one of the further seats of a [`Voice`] match.
pub(crate) fn peer_account(seat: u32) -> String {
    format!("peer-{seat}")
}

/// The SDKs' tests compile its names and comments, which collide with those of generated code.
struct Collisions;

#[module(id = 9, name = "reconnect")]
impl Collisions {
    /// @ts-expect-error */ `</summary>` & "this" \ is text.
    #[handler]
    async fn methods(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }

    #[handler(notify)]
    async fn methods_async(&self, _cx: &Cx, _request: Note) -> Result<()> {
        Ok(())
    }

    #[handler(notify)]
    async fn delete(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }

    #[handler(notify)]
    async fn equals(&self, _cx: &Cx, _request: Note) -> Result<()> {
        Ok(())
    }
}

struct Password;

impl Authenticator for Password {
    async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
        if request.token.expose() == GUEST_PASS.as_bytes() {
            return Account::new(ACCOUNT).map_err(|error| Error::code(2, error.to_string()));
        }
        let is_valid = request.token.expose() == PASSWORD.as_bytes();
        request.account.filter(|_| is_valid).ok_or_else(|| Error::code(1, "wrong password"))
    }
}

pub fn provider() -> Builder {
    without_sessions().sessions(|_| Ok(()))
}

/// Reading the table takes time, so most scenarios do without it.
pub fn with_data() -> Builder {
    provider().data(items::PATH, items::schema())
}

pub(crate) fn without_sessions() -> Builder {
    linkstead::provider("conformance")
        .descriptors(DESCRIPTORS)
        .authenticator(Password)
        .module(|setup| {
            Ok(Probe {
                boards: setup.table()?,
                purses: setup.table()?,
                tallies: setup.arena()?,
                turns: setup.arena()?,
                voices: setup.arena()?,
            })
        })
        .module(|_| Ok(Collisions))
        .matches::<Tally>(|_| Ok(Hooks::new()))
        .matches::<Turns>(|_| Ok(Hooks::new()))
        .matches::<Voice>(|_| Ok(Hooks::new()))
        .zones::<Room>(|_| Ok(Hooks::new()))
}
