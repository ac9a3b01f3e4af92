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
        // The recommended settings of that date. `print-config` lists them.
        .defaults(linkstead::Defaults::V2027_01)
        .descriptors(include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin")))
        .settings::<Settings>("game")
        // One login per account in the cluster, pushes to any player, and resume.
        .sessions(|_| Ok(()))
        .module(mine::Mine::open)
        // Guest login and profiles. Each further part, such as `.friends()`, needs its cargo feature.
        // For wallets and a shop, add `.economy(catalog).without_trades()`.
        .with(Kit::new().accounts().hooks(hooks::GameHooks::open))
        .bots(|| bot::Miner)
        .invariant("every coin was dug", mine::every_coin_was_dug)
}
