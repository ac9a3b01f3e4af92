//! The record that stores the result of a deduplicated request.

use tables::Record;

/// The last result in one deduplication slot.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_once", id = 0xF000_0002, key = (String, u64), durability = "sync")]
pub(crate) struct Done {
    /// The request id.
    #[prost(fixed64, tag = "1")]
    pub request: u64,
    /// Digest of the request.
    #[prost(fixed64, tag = "2")]
    pub digest: u64,
    /// The encoded reply.
    #[prost(bytes = "vec", tag = "3")]
    pub reply: Vec<u8>,
    /// The calling node's epoch; 0 for a client.
    #[prost(fixed64, tag = "4")]
    pub epoch: u64,
}
