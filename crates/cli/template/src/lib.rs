//! The game: its messages, settings and modules.

pub mod bot;
mod hooks;
pub mod mine;

use linkstead_kit::Kit;

/// The messages of `proto/game.proto`.
pub mod messages {
    include!(concat!(env!("OUT_DIR"), "/game.rs"));
}

/// The `[game]` section of `linkstead.toml`.
#[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct Settings {
    /// Coins that one dig finds.
    pub coins_per_dig: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self { coins_per_dig: 10 }
    }
}

/// Builds one provider of this game. The program and the tests both call it.
pub fn provider() -> linkstead::Builder {
    linkstead::provider("my-game")
        .descriptors(include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin")))
        .settings::<Settings>("game")
        .module(mine::Mine::open)
        // Sessions, profiles, and the kit's parts in Cargo.toml. So far, that is guest login.
        .with(Kit::all().hooks(hooks::GameHooks::open))
        .bots(|| bot::Miner)
        .invariant("every coin was dug", mine::every_coin_was_dug)
}
