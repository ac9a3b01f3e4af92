//! Whole meshes over an in-memory network with a paused clock, and over real sockets where threads matter.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod assigned;
mod calls;
mod certs;
mod discovery;
mod edges;
mod ends;
mod links;
mod net;
mod nodes;
mod raw;
mod slow;
mod tls;
mod waits;
