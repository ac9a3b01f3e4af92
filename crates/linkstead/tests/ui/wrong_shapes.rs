//! Nested messages without a shape, and invalid former names.
use linkstead::transactions::{Record, Shape};

#[derive(Clone, PartialEq, prost::Message)]
pub struct Offer {
    #[prost(string, tag = "1")]
    pub seller: String,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "shelf", id = 1, key = u64)]
pub struct Shelf {
    #[prost(message, repeated, tag = "1")]
    pub offers: Vec<Offer>,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "bag", id = 2, key = u64, was = "bag")]
pub struct Bag {
    #[prost(uint64, tag = "1")]
    #[record(is = "gold")]
    pub coins: u64,
}

#[derive(Shape)]
pub struct Plain {
    pub coins: u64,
}

fn main() {}
