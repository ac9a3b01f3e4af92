//! The example games that this binary can serve and play.

use client::bots::{self, Plan, Summary};

/// An example game.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Game {
    /// Chat rooms.
    Tavern,
    /// Coins, items and a market, stored in records.
    Bazaar,
    /// A ranking of each player's best score.
    Leaderboard,
    /// Authoritative matches in a top-down arena.
    Skirmish,
}

impl Game {
    /// A provider that serves it, ready to run.
    pub fn provider(self) -> linkstead::Builder {
        match self {
            Self::Tavern => tavern::provider(),
            Self::Bazaar => bazaar::provider(),
            Self::Leaderboard => leaderboard::provider(),
            Self::Skirmish => skirmish::provider(),
        }
    }

    /// Runs its bots to completion.
    pub async fn play(self, plan: Plan) -> Summary {
        match self {
            Self::Tavern => bots::run(tavern::bots(), plan).await,
            Self::Bazaar => bots::run(bazaar::bots(), plan).await,
            Self::Leaderboard => bots::run(leaderboard::bots(), plan).await,
            Self::Skirmish => bots::run(skirmish::bots(), plan).await,
        }
    }
}
