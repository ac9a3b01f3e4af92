//! The record that stores the result of a deduplicated request.

use tables::Record;

/// The last result in one place of an account.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_once", id = 0xF000_0002, key = (String, u64), durability = "sync")]
pub(crate) struct Done {
    /// Which request.
    #[prost(fixed64, tag = "1")]
    pub request: u64,
    /// What it said.
    #[prost(fixed64, tag = "2")]
    pub digest: u64,
    /// What it was answered.
    #[prost(bytes = "vec", tag = "3")]
    pub reply: Vec<u8>,
    /// Which start of the node it is a request of; 0: a client's.
    #[prost(fixed64, tag = "4")]
    pub epoch: u64,
}
