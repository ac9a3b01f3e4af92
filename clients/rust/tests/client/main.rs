//! The client against a scripted server, without sockets and on a paused clock.
#![allow(
    clippy::unwrap_used,
    reason = "all of this is test code; the lint exempts only the test functions themselves"
)]

mod bots;
mod connect;
mod events;
mod fake_network;
mod handover;
mod match_packets;
mod match_recovery;
mod match_server;
mod match_timing;
mod matches;
mod probe;
mod reconnect;
mod requests;
mod resume;
mod retry_time;
mod subscriptions;
mod zones;
