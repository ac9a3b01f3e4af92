//! Backends, each over the same contract, and what becomes of it when servers die, stall, fill up and are cut off.

// A failed unwrap is a failed test.
#![allow(clippy::unwrap_used)]

mod contract;
mod faults;
mod game;
mod local;
mod outage;
mod proven;
mod scenarios;
mod servers;
mod transfer;
mod world;
