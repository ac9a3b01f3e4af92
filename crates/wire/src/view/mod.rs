//! The messages of subscriptions to live views. They use reserved protocol ids of the view's module. Later releases
//! may add fields, so build a message with `..Default::default()`.

pub mod delta;

use bytes::Bytes;

/// The protocol id of the request [`Subscribe`].
pub const SUBSCRIBE: i32 = i32::MIN + 2;
/// The protocol id of the request [`Acknowledge`].
pub const ACKNOWLEDGE: i32 = i32::MIN + 3;
/// The protocol id of the request [`Unsubscribe`].
pub const UNSUBSCRIBE: i32 = i32::MIN + 4;
/// The protocol id of the push [`Update`].
pub const UPDATE: i32 = i32::MIN + 5;
/// The protocol id of the push [`Ended`].
pub const ENDED: i32 = i32::MIN + 6;

/// The largest encoded value of a view.
pub const VALUE_BYTES_MAX: usize = 256 * 1024;
/// The largest encoded arguments of a view.
pub const ARGUMENTS_BYTES_MAX: usize = 1_024;

/// Starts a subscription.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Subscribe {
    /// A number that the client has not used before.
    #[prost(uint64, tag = "1")]
    pub subscription: u64,
    /// The view's protocol id.
    #[prost(sint32, tag = "2")]
    pub view: i32,
    /// The view's encoded arguments.
    #[prost(bytes = "bytes", tag = "3")]
    pub arguments: Bytes,
}

/// Confirms the updates up to one that requested it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Acknowledge {
    #[prost(uint64, tag = "1")]
    pub subscription: u64,
    #[prost(uint64, tag = "2")]
    pub sequence: u64,
}

/// Stops a subscription.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Unsubscribe {
    #[prost(uint64, tag = "1")]
    pub subscription: u64,
}

/// A new value.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Update {
    #[prost(uint64, tag = "1")]
    pub subscription: u64,
    /// Counts the subscription's updates from 1.
    #[prost(uint64, tag = "2")]
    pub sequence: u64,
    /// The value, as a [`delta`] from that of the previous update.
    #[prost(message, repeated, tag = "3")]
    pub pieces: Vec<Piece>,
    /// The client must send an [`Acknowledge`].
    #[prost(bool, tag = "4")]
    pub acknowledge: bool,
}

/// A part of a new value: `length` bytes of the previous value at `offset`, followed by `data`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Piece {
    #[prost(uint32, tag = "1")]
    pub offset: u32,
    #[prost(uint32, tag = "2")]
    pub length: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub data: Bytes,
}

/// The provider has ended a subscription. The code determines whether the client restarts it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Ended {
    #[prost(uint64, tag = "1")]
    pub subscription: u64,
    /// A result code, as in a response.
    #[prost(sint64, tag = "2")]
    pub code: i64,
    /// The name of a game's code, or empty.
    #[prost(string, tag = "3")]
    pub name: String,
}
