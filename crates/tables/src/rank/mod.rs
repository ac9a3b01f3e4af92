//! Leaderboards, partitioned into groups so that updates to different groups never contend.
//!
//! | module | purpose |
//! |---|---|
//! | [`group`] | the retained members of one group (a core) |
//! | `merge` | merges all groups into one list (a core) |
//! | `board` | the [`Leaderboard`] API |
//! | `view` | the cached list that readers share |
//! | [`spread`] | repartitions members into another group count (a core) |
//! | [`regroup`] | applies that to an offline storage |
//!
//! A group is one record. It retains its best members and `floor`, an upper bound on all others. The rank of
//! a member above every group's floor is exact; lower ranks would need every member's score.

mod board;
pub mod group;
pub(crate) mod merge;
pub mod regroup;
pub mod spread;
mod view;

use redirect_macros::{Record, Shape};

use crate::table::Table;

pub use board::{Leaderboard, LeaderboardConfig, Score, Scored};
pub use view::{Rank, Standing, Top};

/// Maximum size of a member's key, in bytes.
pub(crate) const MEMBER_BYTES_MAX: usize = 256;
/// Maximum size of a score's `extra`, in bytes.
pub(crate) const EXTRA_BYTES_MAX: usize = 256;
/// Maximum number of members that a group retains, so that it fits the record size limit.
pub(crate) const KEPT_MAX: u32 = 1_500;
/// Maximum size of a period label, in bytes.
pub(crate) const PERIOD_BYTES_MAX: usize = 64;
/// The default period.
pub(crate) const TOTAL: &str = "total";

/// One group of a leaderboard in one period. The key includes the group count, so that old and new groups can
/// coexist during a regroup.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_rank", id = 0xF000_0011, key = GroupKey, durability = "grouped")]
pub struct Group {
    /// The best first.
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<Entry>,
    /// An upper bound on the dropped members, or `None` if all are retained.
    #[prost(message, optional, tag = "2")]
    pub floor: Option<Entry>,
    /// When the last score was reached.
    #[prost(fixed64, tag = "3")]
    pub latest: u64,
    #[prost(message, optional, tag = "4")]
    pub rules: Option<group::Rules>,
}

/// The leaderboard, the period, how many groups there are, and which one this is.
pub type GroupKey = (String, String, u32, u32);

/// A member and its score.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message, Shape)]
#[record(crate = "crate")]
pub struct Entry {
    #[prost(bytes = "vec", tag = "1")]
    pub member: Vec<u8>,
    #[prost(sint64, tag = "2")]
    pub points: i64,
    #[prost(sint64, tag = "3")]
    pub tie: i64,
    /// When the score was reached, in Unix microseconds. Unique within a group.
    #[prost(fixed64, tag = "4")]
    pub reached: u64,
    #[prost(bytes = "vec", tag = "5")]
    pub extra: Vec<u8>,
}

/// One member's score, for leaderboards with the `scores` setting.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_rank_scores", id = 0xF000_0012, key = (String, String, Vec<u8>), durability = "grouped")]
pub struct Remembered {
    /// Without the member, which is in the key.
    #[prost(message, optional, tag = "1")]
    pub entry: Option<Entry>,
}

/// The tables of all leaderboards of a database.
#[derive(Clone)]
pub(crate) struct Tables {
    pub groups: Table<GroupKey, Group>,
    pub scores: Table<(String, String, Vec<u8>), Remembered>,
}
