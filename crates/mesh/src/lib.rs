//! Links between nodes: who is there, which services they offer, and calls of those by name.
//!
//! | module | is |
//! |---|---|
//! | [`peers`] | core: which nodes are known, how they are, and what they offer |
//! | [`services`] | what this node offers |
//! | [`Mesh`] | the handle: calls, who offers what, who is there |
//! | [`Interconnect`] | what who hands on calls of operators needs of it |
//! | [`Inbound`] | where frames of other conversations go that come over the same connections |
//!
//! Each node dials every other one and calls only on connections that it dialled; answers return where the call came. So
//! between two nodes stand two connections, one for the calls of each, and each node judges the other by its own.

mod board;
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

pub use config::{Config, Dial, Env};
pub use error::{Error, Failure, StartError, Unreachable};
pub use handle::{Mesh, Node};
pub use interconnect::Interconnect;
pub use peers::State;
pub use services::{Registration, Service, Services};
pub use shell::Inbound;
