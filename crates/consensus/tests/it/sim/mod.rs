//! Raft groups with simulated time, network and disks that lose unflushed writes.

mod elections;
mod health;
mod history;
mod net;
mod restarts;
mod runs;
mod world;

pub use world::eager;
