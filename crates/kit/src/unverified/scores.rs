//! The scores that clients submit.

use linkstead::prelude::*;

use super::{Allowance, Allowed, SCORE, UnverifiedError};
use crate::common::Common;
use crate::common::error::KitError;
use crate::common::part::{Kit, Registry};
use crate::leaderboards::{Board, Leaderboards, Submitted};

impl Kit {
    /// Lets clients submit their own scores to a board, with `Unverified.submit_score`. A client can lie about them. The
    /// start fails unless the game declares the board.
    pub fn client_score(self, board: &str, allowance: Allowance) -> Self {
        self.leaderboards([]).allow(Allowed {
            kind: SCORE,
            name: board.to_owned(),
            allowance,
            check_name,
            apply,
        })
    }
}

fn check_name(registry: &Registry, name: &str) -> Result<(), String> {
    let boards: Vec<_> = registry.declared::<Board>().map(|board| board.name.as_str()).collect();
    if boards.contains(&name) {
        return Ok(());
    }
    Err(format!("the game has no such board; declare it, or use one of [{:.500}]", boards.join(", ")))
}

/// An ignored score is an error here, so that the client learns the cause and keeps its allowance.
fn apply(common: &Common, tx: &mut DbTx, player: &Account, board: &str, score: i64) -> Result<i64> {
    match common.handle::<Leaderboards>("leaderboards")?.submit(tx, board, player, score)? {
        Submitted::Points(points) => Ok(points),
        Submitted::Closed => Err(UnverifiedError::SeasonClosed.into()),
        Submitted::NotJoined => Err(UnverifiedError::SeasonNotJoined.into()),
        Submitted::Removed => Err(UnverifiedError::EntryRemoved.into()),
        Submitted::Banned => Err(KitError::PlayerBanned.into()),
    }
}
