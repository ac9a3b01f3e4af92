//! The records of guilds.

use linkstead::prelude::*;
use linkstead::transactions::Index;

use crate::common::invitations::Invitation;
use crate::common::names::Named;
use crate::common::text::fold;
use crate::messages::GuildRank;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_guild", id = 0xF100_0030, key = u64, durability = "sync", unique(by_name: fold(name)))]
pub(crate) struct GuildRecord {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub description: String,
    /// A `GuildAccess`.
    #[prost(int32, tag = "3")]
    pub access: i32,
    #[prost(string, tag = "4")]
    pub leader: String,
    /// A copy of the member list's length, for searches.
    #[prost(uint32, tag = "5")]
    pub member_count: u32,
    /// Replaces the configured limit.
    #[prost(uint32, optional, tag = "6")]
    pub members_max: Option<u32>,
    /// Read them with [`Self::identified_ranks`].
    #[prost(message, repeated, tag = "7")]
    pub ranks: Vec<GuildRank>,
    #[prost(string, tag = "8")]
    pub data: String,
    #[prost(uint64, tag = "9")]
    pub created_ms: u64,
    /// The highest id that a rank has had at the last edit.
    #[prost(uint32, tag = "10")]
    pub last_rank_id: u32,
    /// Only support staff can change the name.
    #[prost(bool, tag = "11")]
    pub is_name_locked: bool,
}

/// The second part of the owner of a [`Member`]: which of the guild's lists it is in.
pub(super) const MEMBERS: u8 = 0;
pub(super) const APPLICANTS: u8 = 1;
pub(super) const BARRED: u8 = 2;

/// A member, an applicant or a barred player.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_guild_member", id = 0xF100_0031, key = ((u64, u8), Account), durability = "sync")]
pub(super) struct Member {
    /// An index into the guild's ranks. An edit of the ranks rewrites it in the same transaction.
    #[prost(uint32, tag = "1")]
    pub rank: u32,
    #[prost(uint64, tag = "2")]
    pub since_ms: u64,
}

/// A player's side of memberships and applications.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_guild_player", id = 0xF100_0032, key = Account, durability = "sync")]
pub(super) struct Player {
    #[prost(uint64, optional, tag = "1")]
    pub guild: Option<u64>,
    #[prost(uint64, repeated, tag = "2")]
    pub applications: Vec<u64>,
    #[prost(message, repeated, tag = "3")]
    pub invitations: Vec<Invitation>,
}

/// The guilds that have barred a player, for the export and the erasure. Unlike [`Player`], it outlasts memberships.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_guild_bars", id = 0xF100_0033, key = Account, durability = "sync")]
pub(super) struct Bars {
    #[prost(uint64, repeated, tag = "1")]
    pub guilds: Vec<u64>,
}

impl GuildRecord {
    /// Returns the ranks, and the highest id so far. Ranks that are stored without ids, by a new guild or by release
    /// 0.1.2, get the same ids at every read.
    pub(super) fn identified_ranks(&self) -> (Vec<GuildRank>, u32) {
        let mut ranks = self.ranks.clone();
        let mut last_id = ranks.iter().map(|rank| rank.id).fold(self.last_rank_id, u32::max);
        for rank in ranks.iter_mut().filter(|rank| rank.id == 0) {
            last_id += 1;
            rank.id = last_id;
        }
        (ranks, last_id)
    }
}

impl Named for GuildRecord {
    const KIND: u8 = 1;
    const INDEX: Index<Self, String, true> = Self::BY_NAME;

    fn name(&self) -> &str {
        &self.name
    }

    fn parse_key(text: &str) -> Option<u64> {
        text.parse().ok()
    }
}
