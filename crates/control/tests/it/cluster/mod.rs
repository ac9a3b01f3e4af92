//! Instances and agents in one process, over real connections.
#![allow(clippy::unwrap_used)]

mod calls;
mod harness;
mod heartbeats;
mod ports;
mod tasks;
