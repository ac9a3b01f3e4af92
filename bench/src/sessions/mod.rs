//! Benchmarks of cluster-wide sessions, on real processes and PostgreSQL.

mod cluster;
pub mod fanout;
pub mod game;
pub mod presence;
pub mod storm;
