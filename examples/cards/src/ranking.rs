//! The ratings of duels, and the weekly leaderboard of opened packs. The kit ranks the players, mails the
//! rewards, and exports and erases the entries.

use linkstead_kit::prelude::*;

use crate::collection::COINS;

pub const PACKS: &str = "packs";
pub const RATING: &str = "rating";
pub const FIRST_RATING: i32 = 1_000;

pub fn add_to(kit: Kit) -> Kit {
    let weekly = Season::starting("0 4 * * MON", "Europe/Berlin")
        .reward(SeasonReward::new(1, "Collector of the week").attach(COINS, 100))
        .reward(SeasonReward::new(10, "Rank {rank} of the week's collectors").attach(COINS, 20));
    kit.seasons(Board::new(PACKS).scoring(Scoring::Sum), weekly)
        .leaderboards([Board::new(RATING).scoring(Scoring::Latest)])
}

/// Returns the Elo rating after a duel. The score is 1 for a win, 0.5 for a draw and 0 for a loss.
pub fn next_rating(own: i32, opponent: i32, score: f64) -> i32 {
    let expected = 1.0 / (1.0 + 10_f64.powf(f64::from(opponent - own) / 400.0));
    own + (32.0 * (score - expected)).round() as i32
}
