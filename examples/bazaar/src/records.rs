//! The bazaar's records. Never change field numbers, table IDs or keys: they define the stored format.

use std::collections::BTreeMap;

use linkstead::prelude::*;

/// An account's coins, keyed by account name.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "account", id = 201, key = String, durability = "sync")]
pub struct Account {
    #[prost(uint64, tag = "1")]
    pub coins: u64,
    /// How many times the account was opened. Gives each session its own range of request numbers.
    #[prost(uint64, tag = "2")]
    pub sessions: u64,
    /// The numbers of its open offers, at most [`OFFERS_MAX`](crate::rules::OFFERS_MAX).
    #[prost(uint64, repeated, tag = "3")]
    pub offers: Vec<u64>,
}

/// An account's items, keyed by account name. Separate from the coins, so that a payment to the account does
/// not conflict with a change to its items.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "bag", id = 202, key = String, durability = "sync")]
pub struct Bag {
    /// Kinds with a count of zero have no entry.
    #[prost(btree_map = "string, uint64", tag = "1")]
    pub items: BTreeMap<String, u64>,
}

/// An open offer, keyed by seller and number. The offered items are stored here, not in a bag.
///
/// The number is that of the request that created the offer, so the key is known before any read. A shared
/// counter would be contended: its value is only valid while it is cached, and it would have changed by the
/// time the offer's record was fetched.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "offer", id = 203, key = (String, u64), durability = "sync")]
#[record(index(by_price: kind, price))]
pub struct Offer {
    #[prost(string, tag = "1")]
    pub kind: String,
    #[prost(uint64, tag = "2")]
    pub count: u64,
    /// Total price.
    #[prost(uint64, tag = "3")]
    pub price: u64,
}

/// The open offers of one kind, keyed by kind. Every trade in the kind writes this record, so it is small and
/// bounded.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "shelf", id = 204, key = String, durability = "sync")]
pub struct Shelf {
    /// At most [`SHELF_MAX`](crate::rules::SHELF_MAX), oldest first.
    #[prost(message, repeated, tag = "1")]
    pub places: Vec<Place>,
}

/// A shelf's entry for one offer.
#[derive(Clone, PartialEq, prost::Message, Shape)]
pub struct Place {
    #[prost(string, tag = "1")]
    pub seller: String,
    #[prost(uint64, tag = "2")]
    pub number: u64,
    #[prost(uint64, tag = "3")]
    pub count: u64,
    #[prost(uint64, tag = "4")]
    pub price: u64,
}

/// An account's login count, keyed by account name. Logins do not wait for the disk, so a crash may lose the
/// latest increments.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "visits", id = 205, key = String, durability = "grouped")]
pub struct Visits {
    #[prost(uint64, tag = "1")]
    pub count: u64,
}

/// A parcel, keyed by its sender and the number of the request that sent it. Goods in transit are stored only
/// here: the items until the parcel finishes, and the price from payment until then. A finished parcel is
/// removed after a delay.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "parcel", id = 206, key = (String, u64), durability = "sync")]
pub struct Parcel {
    #[prost(string, tag = "1")]
    pub to: String,
    #[prost(string, tag = "2")]
    pub kind: String,
    #[prost(uint64, tag = "3")]
    pub count: u64,
    /// Total price, which the receiver pays on delivery.
    #[prost(uint64, tag = "4")]
    pub price: u64,
    #[prost(enumeration = "crate::messages::Course", tag = "5")]
    pub course: i32,
}

/// The coins that operators have given to an account and taken from it, keyed by account name.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "grants", id = 207, key = String, durability = "sync")]
pub struct Grants {
    #[prost(uint64, tag = "1")]
    pub granted: u64,
    #[prost(uint64, tag = "2")]
    pub confiscated: u64,
    /// The keys of its last payouts, newest first.
    #[prost(string, repeated, tag = "3")]
    pub payouts: Vec<String>,
    /// The note of the last `coins.grant`.
    #[prost(string, tag = "4")]
    pub note: String,
}

/// The next step for a parcel. As an outbox entry, it is stored until it has been processed.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Step {
    #[prost(string, tag = "1")]
    pub sender: String,
    #[prost(uint64, tag = "2")]
    pub number: u64,
    /// Compensation: return the items to the sender.
    #[prost(bool, tag = "3")]
    pub back: bool,
    /// The receiver, so that the step can prefetch all its records in one batch.
    #[prost(string, tag = "4")]
    pub to: String,
}

/// An outbox entry that notifies the sender of a finished parcel. Each kind of push has its own field.
#[derive(Clone, PartialEq, prost::Message)]
pub struct News {
    #[prost(string, tag = "1")]
    pub sender: String,
    #[prost(message, optional, tag = "2")]
    pub arrived: Option<crate::messages::Arrived>,
    #[prost(message, optional, tag = "3")]
    pub returned: Option<crate::messages::Returned>,
}
