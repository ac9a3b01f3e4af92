//! The Raft transport: an authenticated connection to each other member carries votes, entries and snapshot
//! chunks. Messages are validated before openraft sees them.

mod admit;
mod client;
mod connection;
mod handlers;
mod receive;
mod serve;
mod view;

pub(crate) use client::Clients;
pub(crate) use connection::{PeerConnection, PeerConnections};
pub(crate) use receive::Receiver;
pub(crate) use serve::{Server, bind};
pub(crate) use view::{View, since_quorum_ack};
