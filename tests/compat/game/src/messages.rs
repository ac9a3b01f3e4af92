//! The game's messages and records.

use linkstead::{Record, Shape};

#[derive(Clone, PartialEq, prost::Message)]
pub struct Transfer {
    #[prost(uint64, tag = "1")]
    pub request: u64,
    #[prost(string, tag = "2")]
    pub to: String,
    #[prost(uint64, tag = "3")]
    pub coins: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Number {
    #[prost(uint64, tag = "1")]
    pub value: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Chat {
    #[prost(string, tag = "1")]
    pub text: String,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "wallet", id = 1, key = String, durability = "sync", was = "purse")]
pub struct Wallet {
    #[prost(uint64, tag = "1")]
    #[record(was = "gold")]
    pub coins: u64,
    #[prost(message, repeated, tag = "2")]
    pub receipts: Vec<Receipt>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub struct Receipt {
    #[prost(uint64, tag = "1")]
    pub id: u64,
}

#[derive(Clone, PartialEq, prost::Message, redirect_macros::Record)]
#[record(crate = "tables", table = "stock", id = 2, key = (u32, u8))]
pub struct Stock {
    #[prost(uint64, tag = "1")]
    pub wood: u64,
}
