//! The service manager (Zeze's ServiceManager): service discovery, node leases and epochs.
//!
//! [`Directory`] is the sans-I/O core, and [`server`] serves it over tonic. Its state is held in memory, on
//! disk or in a Raft group.

pub mod config;
pub mod registry;
mod section;
pub mod server;

pub use config::{PRESETS, ServiceManagerConfig};
pub use registry::Directory;
pub use server::{ServeError, launch, restore, run};
