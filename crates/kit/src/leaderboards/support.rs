//! Shows leaderboards and their seasons, and removes the entries of cheaters. It takes back no reward.

use std::cmp::Reverse;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Leaderboards;
use crate::common::account;
use crate::common::error::KitError;
use crate::messages::{Profile, ReadAround, ReadBoard};
use crate::support::paging;

const NEIGHBOURS: u32 = 5;

pub(super) struct BoardSupport(Leaderboards);

#[derive(Deserialize, JsonSchema)]
struct All {}

#[derive(Deserialize, JsonSchema)]
struct Name {
    board: String,
}

#[derive(Deserialize, JsonSchema)]
struct Show {
    board: String,
    /// The season's start in Unix milliseconds; 0 for the latest.
    #[serde(default)]
    season: u64,
    /// 0 for the first.
    #[serde(default)]
    bracket: u32,
    /// A player's account ID or full name; empty for the top.
    #[serde(default)]
    #[schemars(length(max = 256))]
    search_text: String,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct Entries {
    /// The player's account ID.
    account: String,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct EntryId {
    board: String,
    /// The season's start in Unix milliseconds; 0 for the latest.
    #[serde(default)]
    season: u64,
    /// The player's account ID.
    account: String,
}

impl BoardSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Leaderboards::open(setup).map(Self)
    }

    fn find(&self, tx: &mut DbTx, text: &str) -> Result<Profile> {
        let profiles = &self.0.store.profiles;
        if let Ok(id) = Account::new(text)
            && let Some(profile) = profiles.get(tx, &id)?
        {
            return Ok(profile);
        }
        Ok(profiles.find(tx, text)?.ok_or(KitError::NoSuchPlayer)?)
    }
}

#[module(id = 11297, name = "BoardSupport", movable)]
impl BoardSupport {
    /// Lists the game's leaderboards.
    #[gm_function(id = "support.board.list", risk = "read")]
    async fn list(&self, _cx: &Cx, _all: All) -> Result<Value> {
        let boards = self
            .0
            .boards
            .values()
            .map(|it| json!({ "name": it.name, "is_lowest_first": it.is_lowest_first }));
        Ok(json!({ "boards": Value::from_iter(boards) }))
    }

    /// Lists a board's newest 200 seasons that have entries, with the progress of their payouts.
    #[gm_function(id = "support.board.seasons", risk = "read")]
    async fn seasons(&self, _cx: &Cx, name: Name) -> Result<Value> {
        let board = &self.0.board(&name.board)?.name;
        if let Some(seasons) = self.0.seasons_of(board)? {
            return Ok(json!({ "seasons": seasons.list(board).await? }));
        }
        Ok(json!({ "seasons": [] }))
    }

    /// Returns a page of a board, or the entries around one player.
    #[gm_function(id = "support.board.show", risk = "read")]
    async fn show(&self, _cx: &Cx, show: Show) -> Result<Value> {
        let Show { board, season, bracket, search_text, page_token } = show;
        let common = &self.0.store.common;
        let page = paging(common, &page_token);
        if search_text.trim().is_empty() {
            let standings = self.0.top(None, &ReadBoard { board, season, bracket, page: Some(page) }).await?;
            return Ok(json!({ "standings": standings, "removed": null }));
        }
        let profile = common.db.transact(|tx| self.find(tx, search_text.trim())).await?;
        let player = account(&profile.account)?;
        let entry = common.db.transact(|tx| self.0.entry(tx, &board, season, &player)).await?;
        let removed = entry.filter(|entry| entry.is_removed);
        let removed = removed
            .map(|it| json!({ "account": profile.account, "name": profile.name, "points": it.points, "is_removed_by_ban": it.is_removed_by_ban }));
        let neighbours = NEIGHBOURS.min((page.count - 1) / 2);
        let request = ReadAround { board, season, account: profile.account, neighbours };
        Ok(json!({ "standings": self.0.around(&player, &request).await?, "removed": removed }))
    }

    /// Lists a player's entries by board, and each board's latest season first.
    #[gm_function(id = "support.board.entries", risk = "read")]
    async fn entries(&self, tx: &mut Tx, list: Entries) -> Result<Value> {
        let store = &self.0.store;
        let mut entries = store.scores.get(tx, &account(&list.account)?)?.unwrap_or_default().entries.clone();
        entries.sort_by_cached_key(|entry| (entry.board.clone(), Reverse(entry.season)));
        if !list.page_token.is_empty() {
            let (season, board) = list.page_token.split_once(' ').ok_or(KitError::InvalidCursor)?;
            let season: u64 = season.parse().map_err(|_| KitError::InvalidCursor)?;
            entries.retain(|entry| (entry.board.as_str(), Reverse(entry.season)) > (board, Reverse(season)));
        }

        let count = paging(&store.common, "").count as usize;
        let has_more = entries.len() > count;
        entries.truncate(count);
        let next = entries.last().filter(|_| has_more).map(|last| format!("{} {}", last.season, last.board));
        Ok(json!({ "entries": entries, "next": next.unwrap_or_default() }))
    }

    /// Takes a player's entry out of the rankings and rewards. Further scores are ignored until the next season.
    #[gm_function(id = "support.board.remove", risk = "write")]
    async fn remove(&self, tx: &mut Tx, entry: EntryId) -> Result<()> {
        self.0.remove(tx, &entry.board, entry.season, &account(&entry.account)?)
    }

    /// Ranks a removed entry again.
    #[gm_function(id = "support.board.restore", risk = "write")]
    async fn restore(&self, tx: &mut Tx, entry: EntryId) -> Result<()> {
        self.0.restore(tx, &entry.board, entry.season, &account(&entry.account)?)
    }

    /// Deletes a player's points, and accepts the player's scores again.
    #[gm_function(id = "support.board.reset", risk = "write")]
    async fn reset(&self, tx: &mut Tx, entry: EntryId) -> Result<()> {
        self.0.reset(tx, &entry.board, entry.season, &account(&entry.account)?)
    }
}
