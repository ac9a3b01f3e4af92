//! The conformance suite of the client SDKs. docs/design/conformance.md describes it and its driver protocol.
//!
//! A scenario sends commands to an SDK's driver program and checks the events that it prints. The SDK reaches a real
//! cluster through a proxy, which records frames and injects faults.

mod accounts;
mod driver;
pub mod features;
pub mod game;
pub mod hex;
pub mod items;
pub mod messages;
mod proxy;
mod random;
pub mod room;
pub mod scenarios;
mod setup;
pub mod tally;
mod transport;
mod voice_match;

pub use setup::Sdk;
pub use transport::Transport;
pub use voice_match::packet_line;

/// The limit of every wait. It is longer than any step takes on a busy machine.
const PATIENCE: std::time::Duration = std::time::Duration::from_secs(30);
