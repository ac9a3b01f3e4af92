//! Re-exports `linkstead-leaderboard` under its old package name.

pub use linkstead_leaderboard::*;
