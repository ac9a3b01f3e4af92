//! Module `Arena`: each account's best score, and the ranking.

use linkstead::prelude::*;
use linkstead::ranks::{Leaderboard, LeaderboardConfig, Rank, Scored, Standing};

use crate::messages::{AskMine, AskTop, Listing, Mine, Row, Submit, Submitted};

/// Number of leaderboard partitions. `linkstead regroup` changes it for stored data.
pub const GROUPS: u32 = 128;
/// Maximum rows in a listing.
pub const SIZE: u32 = 100;

pub struct Arena {
    board: Leaderboard<String>,
    calls: ArenaCalls,
}

impl Arena {
    /// Opens the leaderboard.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened.
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { board: board(setup)?, calls: setup.redirect::<Self>() })
    }
}

pub(crate) fn board(setup: &Setup) -> Result<Leaderboard<String>> {
    let config =
        LeaderboardConfig { groups: GROUPS, size: SIZE, scores: true, ..LeaderboardConfig::default() };
    setup.leaderboard("arena", config)
}

#[module(id = 21, choice = "hash_account")]
impl Arena {
    /// Records the score if it beats the account's best.
    #[handler]
    async fn submit(&self, cx: &Cx, request: Submit) -> Result<Submitted> {
        let me = cx.account().as_str().to_owned();
        let group = self.board.groups().of(self.board.hash(&me));
        let (best, better) = self.calls.put(cx, group, me, request.points).await?;
        Ok(Submitted { best, better })
    }

    /// Runs on the provider that owns the account's partition, so that the partition's record stays cached
    /// there.
    #[redirect_hash(groups = 128, idempotent)]
    async fn put(&self, tx: &mut Tx, _group: u32, account: String, points: i64) -> Result<(i64, bool)> {
        let before = match self.board.score(tx, &account)? {
            Scored::Is(score) => Some(score.points),
            Scored::None | Scored::Beyond => None,
        };
        let better = before.is_none_or(|before| before < points);
        if better {
            self.board.update(tx, &account, points)?;
        }
        Ok((before.map_or(points, |before| before.max(points)), better))
    }

    #[handler(level = "sheddable")]
    async fn top(&self, _cx: &Cx, request: AskTop) -> Result<Listing> {
        let count = usize::try_from(request.count).unwrap_or(usize::MAX);
        let top = self.board.top(count).await?;
        let row = |Standing { member, score }| Row { account: member, points: score.points };
        let certain = u32::try_from(top.certain).unwrap_or(SIZE);
        Ok(Listing { rows: top.entries.into_iter().map(row).collect(), certain })
    }

    #[handler(level = "sheddable")]
    async fn mine(&self, cx: &Cx, _request: AskMine) -> Result<Mine> {
        Ok(match self.board.rank_of(&cx.account().as_str().to_owned()).await? {
            Rank::At(rank, score) => Mine { rank, points: score.points },
            Rank::Beyond | Rank::Nowhere => Mine::default(),
        })
    }
}
