//! Tests of the kit on in-process clusters.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod accounts;
mod analytics;
mod bans;
mod cached_top;
mod chat;
mod economy;
mod external;
mod friends;
mod guilds;
mod jobs;
mod leaderboards;
mod mail;
mod parties;
mod passwords;
mod plugin;
mod privacy;
mod profiles;
mod progression;
mod purchases;
mod push;
mod saves;
mod seasons;
mod support;
mod trades;
mod upgrade;
mod workload;
mod world;
