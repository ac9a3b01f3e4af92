//! The records of the ledger. A *book* is the sequence of one holder's postings. A source or sink has one book per
//! provider, so that providers do not contend for it.

use linkstead::prelude::*;

use crate::messages::Change;

/// The holder, and the provider's server id or 0.
pub(super) type BookKey = (String, u32);

/// A new row costs more than a longer one, so one is created only for this many postings.
pub(super) const SEGMENT_POSTINGS: u64 = 16;

/// The key of the tables that have one record.
pub(super) const ONLY: u8 = 0;

/// The position of one side of a move.
#[derive(
    Clone, PartialEq, prost::Message, Shape, serde::Serialize, serde::Deserialize, schemars::JsonSchema,
)]
#[non_exhaustive]
pub struct PostingId {
    /// The holder's text form, such as "player:" and an account ID.
    #[prost(string, tag = "1")]
    pub holder: String,
    /// For a source or sink, the server id of the provider that has posted it; otherwise 0.
    #[prost(uint32, tag = "2")]
    #[serde(default)]
    pub server: u32,
    /// The number in the holder's history.
    #[prost(uint64, tag = "3")]
    pub number: u64,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(super) struct Posting {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(uint64, tag = "2")]
    pub entry: u64,
    #[prost(uint64, tag = "3")]
    pub period: u64,
    #[prost(string, tag = "4")]
    pub asset: String,
    #[prost(uint64, tag = "5")]
    pub item: u64,
    #[prost(sint64, tag = "6")]
    pub amount: i64,
    #[prost(sint64, tag = "7")]
    pub balance: i64,
    #[prost(message, required, tag = "8")]
    pub counterpart: PostingId,
    #[prost(string, tag = "9")]
    pub reason: String,
    #[prost(string, tag = "10")]
    pub reference: String,
    #[prost(uint64, tag = "11")]
    pub at_ms: u64,
    /// The position of its move in the entry.
    #[prost(uint32, tag = "12")]
    pub position: u32,
    /// In an entry with several moves, the payers' postings form a ring.
    #[prost(message, optional, tag = "13")]
    pub next_move: Option<PostingId>,
    /// In a recipient's posting of a unique item: the posting of the recipient before.
    #[prost(message, optional, tag = "14")]
    pub previous: Option<PostingId>,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_book", id = 0xF100_0070, key = BookKey, durability = "sync")]
pub(super) struct Book {
    #[prost(uint64, tag = "1")]
    pub last_number: u64,
    /// The encoded postings after the last full segment. Each commit copies them, which is cheapest as bytes.
    #[prost(bytes = "vec", tag = "2")]
    pub tail: Vec<u8>,
    /// The segments before this one are removed, and summed up in the [`Checkpoint`]s.
    #[prost(uint64, tag = "3")]
    pub first_segment: u64,
    /// The period of the last removed posting.
    #[prost(uint64, tag = "4")]
    pub checkpoint_period: u64,
    /// The number and the period of a posting. It is the last one, unless release 0.1.2 has added others.
    #[prost(uint64, tag = "5")]
    pub dated_number: u64,
    #[prost(uint64, tag = "6")]
    pub dated_period: u64,
    /// The encoded postings after the tail, newest first. It is used only with dependent records, since release 0.1.2
    /// does not read it. PostgreSQL logs an update without the unchanged end of its row, which is here the older postings.
    #[prost(bytes = "vec", tag = "7")]
    pub recent: Vec<u8>,
}

/// Never changes. The last part of the key counts from 0.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_book_segment", id = 0xF100_0071, key = (BookKey, u64), durability = "sync")]
pub(super) struct Segment {
    #[prost(message, repeated, tag = "1")]
    pub postings: Vec<Posting>,
}

/// A book's balance of an asset, unless it is 0. That of a source or sink wraps around.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_balance", id = 0xF100_0072, key = (BookKey, String), durability = "sync")]
pub(super) struct Balance {
    #[prost(sint64, tag = "1")]
    pub amount: i64,
}

/// The balance before a book's first stored posting, unless it is 0.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_checkpoint", id = 0xF100_0073, key = (BookKey, String), durability = "sync")]
pub(super) struct Checkpoint {
    #[prost(sint64, tag = "1")]
    pub amount: i64,
}

/// A unique item. One in a sink is kept as long as its last posting.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_item", id = 0xF100_0074, key = u64, durability = "sync")]
pub(super) struct Item {
    #[prost(string, tag = "1")]
    pub asset: String,
    #[prost(string, tag = "2")]
    pub data: String,
    /// The posting by which its owner has received it.
    #[prost(message, required, tag = "3")]
    pub owner: PostingId,
}

/// Lists a unique item under its holder, unless that is a source or sink.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_inventory", id = 0xF100_0075, key = (String, u64), durability = "sync")]
pub(super) struct Owned {}

/// Every entry reads it, and an audit increments it. The entries up to a period thus form a consistent cut.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_ledger_period", id = 0xF100_0076, key = u8, durability = "sync")]
pub(super) struct Period {
    #[prost(uint64, tag = "1")]
    pub number: u64,
}

/// The day since 1970 in UTC, the source or sink, the asset, and the provider.
pub(super) type FlowKey = (u32, String, String, u32);

/// The sum of a day's postings.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_flow", id = 0xF100_0077, key = FlowKey, durability = "sync")]
pub(super) struct Flow {
    #[prost(sint64, tag = "1")]
    pub amount: i64,
}

/// Marks an entry as reversed.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_reversal", id = 0xF100_0078, key = u64, durability = "sync")]
pub(super) struct Reversal {
    #[prost(uint64, tag = "1")]
    pub by_entry: u64,
}

/// The kind that an asset had in its first entry. Its balances and items agree only under that kind.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_asset", id = 0xF100_007A, key = String, durability = "sync")]
pub(super) struct Asset {
    #[prost(bool, tag = "1")]
    pub is_unique: bool,
}

impl PostingId {
    /// Selects a change in the history of a player, guild or escrow.
    pub fn new(holder: &super::Holder, number: u64) -> Self {
        Self { holder: holder.to_string(), server: 0, number }
    }

    pub(super) fn book(&self) -> BookKey {
        (self.holder.clone(), self.server)
    }
}

impl Book {
    /// Returns the period of the last posting, if it is known without reading that.
    pub fn last_period(&self) -> Option<u64> {
        (self.dated_number == self.last_number).then_some(self.dated_period)
    }

    pub fn decode_tail(&self) -> Result<Segment> {
        let damaged =
            |error| format!("failed to decode a record of kit_book: {error}; restore it from a backup");
        let decode = |bytes: &[u8]| {
            <Segment as prost::Message>::decode(bytes)
                .map_err(|error| Error::framework(&linkstead::code::EXCEPTION, damaged(error)))
        };

        let mut segment = decode(&self.tail)?;
        segment.postings.extend(decode(&self.recent)?.postings.into_iter().rev());
        Ok(segment)
    }
}

impl From<Posting> for Change {
    fn from(posting: Posting) -> Self {
        let Posting { number, entry, asset, item, amount, balance, reason, reference, at_ms, .. } = posting;
        let counterpart = posting.counterpart.holder;
        Self { number, entry, asset, item, amount, balance, counterpart, reason, reference, at_ms }
    }
}
