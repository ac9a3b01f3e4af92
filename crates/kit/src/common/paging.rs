//! The size and the cursor of a page.

use linkstead::collections::{OrderedMap, RANGE_ENTRIES_MAX};
use linkstead::prelude::*;
use linkstead::transactions::DbError;

use super::Common;
use super::error::{KitError, ensure};
use crate::messages::Paging;

const COUNT_DEFAULT: usize = 50;
/// Leaves room below the 256 KiB of a view's value.
const BYTES_MAX: usize = 240 * 1024;

impl Common {
    /// Returns the number of entries for a requested count.
    pub fn page_size(&self, count: u32) -> Result<usize> {
        ensure(count as usize <= self.settings.page_max, KitError::PageTooLarge)?;
        Ok(if count == 0 { COUNT_DEFAULT.min(self.settings.page_max) } else { count as usize })
    }
}

impl Paging {
    /// Returns the cursor of a list that is ordered by number.
    pub(crate) fn after_number(&self) -> Result<Option<u64>> {
        let after = (!self.after.is_empty()).then(|| self.after.parse());
        after.transpose().map_err(|_| KitError::InvalidCursor.into())
    }

    /// Returns the cursor of a list that is ordered by account.
    pub(crate) fn after_account(&self) -> Result<Option<Account>> {
        let after = (!self.after.is_empty()).then(|| Account::new(&self.after));
        after.transpose().map_err(|_| KitError::InvalidCursor.into())
    }
}

pub(crate) fn query_error(error: DbError) -> Error {
    if matches!(error, DbError::Cursor { .. }) { KitError::InvalidCursor.into() } else { error.into() }
}

/// Shortens a page to the size of a view's value, and returns whether it has removed entries.
pub(crate) fn fit(entries: &mut Vec<impl prost::Message>) -> bool {
    let mut bytes = 0;
    let count = entries.len();
    entries.retain(|entry| {
        bytes += entry.encoded_len();
        bytes <= BYTES_MAX
    });
    entries.len() < count
}

/// Returns a player's entries as a JSON object.
pub(crate) fn export_map<V: Record<Key = (Account, String)> + serde::Serialize>(
    tx: &mut DbTx,
    map: &OrderedMap<Account, String, V>,
    player: &Account,
) -> Result<serde_json::Value> {
    let entries = all(|paging| {
        let page = map.page(tx, player, Some(&paging.after), RANGE_ENTRIES_MAX)?;
        Ok((page.entries, page.next.unwrap_or_default()))
    })?;
    Ok(entries.into_iter().map(|(key, value)| (key, serde_json::json!(value))).collect())
}

/// Reads all pages of a list. `read` returns a page's entries and its `next`.
pub(crate) fn all<T>(mut read: impl FnMut(&Paging) -> Result<(Vec<T>, String)>) -> Result<Vec<T>> {
    let (mut entries, mut next) = read(&Paging::default())?;
    while !next.is_empty() {
        let more;
        (more, next) = read(&Paging::default().with_after(next))?;
        entries.extend(more);
    }
    Ok(entries)
}
