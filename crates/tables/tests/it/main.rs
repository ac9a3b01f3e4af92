//! Transactions on a memory backend and an in-process global cache: alone, concurrent, and across two
//! providers. `backends` has the tests on real storage. Tests in `paused` run in virtual time, and each feature
//! keeps a test with threads.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod acknowledgements;
mod allocations;
mod alone;
#[cfg(all(feature = "postgres", feature = "mysql"))]
mod backends;
mod batch_time;
mod calls;
mod client;
mod collections;
mod delayed;
mod effects;
mod faults;
mod faulty;
mod fresh;
mod groups;
mod history;
mod holds;
mod indexes;
mod kill;
mod operator;
mod outboxes;
mod passing;
mod processes;
mod rank;
mod regroup;
mod remote;
mod reservations;
mod rewards;
mod scans;
mod schema;
mod scripted;
mod shared;
mod stopping;
mod stops;
mod timeouts;
mod unseen;
mod versions;
mod watch;
mod world;
