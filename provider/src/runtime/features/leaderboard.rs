//! Setup of leaderboards and other data that is partitioned into groups by hash.

use tables::{Groups, Key, Leaderboard, LeaderboardConfig, OpenError};
use wire::code;

use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};

impl Setup {
    /// Opens a leaderboard for the period `total`; see [`Leaderboard::period`]. Startup fails if the storage
    /// holds scores with a different number of groups; `linkstead regroup` changes that number.
    ///
    /// ```
    /// use linkstead::prelude::*;
    /// use linkstead::ranks::{Leaderboard, LeaderboardConfig};
    ///
    /// #[derive(Clone, PartialEq, prost::Message)]
    /// pub struct Submit { #[prost(int64, tag = "1")] pub points: i64 }
    /// #[derive(Clone, PartialEq, prost::Message)]
    /// pub struct Ask {}
    /// #[derive(Clone, PartialEq, prost::Message)]
    /// pub struct Best { #[prost(string, repeated, tag = "1")] pub accounts: Vec<String> }
    ///
    /// pub struct Arena { board: Leaderboard<String> }
    ///
    /// #[module(id = 21)]
    /// impl Arena {
    ///     #[handler]
    ///     async fn submit(&self, tx: &mut Tx, request: Submit) -> Result<()> {
    ///         let me = tx.account().as_str().to_owned();
    ///         Ok(self.board.update(tx, &me, request.points)?)
    ///     }
    ///
    ///     #[handler]
    ///     async fn best(&self, _cx: &Cx, _request: Ask) -> Result<Best> {
    ///         let top = self.board.top(10).await?;
    ///         Ok(Best { accounts: top.entries.into_iter().map(|standing| standing.member).collect() })
    ///     }
    /// }
    /// # fn main() {
    /// linkstead::provider("arena").module(|setup| {
    ///     let config = LeaderboardConfig { groups: 128, size: 100, ..LeaderboardConfig::default() };
    ///     Ok(Arena { board: setup.leaderboard("arena", config)? })
    /// });
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened or the configuration is invalid.
    pub fn leaderboard<K: Key>(&self, name: &str, config: LeaderboardConfig) -> Result<Leaderboard<K>> {
        self.db()?.leaderboard(name, config).map_err(refused)
    }

    /// Declares the number of groups of `name` for all users of the storage. As with a
    /// [`leaderboard`](Self::leaderboard), startup fails if the storage has a different number.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened, or if the name or count is invalid.
    pub fn groups(&self, name: &str, count: u32) -> Result<Groups> {
        self.db()?.groups(name, count).map_err(refused)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "`map_err` passes it by value")]
pub(crate) fn refused(error: OpenError) -> Error {
    Error::framework(&code::EXCEPTION, error.to_string())
}
