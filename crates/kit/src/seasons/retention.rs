//! Removes an expired season: its entries, then its counts, and last the season itself.

use std::sync::Arc;

use linkstead::jobs::{Progress, Step, Stepped};
use linkstead::prelude::*;

use super::closer::{Closer, writer_keys};
use super::records::{Due, SeasonKey};
use crate::common::account;
use crate::leaderboards::records::RowKey;

const STEP_RECORDS: usize = 128;

impl Closer {
    pub async fn remove(self: Arc<Self>, mut step: Step<Due>) -> Result<Stepped> {
        let key = step.state().key();
        let first_row = |season| ((key.0.clone(), season, 0), (i64::MIN, 0, String::new()));
        let range = first_row(key.1)..first_row(key.1 + 1);
        let mut rows = step.scan(self.store.rows.table(), range.clone(), STEP_RECORDS).await?;
        // Only an empty scan from the start is the end, since a restored entry moves its row back.
        if rows.is_empty() {
            rows = step.scan(self.store.rows.table(), range, STEP_RECORDS).await?;
        }
        if !rows.is_empty() {
            let rows: Vec<_> = rows.into_iter().map(|(row, _)| row).collect();
            return step.commit(|tx, _| self.remove_entries(tx, &key, &rows)).await;
        }

        let pages = self.store.counts.scan_prefix(&((key.0.clone(), key.1, 0),), None, STEP_RECORDS).await?;
        let pages: Vec<_> = pages.into_iter().map(|(page, _)| page).collect();
        let commit = step.commit(|tx, _| {
            if pages.is_empty() {
                return self.remove_season(tx, &key);
            }
            remove_all(tx, &self.store.counts, &pages).map(|()| Progress::more(pages.len()))
        });
        commit.await
    }

    fn remove_entries(&self, tx: &mut DbTx, key: &SeasonKey, rows: &[RowKey]) -> Result<Progress> {
        let (board, season) = key;
        let players: Vec<_> = rows.iter().map(|(_, (_, _, id))| account(id)).collect::<Result<_>>()?;
        self.store.rows.prefetch_mut(tx, rows).and(self.store.scores.prefetch_mut(tx, &players))?;
        self.store.reset_top(tx, board, *season)?;

        for (row, player) in rows.iter().zip(&players) {
            self.store.rows.remove(tx, row)?;
            let Some(scores) = self.store.scores.get_mut(tx, player)? else { continue };
            scores.entries.retain(|entry| entry.board != *board || entry.season != *season);
            if scores.entries.is_empty() {
                self.store.scores.remove(tx, player)?;
            }
        }
        Ok(Progress::more(rows.len()))
    }

    fn remove_season(&self, tx: &mut DbTx, key: &SeasonKey) -> Result<Progress> {
        let record = self.seasons.get(tx, key)?.unwrap_or_default();
        remove_all(tx, &self.writers, &writer_keys(key, &record))?;
        self.store.reset_top(tx, &key.0, key.1)?;
        self.seats.remove(tx, key)?;
        self.seasons.remove(tx, key)?;
        Ok(Progress::done())
    }
}

fn remove_all<V: Record>(tx: &mut DbTx, table: &Table<V::Key, V>, keys: &[V::Key]) -> Result<()> {
    table.prefetch_mut(tx, keys)?;
    Ok(keys.iter().try_for_each(|key| table.remove(tx, key).map(drop))?)
}
