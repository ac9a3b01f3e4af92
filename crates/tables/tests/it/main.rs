//! Transactions over a memory backend and an arbiter in the process: alone, against each other, and two providers.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod alone;
mod calls;
mod client;
mod delayed;
mod faults;
mod faulty;
mod groups;
mod history;
mod holds;
mod kill;
mod outboxes;
mod processes;
mod rank;
mod regroup;
mod remote;
mod rewards;
mod scans;
mod schema;
mod shared;
mod stopping;
mod stops;
mod told;
mod versions;
mod world;
