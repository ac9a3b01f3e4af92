//! What modules divide into groups: leaderboards, and whatever else has one group for each hash.

use tables::{Groups, Key, Leaderboard, LeaderboardConfig, OpenError};
use wire::code;

use super::setup::Setup;
use crate::shared::error::{Error, Result};

impl Setup {
    /// A leaderboard, in the period `total`; see [`Leaderboard::period`]. The provider starts once the storage has agreed to its
    /// number of groups: another number than that of the scores that are there fails the start, and `linkstead regroup` changes it.
    ///
    /// ```
    /// use linkstead::{Cx, Leaderboard, LeaderboardConfig, Result, Tx, module};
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
    /// Errors: the storage can't be opened; a configuration that can't be.
    pub fn leaderboard<K: Key>(&self, name: &str, config: LeaderboardConfig) -> Result<Leaderboard<K>> {
        self.db()?.leaderboard(name, config).map_err(refused)
    }

    /// What has this name is divided into so many groups, for everybody who uses the storage: as with a
    /// [`leaderboard`](Self::leaderboard), another number than the storage's fails the start.
    ///
    /// Errors: the storage can't be opened; a name or a number that can't be.
    pub fn groups(&self, name: &str, count: u32) -> Result<Groups> {
        self.db()?.groups(name, count).map_err(refused)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is what `map_err` gives")]
fn refused(error: OpenError) -> Error {
    Error::framework(&code::EXCEPTION, error.to_string())
}
