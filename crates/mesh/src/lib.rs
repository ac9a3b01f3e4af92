//! The node mesh (Zeze's ProviderDirect): failure detection by heartbeats, service tables, and calls by name.
//!
//! | module | purpose |
//! |---|---|
//! | [`peers`] | the core: known nodes, their state and their services |
//! | [`services`] | this node's services |
//! | [`Mesh`] | the handle: calls, service lookup, peer list |
//! | [`Interconnect`] | the subset for forwarding operators' calls |
//! | [`Inbound`] | the receiver of other protocols' frames on the same connections |
//!
//! Each node dials every other one and calls only on its outbound connections; replies return on the same
//! connection. Two nodes therefore have two connections, and each monitors the other on its own.

mod call;
mod callee;
mod config;
mod error;
mod handle;
mod interconnect;
mod meters;
pub mod peers;
pub mod services;
mod shell;
mod show;
mod snapshot;

pub use config::{Config, Dial, Env};
pub use error::{Error, Failure, StartError, Unreachable};
pub use handle::{Mesh, Node};
pub use interconnect::Interconnect;
pub use peers::State;
pub use services::{BadService, Registration, Service, Services};
pub use shell::Inbound;
