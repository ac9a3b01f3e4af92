//! Leaderboards: members and their scores, best first, divided into groups so that updates of different groups never wait for
//! each other.
//!
//! | module | is |
//! |---|---|
//! | [`group`] | which members one group keeps, and what it knows of the others (a core) |
//! | [`merge`] | all groups as one list (a core) |
//! | [`board`] | a [`Leaderboard`] as a game has it |
//! | [`view`] | the list that readers share for a while |
//! | [`spread`] | the members of so many groups in another number of groups (a core) |
//! | [`regroup`] | that, at a storage that nobody uses |
//!
//! A group is one record. It keeps its best members, and of all others how good the best of them may be: `floor`. Whoever is
//! better than every group's floor stands exactly where the list says; behind that nobody can know without asking everybody.

mod board;
pub mod group;
pub mod merge;
pub mod regroup;
pub mod spread;
mod view;

use redirect_macros::{Record, Shape};

use crate::table::Table;

pub use board::{Leaderboard, LeaderboardConfig, Score, Scored};
pub use view::{Place, Standing, Top};

/// Bytes of a member's key.
pub const MEMBER_BYTES_MAX: usize = 256;
/// Bytes that a game may put beside a score.
pub const EXTRA_BYTES_MAX: usize = 256;
/// Members that one group may keep, so that the record of a group stays below what a record may have.
pub const KEPT_MAX: u32 = 1_500;
/// The label of a period.
pub const PERIOD_BYTES_MAX: usize = 64;
/// The period of a leaderboard for which nobody has named one.
pub const TOTAL: &str = "total";

/// One group of a leaderboard in a period. The number of groups is in its key, so that those of another number stand beside
/// them while they are made.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_rank", id = 0xF000_0011, key = GroupKey)]
pub struct Group {
    /// The best first.
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<Entry>,
    /// As good as this may be members that are not kept; none: all are kept.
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
    /// In microseconds since 1970; within a group each score has another one.
    #[prost(fixed64, tag = "4")]
    pub reached: u64,
    #[prost(bytes = "vec", tag = "5")]
    pub extra: Vec<u8>,
}

/// The score of one member, for leaderboards that remember everybody's.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "crate", table = "_rank_scores", id = 0xF000_0012, key = (String, String, Vec<u8>))]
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
