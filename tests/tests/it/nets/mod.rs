//! Fault tests with real processes. Providers are killed, partitioned in one or both directions, paused,
//! restarted and run in mixed versions, as are the members of replicated service managers and global caches.
//! Each machine is a network namespace, so these tests run as root.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod dropped;
mod failover;
mod frozen;
mod killed;
mod net;
mod one_way;
mod players;
mod process;
mod restarted;
mod versions;
mod world;
