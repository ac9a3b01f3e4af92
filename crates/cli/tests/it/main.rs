//! The binary as people use it, and the pages that are written from the code.

// A failed unwrap is a failed test.
#![allow(clippy::unwrap_used)]

mod bad_input;
mod bazaar;
mod bench;
mod call;
mod cert;
mod client_ports;
mod clock;
mod cluster;
mod control;
mod data;
mod dev_cluster;
mod durability;
mod gateway_settings;
mod holder;
mod identity;
mod javascript;
mod leaderboard;
mod new;
mod process;
mod processes;
mod production;
mod proxied;
mod raft;
mod record;
mod reference;
mod roles;
mod run;
mod scripted;
mod skirmish;
mod tavern_rooms;
mod tickets;
mod transfer;
