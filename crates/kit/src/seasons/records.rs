//! The records of seasons. The players' entries are records of leaderboards.

use linkstead::prelude::*;

use crate::messages::{Goods, SeasonReward};

/// A board and a start time.
pub(super) type SeasonKey = (String, u64);

/// Exists from a season's first entry, with a copy of the rules of that time. Every score reads it, so it changes
/// rarely while the season is open.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_season", id = 0xF100_00B0, key = SeasonKey, durability = "sync")]
pub(super) struct SeasonRecord {
    #[prost(uint64, tag = "1")]
    pub ends_ms: u64,
    #[prost(uint64, tag = "2")]
    pub pays_ms: u64,
    #[prost(message, repeated, tag = "3")]
    pub fee: Vec<Goods>,
    #[prost(uint32, tag = "4")]
    pub bracket_size: u32,
    #[prost(message, repeated, tag = "5")]
    pub rewards: Vec<SeasonReward>,
    /// The providers that have a [`Writer`].
    #[prost(uint32, repeated, tag = "6")]
    pub servers: Vec<u32>,
    /// Once it is set, no provider accepts a score, whatever its clock.
    #[prost(message, optional, tag = "7")]
    pub payout: Option<Payout>,
}

/// The progress of a payout. It commits with the prizes that it covers.
#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(super) struct Payout {
    #[prost(uint32, tag = "1")]
    pub bracket: u32,
    /// The last rank given in this bracket.
    #[prost(uint64, tag = "2")]
    pub rank: u64,
    #[prost(message, optional, tag = "3")]
    pub after: Option<Cursor>,
    #[prost(uint64, tag = "4")]
    pub prizes: u64,
    /// 0 until all prizes are issued.
    #[prost(uint64, tag = "5")]
    pub finished_ms: u64,
}

/// The position of a row.
#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(super) struct Cursor {
    #[prost(sint64, tag = "1")]
    pub sort_key: i64,
    #[prost(uint64, tag = "2")]
    pub achieved_ms: u64,
    #[prost(string, tag = "3")]
    pub account: String,
}

/// Changes with each score at one provider. A scan sees only durable commits, and another provider can read this
/// record only once those scores are durable.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_season_writer", id = 0xF100_00B1, key = (SeasonKey, u32), durability = "sync")]
pub(super) struct Writer {
    #[prost(uint64, tag = "1")]
    pub writes: u64,
}

/// The number of players who have joined a season with brackets.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_season_seats", id = 0xF100_00B2, key = SeasonKey, durability = "sync")]
pub(super) struct Seats {
    #[prost(uint32, tag = "1")]
    pub taken: u32,
}

/// The message of a season's timer, and the state of its jobs.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Due {
    #[prost(string, tag = "1")]
    pub board: String,
    #[prost(uint64, tag = "2")]
    pub season: u64,
}

/// The message of the timer that sends one winner's letter.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Prize {
    #[prost(string, tag = "1")]
    pub account: String,
    #[prost(uint64, tag = "2")]
    pub rank: u64,
    #[prost(message, required, tag = "3")]
    pub reward: SeasonReward,
}

impl Due {
    pub fn key(&self) -> SeasonKey {
        (self.board.clone(), self.season)
    }
}

impl SeasonRecord {
    pub fn is_open(&self, now_ms: u64) -> bool {
        self.payout.is_none() && now_ms < self.ends_ms
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    #[test]
    fn records_of_format_1_keep_their_bytes() {
        let after = Some(Cursor { sort_key: -1, achieved_ms: 2, account: "a".into() });
        let reward = SeasonReward::new(1, "s").with_body("b").attach("g", 2);
        let season = SeasonRecord {
            ends_ms: 1,
            pays_ms: 2,
            fee: vec![Goods::default()],
            bracket_size: 4,
            rewards: vec![SeasonReward::default()],
            servers: vec![6],
            payout: Some(Payout { bracket: 1, rank: 2, after, prizes: 4, finished_ms: 5 }),
        };
        let bytes = b"\x08\x01\x10\x02\x1a\0\x20\x04\x2a\0\x32\x01\x06\
            \x3a\x11\x08\x01\x10\x02\x1a\x07\x08\x01\x10\x02\x1a\x01a\x20\x04\x28\x05";
        assert_eq!(season.encode_to_vec(), bytes);
        let bytes = b"\x0a\x01a\x10\x02\x1a\x0f\x08\x01\x12\x01s\x1a\x01b\x22\x05\x0a\x01g\x10\x02";
        assert_eq!(Prize { account: "a".into(), rank: 2, reward }.encode_to_vec(), bytes);
        assert_eq!(Due { board: "b".into(), season: 2 }.encode_to_vec(), b"\x0a\x01b\x10\x02");
        assert_eq!(Seats { taken: 3 }.encode_to_vec(), b"\x08\x03");
    }
}
