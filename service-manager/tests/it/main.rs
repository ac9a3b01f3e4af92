//! Tests of the service manager and its client over tonic on loopback.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod joining;
mod observing;
mod raft;
mod restart;
mod world;
