//! Re-exports `linkstead-tavern` under its old package name.

pub use linkstead_tavern::*;
