//! Benchmarks of cluster-wide sessions, on real processes and PostgreSQL.

mod cluster;
pub mod colyseus;
pub mod fanout;
pub mod game;
pub mod presence;
mod room;
pub mod storm;
