//! The records of mail. A letter is stored once, however many inboxes list it.

use linkstead::prelude::*;

use crate::messages::Attachment;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_letter", id = 0xF100_0060, key = u64, durability = "sync")]
pub(super) struct Content {
    #[prost(string, tag = "1")]
    pub sender: String,
    #[prost(string, tag = "2")]
    pub subject: String,
    #[prost(string, tag = "3")]
    pub body: String,
    #[prost(message, repeated, tag = "4")]
    pub attachments: Vec<Attachment>,
}

/// A letter in a list, with one player's state of it.
#[derive(Clone, Copy, PartialEq, prost::Message, Shape)]
pub(super) struct Entry {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(uint64, tag = "2")]
    pub sent_ms: u64,
    #[prost(uint64, tag = "3")]
    pub expires_ms: u64,
    #[prost(bool, tag = "4")]
    pub has_attachments: bool,
    /// The letter has one recipient, and is removed with this entry.
    #[prost(bool, tag = "5")]
    pub is_private: bool,
    /// A letter to everyone that accounts created after `sent_ms` do not get.
    #[prost(bool, tag = "6")]
    pub excludes_later: bool,
    #[prost(bool, tag = "7")]
    pub is_read: bool,
    #[prost(bool, tag = "8")]
    pub is_claimed: bool,
    #[prost(bool, tag = "9")]
    pub is_removed: bool,
    /// A bit for each attachment that a claim could not grant. `is_claimed` is set all the same, so that a provider of
    /// release 0.1.2 does not grant the others again.
    #[prost(uint32, tag = "10")]
    pub withheld: u32,
}

/// One record and no collection, so that a letter to a list fetches all inboxes in one batch.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_mailbox", id = 0xF100_0061, key = Account, durability = "sync")]
pub(super) struct Mailbox {
    /// Oldest first.
    #[prost(message, repeated, tag = "1")]
    pub letters: Vec<Entry>,
    /// The letters to everyone that the player has read, claimed or removed.
    #[prost(message, repeated, tag = "2")]
    pub broadcasts: Vec<Entry>,
}

/// The key of the only [`Broadcasts`].
pub(super) const EVERYONE: u8 = 0;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_broadcasts", id = 0xF100_0062, key = u8, durability = "sync")]
pub(super) struct Broadcasts {
    #[prost(message, repeated, tag = "1")]
    pub letters: Vec<Entry>,
}

impl Entry {
    pub fn is_claimable(&self) -> bool {
        self.has_attachments && !self.is_claimed
    }

    /// Returns a bit for each attachment that the player has not received.
    pub fn open(&self) -> u32 {
        if self.is_claimed { self.withheld } else { u32::MAX }
    }
}

/// Returns the attachments whose bits are set, each with its bit. A letter has at most 32.
pub(super) fn positions(attachments: &[Attachment], bits: u32) -> impl Iterator<Item = (u32, &Attachment)> {
    (0..u32::BITS).map(|index| 1_u32 << index).zip(attachments).filter(move |(bit, _)| bits & bit != 0)
}
