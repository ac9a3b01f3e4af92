//! The tables of the record fixtures. Their names, IDs and fields are stored in the fixtures' schema, so
//! they must not change.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use base::{Epoch, NodeId};
use tables::{Backend, Db, Leaderboard, LeaderboardConfig, Record, Settings, Shape, Table};

/// The provider that writes the records.
pub const NODE: &str = "game-1";

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "player", id = 1, key = String, durability = "sync")]
pub struct Player {
    #[prost(int64, tag = "1")]
    pub coins: i64,
    #[prost(string, repeated, tag = "2")]
    pub titles: Vec<String>,
    #[prost(btree_map = "string, uint32", tag = "3")]
    pub skills: BTreeMap<String, u32>,
    #[prost(message, optional, tag = "4")]
    pub position: Option<Position>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "tables")]
pub struct Position {
    #[prost(sint32, tag = "1")]
    pub x: i32,
    #[prost(double, tag = "2")]
    pub y: f64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "item", id = 2, key = (u64, i32))]
pub struct Item {
    #[prost(bytes = "vec", tag = "1")]
    pub data: Vec<u8>,
}

/// The message of the transactional outbox `mail`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Mail {
    #[prost(string, tag = "1")]
    pub text: String,
}

/// An open database with the fixtures' tables.
pub struct Game {
    pub db: Db,
    pub players: Table<String, Player>,
    pub items: Table<(u64, i32), Item>,
    pub arena: Leaderboard<String>,
}

impl Game {
    pub async fn open(backend: Arc<dyn Backend>, epoch: u64) -> Result<Self> {
        let db = Db::embedded(Settings::new(NodeId::new(NODE)?), backend, Epoch(epoch))?;
        let config = LeaderboardConfig { groups: 4, size: 10, scores: true, ..LeaderboardConfig::default() };
        let (players, items, arena) = (db.table()?, db.table()?, db.leaderboard("arena", config)?);
        db.registered().await?;
        Ok(Self { db, players, items, arena })
    }
}

/// Returns a value that is large enough for sled to store it in a separate blob file.
pub fn large_value() -> Vec<u8> {
    (0..=u8::MAX).cycle().take(200_000).collect()
}
