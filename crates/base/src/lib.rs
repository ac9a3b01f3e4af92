//! Basic types of Linkstead: identifiers, five coordination primitives, stable hashing, backoff, rates,
//! error classes, the decoding of text and the text form of durations.
//!
//! Nothing here does I/O, reads a clock or draws a random number; every other crate may use it.
//!
//! | primitive | module | fault it prevents |
//! |---|---|---|
//! | request id and dedup window | [`request`] | a lost reply causes duplicate execution |
//! | generation | [`generation`] | a late close removes the new connection's state |
//! | epoch | [`epoch`] | a restarted node is mistaken for its predecessor |
//! | lease | [`lease`] | clock skew yields two owners |
//! | fencing token | [`fence`] | a paused owner writes late |

pub mod backoff;
pub mod duration;
pub mod epoch;
#[doc(hidden)]
pub mod error;
pub mod fault;
pub mod fence;
pub mod generation;
pub mod hash;
pub mod id;
pub mod lease;
mod mono;
pub mod rate;
pub mod request;
pub mod ring;
pub mod secret;
pub mod text;
pub mod version;

pub use epoch::Epoch;
pub use fault::{Blame, Retry};
pub use fence::Fence;
pub use generation::{Generation, Generations};
pub use id::{Account, LinkSid, ModuleId, NodeId, ProtocolId, Role, ServerId, TypeId, is_unclean};
pub use lease::Lease;
pub use mono::{Mono, Span};
pub use request::RequestId;
pub use ring::Ring;
pub use secret::Secret;
pub use version::AppVersion;
