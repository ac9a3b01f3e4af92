//! The records of a player that every part reads.

use linkstead::prelude::*;
use linkstead::scheduling::TimerId;
use linkstead::transactions::Index;

use crate::common::names::Named;
use crate::common::text::fold;
use crate::messages::Profile;

/// Exists from an account's first login until the end of its erasure.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_profile", id = 0xF100_0000, key = Account, durability = "sync")]
#[record(unique(by_name: fold(name) where is_active))]
pub(crate) struct ProfileRecord {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub data: String,
    #[prost(uint64, tag = "3")]
    pub created_ms: u64,
    /// A copy of the sessions' state, so that a friends list reads one record per friend.
    #[prost(bool, tag = "4")]
    pub is_online: bool,
    /// The last time at which a session connected or disconnected.
    #[prost(uint64, tag = "5")]
    pub seen_ms: u64,
    /// The timer of a pending erasure.
    #[prost(message, optional, tag = "6")]
    pub erasure: Option<TimerId>,
    /// While this is set, all other fields are empty, and no part accepts new data of the account.
    #[prost(bool, tag = "7")]
    pub is_being_erased: bool,
    /// Only support staff can change the name.
    #[prost(bool, tag = "8")]
    pub is_name_locked: bool,
    /// The number of renames so far, which selects the slot of the next former name.
    #[prost(uint32, tag = "9")]
    pub renames: u32,
}

/// Marks that the first account of the key has blocked the second. Only the part `friends` writes it.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_block", id = 0xF100_0001, key = (Account, Account), durability = "sync")]
pub(crate) struct Block {}

pub(crate) fn is_active(profile: &ProfileRecord) -> bool {
    !profile.is_being_erased
}

impl ProfileRecord {
    pub fn public(&self, account: &Account) -> Profile {
        Profile { account: account.to_string(), name: self.name.clone(), data: self.data.clone() }
    }
}

impl Named for ProfileRecord {
    const KIND: u8 = 0;
    const INDEX: Index<Self, String, true> = Self::BY_NAME;

    fn name(&self) -> &str {
        &self.name
    }

    fn parse_key(text: &str) -> Option<Account> {
        Account::new(text).ok()
    }
}
