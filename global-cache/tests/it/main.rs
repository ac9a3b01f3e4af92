//! Tests of the global cache over loopback sockets: login, handover, reconnects, invalid messages, queries
//! and shutdown.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod groups;
mod handover;
mod queries;
mod raft;
mod refusing;
mod world;
