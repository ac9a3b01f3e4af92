//! Groups under simulated time, on a simulated network, with disks that forget what was not flushed.

mod elections;
mod health;
mod history;
mod net;
mod restarts;
mod runs;
mod world;

pub use world::eager;
