//! The client side of authoritative matches.

pub mod delta;
pub mod message;
mod refusal;

pub use refusal::Refusal;
