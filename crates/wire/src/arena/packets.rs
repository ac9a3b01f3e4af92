//! The packets that players send each other through a match's host, which neither logs nor commits them.

use bytes::Bytes;

use crate::Notify;

/// The largest `data` of a packet.
pub const PACKET_BYTES_MAX: usize = 16 * 1024;
/// The most packets of a [`Batch`].
pub const BATCH_PACKETS_MAX: usize = 256;
/// A client begins another [`Batch`] before the `data` of one would exceed this.
pub const BATCH_BYTES_MAX: usize = 32 * 1024;

/// The protocol id of the one-way request [`Batch`].
pub const BATCH: i32 = 9;
/// The protocol id of a [`Delivery`] with reliable packets, and of a status.
pub const RELIABLE: i32 = 104;
/// The protocol id of a [`Delivery`] with unreliable packets.
pub const UNRELIABLE: i32 = 105;

/// Returns the request that sends packets in the match type with this module id.
pub const fn batch(module: i32) -> Notify<Batch> {
    Notify::new(module, BATCH, "Match.packets")
}

/// The packets that a client sends at once. Without any, it only reports its `sequence` and its `echo`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Batch {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The input session.
    #[prost(uint64, tag = "2")]
    pub session: u64,
    /// The number of the session's reliable packets before this batch, including those that the client has dropped.
    #[prost(uint64, tag = "3")]
    pub sequence: u64,
    /// The `time` of a status that no batch has answered yet, or 0.
    #[prost(uint64, tag = "4")]
    pub echo: u64,
    /// The packets, in the order of sending.
    #[prost(message, repeated, tag = "5")]
    pub packets: Vec<Outgoing>,
}

/// A packet from a client. Without recipients, it goes to all other players and to the spectators.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Outgoing {
    /// The kind of the packet, which the game chooses.
    #[prost(uint32, tag = "1")]
    pub channel: u32,
    /// The game's bytes.
    #[prost(bytes = "bytes", tag = "2")]
    pub data: Bytes,
    /// The seats that receive it, which may include the sender's.
    #[prost(uint32, repeated, tag = "3")]
    pub to: Vec<u32>,
    /// The leader receives it, even if that is the sender.
    #[prost(bool, tag = "4")]
    pub to_leader: bool,
    /// It may be lost or overtaken.
    #[prost(bool, tag = "5")]
    pub is_unreliable: bool,
}

/// The packets of one sender for one client. With a `time`, it is a status, which the client answers at once.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Delivery {
    /// The match.
    #[prost(uint64, tag = "1")]
    pub match_id: u64,
    /// The number of its owner.
    #[prost(uint64, tag = "2")]
    pub epoch: u64,
    /// The game gets the packets only after a state of at least this tick, which names their sender.
    #[prost(uint64, tag = "3")]
    pub tick: u64,
    /// The sender's seat.
    #[prost(uint32, tag = "4")]
    pub seat: u32,
    /// The number of reliable packets for the receiver's seat before these, in this epoch.
    #[prost(uint64, tag = "5")]
    pub number: u64,
    /// The packets, in the order of sending.
    #[prost(message, repeated, tag = "6")]
    pub packets: Vec<Incoming>,
    /// The host's time in a status; otherwise 0.
    #[prost(uint64, tag = "7")]
    pub time: u64,
    /// In a status, the number of the client's own packets that exceeded a limit since the previous status.
    #[prost(uint64, tag = "8")]
    pub throttled: u64,
}

/// A packet for a client.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Incoming {
    /// The kind of the packet.
    #[prost(uint32, tag = "1")]
    pub channel: u32,
    /// The game's bytes.
    #[prost(bytes = "bytes", tag = "2")]
    pub data: Bytes,
    /// The sender has chosen its recipients.
    #[prost(bool, tag = "3")]
    pub is_private: bool,
    /// It stands for reliable packets of the sender that the host has not forwarded. It counts as one packet.
    #[prost(bool, tag = "4")]
    pub is_gap: bool,
}
