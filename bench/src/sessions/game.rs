//! The game that the session benchmarks play.

use std::ffi::OsStr;

use linkstead::identifiers::Account;
use linkstead::{Builder, Cx, Error, Result, Tx, module};

/// The program names under which this binary is a provider of the game.
pub const WITH_SESSIONS: &str = "town";
pub const WITHOUT_SESSIONS: &str = "town-without-sessions";

const CHANNEL: &str = "world";

#[derive(Clone, PartialEq, prost::Message)]
pub struct Letter {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(string, tag = "2")]
    pub text: String,
}

/// A letter for the players `first..first + count`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Post {
    #[prost(uint32, tag = "1")]
    pub first: u32,
    #[prost(uint32, tag = "2")]
    pub count: u32,
    #[prost(uint64, tag = "3")]
    pub number: u64,
}

impl Post {
    fn letter(&self) -> Letter {
        Letter { number: self.number, text: "x".repeat(64) }
    }

    fn recipients(&self) -> Result<Vec<Account>> {
        let parse =
            |player| Account::new(&account(player)).map_err(|error| Error::code(1, error.to_string()));
        (self.first..self.first + self.count).map(parse).collect()
    }
}

pub fn account(player: u32) -> String {
    format!("player-{player}")
}

pub struct Town;

#[module(id = 1, choice = "hash_account", pushes(Letter))]
impl Town {
    #[handler]
    async fn ping(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }

    #[handler]
    async fn join(&self, cx: &Cx, _request: ()) -> Result<()> {
        cx.join(CHANNEL).await
    }

    #[handler]
    async fn publish(&self, cx: &Cx, post: Post) -> Result<()> {
        cx.publish(CHANNEL, &post.letter()).map(drop)
    }

    #[handler]
    async fn push(&self, cx: &Cx, post: Post) -> Result<()> {
        cx.push_to_accounts(&post.recipients()?, &post.letter()).await.map(drop)
    }

    #[handler]
    async fn push_reliable(&self, tx: &mut Tx, post: Post) -> Result<()> {
        let letter = post.letter();
        post.recipients()?.into_iter().try_for_each(|to| tx.push_reliable(to, &letter).map(drop))
    }
}

/// Returns the provider that a program name stands for.
pub fn provider(program: &OsStr) -> Option<Builder> {
    let game = || linkstead::provider("town").module(|_| Ok(Town));
    match program.to_str()? {
        WITH_SESSIONS => Some(game().sessions(|_| Ok(()))),
        WITHOUT_SESSIONS => Some(game()),
        _ => None,
    }
}
