//! The control plane: game-master functions, tasks, audit and a console.

pub mod cluster;
pub mod config;

pub use cluster::StartError;
pub use config::Config;
