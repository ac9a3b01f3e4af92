//! The records of purchases. A store's transaction is never removed, because its receipt stays valid.

use linkstead::prelude::*;

use crate::messages::{Goods, Purchase, Receipt};

/// A complete refund, in billionths.
pub(super) const WHOLE: u64 = 1_000_000_000;

/// The store's name and its transaction ID.
pub(super) type SaleKey = (String, String);

/// A sale keeps the greatest state, so neither the order nor the number of notifications matters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, prost::Message, Shape)]
pub(super) struct RefundState {
    #[prost(uint64, tag = "1")]
    pub as_of_ms: u64,
    #[prost(uint64, tag = "2")]
    pub billionths: u64,
}

/// A store's transaction.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_sale", id = 0xF100_0090, key = SaleKey, durability = "sync")]
pub(super) struct Sale {
    /// `None` while only a notification has arrived.
    #[prost(message, optional, tag = "1")]
    pub purchase: Option<Purchase>,
    #[prost(message, required, tag = "2")]
    pub refund: RefundState,
    /// After a restore, the position of the only [`Listed`] that counts.
    #[prost(uint64, optional, tag = "3")]
    pub position: Option<u64>,
    /// The times of the players' latest restores.
    #[prost(uint64, repeated, tag = "4")]
    pub restored_ms: Vec<u64>,
    /// The part of a non-consumable that its erased account no longer had.
    #[prost(message, repeated, tag = "5")]
    pub missing: Vec<Goods>,
    /// Its erased account, if that was banned at its erasure.
    #[prost(string, optional, tag = "6")]
    pub banned_account: Option<String>,
    /// A notification has granted the goods, and no client has sent the receipt yet.
    #[prost(bool, tag = "7")]
    pub is_unreported: bool,
    #[prost(message, optional, tag = "8")]
    pub charge: Option<Charge>,
}

/// The revenue that the part `analytics` has counted for a sale, and that a refund subtracts.
#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(super) struct Charge {
    /// Empty if the price is unknown.
    #[prost(string, tag = "1")]
    pub currency: String,
    #[prost(uint64, tag = "2")]
    pub micros: u64,
    #[prost(bool, tag = "3")]
    pub is_sandbox: bool,
    /// It counts for the variants that the buyer had at this time.
    #[prost(uint64, tag = "4")]
    pub at_ms: u64,
}

/// The account of an [`account_token`](super::account_token), until an erasure. A notification names only the token.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_buyer", id = 0xF100_0092, key = String, durability = "sync")]
pub(super) struct Buyer {
    #[prost(string, tag = "1")]
    pub account: String,
}

/// Lists a sale under its player, until an erasure. The second part of the key counts from 0 without gaps, so a restore
/// leaves the former player's record in place.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_sale_player", id = 0xF100_0091, key = (Account, u64), durability = "sync")]
pub(crate) struct Listed {
    #[prost(string, tag = "1")]
    pub store: String,
    #[prost(string, tag = "2")]
    pub transaction: String,
}

/// An entry of the outbox `kit_acknowledgement`.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Acknowledgement {
    #[prost(message, required, tag = "1")]
    pub receipt: Receipt,
    #[prost(bool, tag = "2")]
    pub is_consumable: bool,
}

impl Sale {
    /// Returns the purchase, unless a restore has moved it from this position of the player's list.
    pub fn listed_at(&self, player: &Account, position: u64) -> Option<&Purchase> {
        let is_current = self.position.is_none_or(|current| current == position);
        self.purchase.as_ref().filter(|purchase| is_current && purchase.account == player.as_str())
    }
}

impl Charge {
    /// Keeps a refund from counting for the variants of a later holder.
    pub fn without_buyer(self) -> Self {
        Self { at_ms: 0, ..self }
    }
}

impl Listed {
    pub fn key(&self) -> SaleKey {
        (self.store.clone(), self.transaction.clone())
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    /// Never change these bytes.
    #[test]
    fn records_of_format_1_decode() {
        let sale = b"\x0a\x25\x08\x01\x12\x01a\x1a\x01s\x22\x01t\x2a\x01p\x30\x02\
            \x3a\x0b\x0a\x01g\x10\x09\x18\x08\x20\x07\x28\x06\x40\x01\x48\x01\x50\x03\x58\x04\x12\x04\x08\x05\x10\x06";
        let sale = Sale::decode(&sale[..]).unwrap();
        let expected = serde_json::json!({
            "id": 1, "account": "a", "store": "s", "transaction": "t", "product": "p", "quantity": 2,
            "goods": [{ "asset": "g", "amount": 9, "item": 8, "refunded": 7, "taken_back": 6, "left_behind": 0 }],
            "is_sandbox": true, "is_refunded": true, "paid_ms": 3, "granted_ms": 4,
        });
        assert_eq!(serde_json::json!(sale.purchase), expected);
        assert_eq!(sale.refund, RefundState { as_of_ms: 5, billionths: 6 });
        let listed = Listed { store: "s".into(), transaction: "t".into() };
        assert_eq!(listed.encode_to_vec(), b"\x0a\x01s\x12\x01t");
        let receipt = Receipt::default().with_store("s").with_product("p").with_proof("r");
        let entry = Acknowledgement { receipt, is_consumable: true };
        assert_eq!(entry.encode_to_vec(), b"\x0a\x09\x0a\x01s\x12\x01p\x1a\x01r\x10\x01");
    }
}
