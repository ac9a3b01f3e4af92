//! Tests of one worker over pipes on a paused clock, or on its own thread over real sockets.

// A failed unwrap is a failed test.
#![allow(clippy::unwrap_used)]

mod auth;
mod bad_input;
mod client;
mod entry;
mod flow;
mod secrets;
mod world;
