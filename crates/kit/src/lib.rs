//! Accounts, friends, guilds, parties, chat, mail, an economy, store purchases, leaderboards, progression and live
//! operations for a Linkstead game. It uses only the public API of `linkstead`. [`Kit`] enables the parts, and [`Hooks`]
//! adds the game's rules.
//!
//! Each part has client requests, and a handle whose methods take the game's transaction. Propagate their errors
//! with `?`, or call them in `tx.nested`: a method that fails may have made some of its changes.
//!
//! ```
//! use linkstead_kit::prelude::*;
//!
//! #[derive(Open)]
//! struct Dungeons {
//!     kit: Parts,
//! }
//!
//! #[module(id = 1)]
//! impl Dungeons {
//!     #[handler]
//!     async fn finish(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
//!         let player = tx.account().clone();
//!         self.kit.mail()?.send(tx, &[player], &Draft::new("Well done"))
//!     }
//! }
//!
//! linkstead::provider("game").module(Dungeons::open).with(Kit::all());
//! ```

#![warn(missing_docs)]
// Without some parts, the code that they share with the others is unused.
#![cfg_attr(not(all_parts), allow(unused))]

// The macros name the engine as a game does. The tests have the whole package `linkstead`.
#[cfg(not(test))]
extern crate linkstead_provider as linkstead;

#[cfg(feature = "accounts")]
pub mod accounts;
#[cfg(feature = "analytics")]
pub mod analytics;
#[cfg(feature = "chat")]
pub mod chat;
mod common;
#[cfg(feature = "counters")]
pub mod counters;
#[cfg(feature = "economy")]
pub mod economy;
#[cfg(feature = "energy")]
pub mod energy;
#[cfg(feature = "external-core")]
pub mod external;
#[cfg(feature = "friends")]
pub mod friends;
mod gate;
#[cfg(feature = "guilds")]
pub mod guilds;
pub mod hooks;
#[cfg(feature = "leaderboards")]
pub mod leaderboards;
#[cfg(feature = "loot")]
pub mod loot;
#[cfg(feature = "mail")]
pub mod mail;
#[cfg(feature = "parties")]
pub mod parties;
mod plugin;
pub mod prelude;
pub mod privacy;
pub mod profiles;
mod protection;
#[cfg(feature = "purchases-core")]
pub mod purchases;
#[cfg(feature = "push")]
pub mod push;
#[cfg(feature = "quests")]
pub mod quests;
#[cfg(feature = "relay")]
pub mod relay;
#[cfg(feature = "rewards")]
pub mod rewards;
#[cfg(feature = "saves")]
pub mod saves;
#[cfg(feature = "seasons-core")]
pub mod seasons;
#[cfg(feature = "segments")]
pub mod segments;
pub mod settings;
mod support;
#[cfg(feature = "unverified")]
pub mod unverified;

/// The requests, replies and pushes of all parts. Build one with its setters:
/// `PlayerId::default().with_account("ann")`.
#[allow(missing_docs, reason = "many fields need no comment in the `.proto` files")]
pub mod messages {
    include!(concat!(env!("OUT_DIR"), "/linkstead.kit.rs"));
    include!(concat!(env!("OUT_DIR"), "/setters.rs"));
}

pub use common::error::KitError;
pub use common::part::Kit;
pub use common::services::Parts;
pub use hooks::{Action, Hooks};
