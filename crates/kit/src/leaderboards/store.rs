//! Keeps the players' entries, their rows and the counts consistent. It applies no rule of a board or season.

use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::transactions::Dependents;
use serde_json::{Value, json};

use super::BoardError;
use super::records::{Counts, CountsKey, Entry, Row, RowKey, Scores};
use super::top::Tops;
use crate::common::error::ensure;
use crate::common::{Common, PlayerData};
use crate::profiles::Profiles;

#[derive(Clone)]
pub(crate) struct Store {
    pub common: Arc<Common>,
    pub profiles: Profiles,
    pub server: u32,
    pub scores: Table<Account, Scores>,
    pub rows: Dependents<RowKey, Row>,
    /// Present with dependent records.
    pub tops: Option<Tops>,
    pub counts: Table<CountsKey, Counts>,
}

impl Store {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let common = Common::open_for(setup, "leaderboards")?;
            let scores = setup.table()?;
            let rows = setup.dependents(&scores, |(_, (_, _, id)): &RowKey| Account::new(id).ok())?;
            Ok(Self {
                profiles: Profiles::open(setup)?,
                server: setup.server_id().0,
                tops: common.db.has_dependents().then(|| Tops::open(setup, &common, &rows)).transpose()?,
                counts: setup.table()?,
                common,
                scores,
                rows,
            })
        })
    }

    pub fn entry(&self, tx: &mut DbTx, player: &Account, board: &str, season: u64) -> Result<Option<Entry>> {
        let scores = self.scores.get(tx, player)?.unwrap_or_default();
        Ok(scores.entries.iter().find(|it| it.board == board && it.season == season).cloned())
    }

    /// Adds an entry, or replaces the player's entry in the same season.
    pub fn put(&self, tx: &mut DbTx, player: &Account, entry: &Entry) -> Result<()> {
        let old = self.entry(tx, player, &entry.board, entry.season)?;
        let both = || old.iter().chain([entry]);
        let rows: Vec<_> = both().map(|it| it.row_key(player)).collect();
        let counts: Vec<_> = both().filter_map(|it| it.counts_key(self.server)).collect();
        self.rows.prefetch_mut(tx, &rows).and(self.counts.prefetch_mut(tx, &counts))?;
        let entries = &mut self.scores.get_or_default(tx, player)?.entries;
        let has_space = entries.len() < self.common.settings.leaderboards.entries_max;
        ensure(has_space || old.is_some(), BoardError::TooManyEntries)?;
        entries.retain(|it| Some(it) != old.as_ref());
        entries.push(entry.clone());
        if let Some(old) = &old {
            self.remove_row(tx, player, old)?;
        }

        let key = entry.row_key(player);
        self.rows.put(tx, &key, entry.row())?;
        self.tops.iter().try_for_each(|tops| tops.note(tx, &key, Some(entry.row())))?;
        self.count(tx, entry, 1)
    }

    fn remove_row(&self, tx: &mut DbTx, player: &Account, entry: &Entry) -> Result<()> {
        let key = entry.row_key(player);
        self.rows.remove(tx, &key)?;
        self.tops.iter().try_for_each(|tops| tops.note(tx, &key, None))?;
        self.count(tx, entry, -1)
    }

    /// Ends all cached copies of a season's top, and removes the accounts that its record names.
    pub fn reset_top(&self, tx: &mut DbTx, board: &str, season: u64) -> Result<()> {
        self.tops.iter().try_for_each(|tops| tops.reset(tx, &(board.to_owned(), season, 0)))
    }

    fn count(&self, tx: &mut DbTx, entry: &Entry, change: i64) -> Result<()> {
        if let Some(key) = entry.counts_key(self.server) {
            self.counts.get_or_default(tx, &key)?.add(entry, change);
        }
        Ok(())
    }
}

impl PlayerData for Store {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(self.scores.get(tx, account)?.unwrap_or_default().entries))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        match self.scores.get_mut(tx, account)?.and_then(|scores| scores.entries.pop()) {
            Some(entry) => {
                self.reset_top(tx, &entry.board, entry.season)?;
                self.remove_row(tx, account, &entry).map(|()| false)
            }
            None => Ok(self.scores.remove(tx, account).map(|_| true)?),
        }
    }
}
