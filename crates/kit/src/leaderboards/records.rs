//! The stored format of leaderboards. It imports nothing from the kit, because `bench kit` includes this file to load
//! a board in bulk.

use linkstead::prelude::*;

/// The players who are ranked against each other: a board, a season or 0, and a bracket or 0.
pub type Division = (String, u64, u32);
/// An entry's sort key, its time and its account. The lowest position has rank 1.
pub type Position = (i64, u64, String);
pub type RowKey = (Division, Position);
/// A division, a page of buckets and the server id of the only provider that writes the record.
pub type CountsKey = (Division, i32, u32);

/// The bracket of the rows of entries without a rank. Retention finds those entries through it.
pub const UNRANKED: u32 = u32::MAX;
pub const PAGE_BUCKETS: i32 = 64;
/// Each power of two has 1,024 buckets.
pub const PRECISION_BITS: u32 = 10;

/// One record and no collection, so that a ranking of friends fetches all scores in one batch.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_scores", id = 0xF100_00A0, key = Account, durability = "sync")]
pub struct Scores {
    #[prost(message, repeated, tag = "1")]
    pub entries: Vec<Entry>,
}

/// A player's part in a board or in one of its seasons. Each has exactly one [`Row`].
#[derive(Clone, PartialEq, prost::Message, Shape, serde::Serialize)]
pub struct Entry {
    #[prost(string, tag = "1")]
    pub board: String,
    #[prost(uint64, tag = "2")]
    pub season: u64,
    #[prost(uint32, tag = "3")]
    pub bracket: u32,
    /// `None` between joining and the first score.
    #[prost(sint64, optional, tag = "4")]
    pub points: Option<i64>,
    #[prost(uint64, tag = "5")]
    pub achieved_ms: u64,
    /// A copy of the board's order, so that an erasure finds the row of a board that is no longer declared.
    #[prost(bool, tag = "6")]
    pub is_lowest_first: bool,
    #[prost(bool, tag = "7")]
    pub is_removed: bool,
    /// The removal ends with the player's ban.
    #[prost(bool, tag = "8")]
    pub is_removed_by_ban: bool,
}

/// The entries in rank order. Unlike an index query, a scan of it takes no records from the providers that write them.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_score_row", id = 0xF100_00A1, key = RowKey, durability = "sync")]
pub struct Row {
    #[prost(sint64, tag = "1")]
    pub points: i64,
}

/// The rows that one provider has added to each bucket of a page, less those that it has removed.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_score_counts", id = 0xF100_00A2, key = CountsKey, durability = "sync")]
pub struct Counts {
    #[prost(sint64, repeated, tag = "1")]
    pub buckets: Vec<i64>,
}

impl Entry {
    pub fn is_ranked(&self) -> bool {
        self.points.is_some() && !self.is_removed
    }

    pub fn sort_key(&self) -> i64 {
        let points = self.points.unwrap_or_default();
        if self.is_lowest_first { points } else { !points }
    }

    pub fn division(&self) -> Division {
        (self.board.clone(), self.season, if self.is_ranked() { self.bracket } else { UNRANKED })
    }

    pub fn row_key(&self, account: &Account) -> RowKey {
        (self.division(), (self.sort_key(), self.achieved_ms, account.to_string()))
    }

    pub fn row(&self) -> Row {
        Row { points: self.points.unwrap_or_default() }
    }

    /// Returns `None` for an entry that is not counted. A bracket is small enough to scan instead.
    pub fn counts_key(&self, server: u32) -> Option<CountsKey> {
        let page = bucket(self.sort_key()).div_euclid(PAGE_BUCKETS);
        (self.is_ranked() && self.bracket == 0).then(|| (self.division(), page, server))
    }
}

impl Counts {
    pub fn add(&mut self, entry: &Entry, change: i64) {
        self.buckets.resize(PAGE_BUCKETS as usize, 0);
        self.buckets[bucket(entry.sort_key()).rem_euclid(PAGE_BUCKETS) as usize] += change;
    }
}

/// Returns the bucket of a log-linear histogram, which has the order of the sort keys.
pub fn bucket(sort_key: i64) -> i32 {
    if sort_key < 0 {
        return !bucket(!sort_key);
    }
    let shift = width_bits(sort_key);
    (shift << PRECISION_BITS) as i32 + (sort_key >> shift) as i32
}

/// Returns the number of low bits in which the sort keys of this one's bucket differ.
pub fn width_bits(sort_key: i64) -> u32 {
    sort_key.max(!sort_key).max(1).ilog2().saturating_sub(PRECISION_BITS)
}
