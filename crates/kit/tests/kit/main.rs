//! Tests of the kit on in-process clusters.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod accounts;
#[cfg(feature = "analytics")]
mod analytics;
mod bans;
mod cached_top;
mod chat;
mod defaults;
mod economy;
mod email;
mod external;
mod friends;
mod guilds;
mod jobs;
mod leaderboards;
#[cfg(all(feature = "quests", feature = "loot", feature = "energy"))]
mod limits;
mod mail;
#[path = "../../../../crates/linkstead/tests/it/clusters/older_storage.rs"]
mod older_storage;
mod parties;
mod passwords;
mod plugin;
mod privacy;
mod profiles;
#[cfg(all(feature = "quests", feature = "loot", feature = "energy", feature = "segments", feature = "push"))]
mod progression;
#[cfg(all(feature = "unverified", feature = "quests", feature = "loot", feature = "energy"))]
#[cfg(all(feature = "segments", feature = "saves", feature = "analytics", feature = "push"))]
mod protection;
mod purchases;
#[cfg(feature = "push")]
mod push;
#[cfg(feature = "relay")]
mod relay;
#[cfg(feature = "saves")]
mod saves;
mod seasons;
#[cfg(feature = "rewards")]
mod starting_goods;
mod support;
mod trades;
#[cfg(all(feature = "unverified", feature = "quests", feature = "loot", feature = "energy"))]
#[cfg(feature = "segments")]
mod unverified;
mod upgrade;
mod workload;
mod world;
