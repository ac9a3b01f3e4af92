//! The client side of authoritative matches. [`MatchClient`] plays or watches one, and [`ZoneClient`]
//! follows a player through zones.

mod error;
mod handle;
mod inbox;
mod inputs;
mod packets;
mod position;
pub mod prediction;
mod routes;
mod session;
mod states;
mod zone;

pub use error::MatchError;
pub use handle::{MatchClient, MatchOptions, MatchStats, PendingInput};
pub use inputs::InputReply;
pub use packets::{Packet, PacketEvent, ReceivedPacket};
pub(crate) use routes::Routes;
pub use states::MatchState;
#[doc(inline)]
pub use wire::arena::{Refusal, delta, message, timed};
pub use zone::{Visit, ZoneClient};
