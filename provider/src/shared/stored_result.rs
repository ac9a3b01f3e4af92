//! The records that store the results of deduplicated requests.

use bytes::{Buf, BufMut};
use prost::DecodeError;
use prost::encoding::{DecodeContext, WireType, skip_field};
use tables::private::Fields;
use tables::{Dependents, Record, Shape, Table};

/// The name of a sequence of requests, and a slot.
pub(crate) type SlotKey = (String, u64);

/// The tables of stored results.
#[derive(Clone)]
pub(crate) struct Results {
    pub slots: Dependents<SlotKey, Done>,
    /// The parents of the clients' slots. `None` unless the game has dependent records.
    pub used: Option<Table<String, UsedIds>>,
}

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
    /// The game time of the request in Unix milliseconds; 0 if the game had no age limit.
    #[prost(uint64, tag = "5")]
    pub stored_ms: u64,
}

/// The ids that an account has used for a handler, or for a module if they are from issued ranges.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_once_ids", id = 0xF000_0009, key = String, durability = "sync")]
pub(crate) struct UsedIds {
    /// By the block of their slots.
    #[prost(message, repeated, tag = "1")]
    pub blocks: Vec<Block>,
}

#[derive(Clone, Copy, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
pub(crate) struct Block {
    /// No higher id has been used. It leaves room for some more, so that most requests do not change the row.
    #[prost(uint64, tag = "1")]
    pub bound: u64,
    /// The highest id whose result was removed for its age.
    #[prost(uint64, tag = "2")]
    pub expired: u64,
    /// The highest used id, if this provider has had the record since it was used.
    #[prost(message, required, tag = "3")]
    pub highest: Unstored,
}

/// A number that is lost when its record leaves the cache. It encodes as an empty message.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(crate) struct Unstored(pub Option<u64>);

impl prost::Message for Unstored {
    fn encode_raw(&self, _: &mut impl BufMut) {}

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        bytes: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        skip_field(wire_type, tag, bytes, context)
    }

    fn encoded_len(&self) -> usize {
        0
    }

    fn clear(&mut self) {
        self.0 = None;
    }
}

impl Shape for Unstored {
    fn fields(_: &mut Fields) {}
}
