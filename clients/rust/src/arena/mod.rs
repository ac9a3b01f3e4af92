//! The client side of authoritative matches. [`MatchClient`] plays or watches one.

pub mod delta;
mod error;
mod handle;
mod inputs;
pub mod message;
mod refusal;
mod routes;
mod session;
mod states;

pub use error::MatchError;
pub use handle::{MatchClient, MatchOptions, MatchStats, PendingInput};
pub use inputs::InputReply;
pub use refusal::Refusal;
pub(crate) use routes::Routes;
pub use states::MatchState;
