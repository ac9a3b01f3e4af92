//! Calls between providers through the game API. A service manager, a global cache and a few providers run in
//! one process, on a simulated network or over loopback.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod broken;
mod churn;
mod ends;
mod game;
mod gate;
pub mod line;
mod raw_client;
mod routing;
mod storm;
mod transactions;
mod versions;
mod world;
