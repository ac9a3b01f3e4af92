//! Every Linkstead message and its encoding. Decoders take a buffer and return `Incomplete` as a value. They
//! never panic, and never allocate for a size that was only announced.
//!
//! | sender | receiver | messages | module |
//! |---|---|---|---|
//! | client | linkd | frames of 12-byte header and payload, handshake, Auth | [`frame`], [`payload`], [`handshake`], [`auth`] |
//! | login service | linkd, through the client | tickets | [`ticket`] |
//! | client, authenticator | each other | credentials, issued secrets, the game's refusals | [`login`] |
//! | linkd | client | the same frames, ReportError, retry times | [`frame`], [`report`], [`busy`] |
//! | client, linkd | each other | datagrams over QUIC | [`datagram`] |
//! | node | node | hello, calls, replies, cancels, pings | [`node`], [`hello`] |
//! | provider | linkd | Announce, Bind, Subscribe, UnBind, Load, Disable, Send, Broadcast, Kick, UserState | [`link`] |
//! | linkd | provider | Opened, Dispatch, UserState, LinkBroken | [`link`] |
//! | client, linkd, provider | each other | resume, reliable pushes, channels, the login queue | [`session`] |
//! | client, match | each other | tickets, joins, inputs, state deltas, results, refusals | [`arena`], [`game_code`] |
//! | client, provider | each other | subscriptions to views, and their deltas | [`view`] |
//! | provider | provider | calls of a module's methods | [`redirect`] |
//! | provider | global cache | Login, Renew, Acquire, Reduced, Refused, Reassert, Bye | [`cache`] |
//! | global cache | provider | Grant, Deny, Reduce, Reasserted | [`cache`] |
//! | node | node | heartbeats, service tables, calls of named services | [`mesh`] |
//! | Raft member | Raft member | votes, appends and snapshots | [`raft`] |
//! | node | service manager | register, lease, watch | [`directory`] |
//! | operator | node | status, kick, stop | [`admin`] |

pub mod arena;
pub mod auth;
pub mod busy;
pub mod cache;
pub mod call;
pub mod code;
pub mod datagram;
pub mod frame;
pub mod game_code;
pub mod handshake;
pub mod level;
pub mod link;
pub mod login;
pub mod mesh;
pub mod node;
pub mod payload;
pub mod raft;
pub mod redirect;
pub mod report;
pub mod session;
pub mod skim;
pub mod tagged;
pub mod ticket;
pub mod timestamp;
pub mod varint;
#[cfg(test)]
mod vectors;
pub mod view;

/// Messages of `proto/hello.proto`.
pub mod hello {
    #![allow(clippy::pedantic, missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/linkstead.hello.rs"));
}

/// Messages of `proto/directory.proto`.
pub mod directory {
    #![allow(clippy::pedantic, missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/linkstead.directory.rs"));
}

/// Messages of `proto/admin.proto`.
pub mod admin {
    #![allow(clippy::pedantic, missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/linkstead.admin.rs"));
}

pub use call::{Notify, Push, Rpc};
pub use code::Code;
pub use frame::{Decoded, Frame};
pub use level::Level;
pub use ticket::Ticket;
