//! The records of chat.

use linkstead::prelude::*;

use crate::messages::{ChatKind, Conversation};

/// The key of a [`Log`].
pub(super) type LogKey = (u8, String, String);

/// Names a stored sequence of lines. Each player of a direct conversation has an own log, so that a blocked sender
/// sees the lines that the recipient does not get.
#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(crate) struct Log {
    #[prost(enumeration = "ChatKind", tag = "1")]
    pub kind: i32,
    /// The room's folded name, the other player, or the number of the guild or party.
    #[prost(string, tag = "2")]
    pub id: String,
    /// The reader of a direct log; otherwise empty.
    #[prost(string, tag = "3")]
    pub owner: String,
}

/// A deleted line has only `sent_ms`, and an announcement has no `account`.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_chat_line", id = 0xF100_0050, key = (LogKey, u64), durability = "sync")]
pub(super) struct Line {
    #[prost(string, tag = "1")]
    pub account: String,
    #[prost(string, tag = "2")]
    pub text: String,
    #[prost(uint64, tag = "3")]
    pub sent_ms: u64,
    /// Its number in the other player's direct log.
    #[prost(uint64, optional, tag = "4")]
    pub mirror_number: Option<u64>,
}

/// A conversation in a player's list. The key is the player and [`Log::bookmark`].
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_chat_bookmark", id = 0xF100_0051, key = (Account, (u8, String)), durability = "sync")]
pub(super) struct Bookmark {
    /// The log's `id`. If it differs, the bookmark is from an earlier guild or party.
    #[prost(string, tag = "1")]
    pub id: String,
    #[prost(uint64, tag = "2")]
    pub read_number: u64,
    #[prost(uint64, tag = "3")]
    pub used_ms: u64,
}

/// A log that may have lines of a player, for exports and erasures.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_chat_author", id = 0xF100_0052, key = (Account, LogKey), durability = "sync")]
pub(super) struct Authorship {
    /// The player has no later line in the log.
    #[prost(uint64, tag = "1")]
    pub last_number: u64,
}

/// Marks a log that has a daily timer.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_chat_swept", id = 0xF100_0056, key = LogKey, durability = "sync")]
pub(super) struct Swept {}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_mute", id = 0xF100_0053, key = Account, durability = "sync")]
pub(super) struct MuteRecord {
    #[prost(uint64, tag = "1")]
    pub until_ms: u64,
    #[prost(string, tag = "2")]
    pub reason: String,
}

/// A player's complaint about a line.
#[derive(Clone, PartialEq, prost::Message, Record, serde::Serialize)]
#[record(table = "kit_report", id = 0xF100_0054, key = u64, durability = "sync")]
#[record(index(by_state: is_closed, reported_ms))]
#[non_exhaustive]
pub struct Report {
    /// The account that has complained.
    #[prost(string, tag = "1")]
    pub reporter: String,
    /// The account that wrote the line.
    #[prost(string, tag = "2")]
    pub author: String,
    /// The kind of conversation.
    #[prost(enumeration = "ChatKind", tag = "3")]
    pub kind: i32,
    /// The conversation's id, as the reporter sees it.
    #[prost(string, tag = "4")]
    pub conversation_id: String,
    /// The line's number, as the reporter sees it.
    #[prost(uint64, tag = "5")]
    pub number: u64,
    /// A copy of the line, which outlasts its deletion.
    #[prost(string, tag = "6")]
    pub text: String,
    /// The reporter's reason.
    #[prost(string, tag = "7")]
    pub reason: String,
    /// The time of the report, in Unix milliseconds.
    #[prost(uint64, tag = "8")]
    pub reported_ms: u64,
    /// Whether a moderator has dealt with it.
    #[prost(bool, tag = "9")]
    pub is_closed: bool,
}

/// Lists a report under its reporter and under its author.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_report_player", id = 0xF100_0055, key = (Account, u64), durability = "sync")]
pub(crate) struct Involvement {}

impl Report {
    /// Returns the conversation, as the reporter sees it.
    pub fn conversation(&self) -> Conversation {
        Conversation { kind: self.kind, id: self.conversation_id.clone() }
    }
}

impl Log {
    pub fn new(reader: &Account, kind: ChatKind, id: String) -> Self {
        let owner = if kind == ChatKind::Direct { reader.to_string() } else { String::new() };
        Self { kind: kind.into(), id, owner }
    }

    pub(super) fn from_key((kind, id, owner): LogKey) -> Self {
        Self { kind: kind.into(), id, owner }
    }

    pub(super) fn key(&self) -> LogKey {
        (self.kind as u8, self.id.clone(), self.owner.clone())
    }

    pub fn is_group(&self) -> bool {
        matches!(self.kind(), ChatKind::Guild | ChatKind::Party)
    }

    /// A player has one bookmark for all guilds and one for all parties, so that none is left behind.
    pub fn bookmark(&self) -> (u8, String) {
        (self.kind as u8, if self.is_group() { String::new() } else { self.id.clone() })
    }

    /// Returns the other player's log of a direct conversation.
    pub fn mirror(&self) -> Self {
        Self { kind: self.kind, id: self.owner.clone(), owner: self.id.clone() }
    }

    pub fn conversation(&self) -> Conversation {
        Conversation { kind: self.kind, id: self.id.clone() }
    }
}
