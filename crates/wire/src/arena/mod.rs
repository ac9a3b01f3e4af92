//! The protocol between a client and a match. The stored forms of a match are in the crate `arena`.

pub mod delta;
pub mod message;
pub mod packets;
mod refusal;
pub mod timed;
pub mod zone;

pub use refusal::Refusal;
