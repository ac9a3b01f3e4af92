//! Whole meshes over a network in memory, under a clock that stands still while anybody works; and, where threads matter,
//! over real sockets.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod calls;
mod certs;
mod directory;
mod edges;
mod ends;
mod links;
mod net;
mod nodes;
mod raw;
mod slow;
mod tls;
mod waits;
