//! The export and the erasure of a player's chat.

use std::sync::Arc;

use linkstead::prelude::*;
use serde_json::{Value, json};

use super::Chat;
use super::records::{Authorship, Log, LogKey};
use crate::common::error::KitError;
use crate::common::part::ReadPage;
use crate::common::{PlayerData, account};
use crate::messages::{ChatKind, Paging};

/// Lines or reports that one transaction reads.
const BATCH: usize = 200;

impl Chat {
    /// Returns the player's lines in the next page of the logs that the player has written to, and the next cursor.
    pub(crate) fn export_lines(
        &self,
        tx: &mut DbTx,
        author: &Account,
        after: &str,
    ) -> Result<(Vec<Value>, String)> {
        // A log, and the last line read unless it is finished.
        let cursor: Option<(LogKey, Option<u64>)> = match after {
            "" => None,
            text => serde_json::from_str(text).map_err(|_| KitError::InvalidCursor)?,
        };
        let (key, number) = match cursor {
            Some((key, Some(number))) => (key, number),
            finished => {
                let previous = finished.map(|(key, _)| key);
                let next = self.authors.page(tx, author, previous.as_ref(), 1)?.entries.pop();
                let Some((key, _)) = next else { return Ok((Vec::new(), String::new())) };
                (key, 0)
            }
        };

        let log = Log::from_key(key.clone());
        // The recipient's log would repeat the lines, and reveal a block.
        if !log.owner.is_empty() && log.owner != author.as_str() {
            return Ok((Vec::new(), json!([key, null]).to_string()));
        }

        let page = self.lines.page(tx, &key, Some(number), BATCH)?;
        let next = json!([key, page.next]).to_string();
        let kind = log.kind().as_str_name();
        let own = page.into_iter().map(|(_, line)| line).filter(|line| line.account == author.as_str());
        let lines =
            own.map(|line| json!({ "kind": kind, "id": log.id, "sent_ms": line.sent_ms, "text": line.text }));
        Ok((lines.collect(), next))
    }

    /// Returns a page of the reports that a player has made, and the next cursor. Those about the player would name
    /// their reporters.
    pub(crate) fn export_reports(
        &self,
        tx: &mut DbTx,
        reporter: &Account,
        after: &str,
    ) -> Result<(Vec<Value>, String)> {
        let after = Paging::default().with_after(after).after_number()?;
        let page = self.reports.by_player.page(tx, reporter, after.as_ref(), BATCH)?;
        let ids: Vec<_> = page.entries.iter().map(|(id, _)| *id).collect();
        self.reports.table.prefetch(tx, &ids)?;

        let mut reports = Vec::new();
        for id in ids {
            let own = self.reports.table.get(tx, &id)?.filter(|it| it.reporter == reporter.as_str());
            reports.extend(own.map(|it| json!({ "reported_ms": it.reported_ms, "reason": it.reason })));
        }
        Ok((reports, page.next.map(|id| id.to_string()).unwrap_or_default()))
    }

    /// Deletes the author's lines among the batch that ends at `last_number`.
    fn erase_lines(&self, tx: &mut DbTx, author: &Account, log: &Log, last_number: u64) -> Result<()> {
        let page = self.lines.range_rev(tx, &log.key(), ..=last_number, BATCH)?;
        match page.next {
            Some(lowest) => {
                self.authors.insert(tx, author, &log.key(), Authorship { last_number: lowest - 1 })?
            }
            None => self.authors.remove(tx, author, &log.key())?,
        };
        let mut own = page.into_iter().filter(|(_, line)| line.account == author.as_str());
        own.try_for_each(|(number, _)| self.blank(tx, log, number))
    }

    /// Removes a direct conversation for both of its players.
    fn erase_direct(&self, tx: &mut DbTx, log: &Log) -> Result<()> {
        for log in [log, &log.mirror()] {
            let reader = account(&log.owner)?;
            self.lines.reset(tx, &log.key())?;
            self.bookmarks.remove(tx, &reader, &log.bookmark())?;
            self.authors.remove(tx, &reader, &log.key())?;
            self.authors.remove(tx, &reader, &log.mirror().key())?;
        }
        Ok(())
    }
}

impl PlayerData for Chat {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let rooms: Vec<_> =
            self.bookmarks_of(tx, account, ChatKind::Room)?.into_iter().map(|it| it.id).collect();
        Ok(json!({ "rooms": rooms, "mute": self.muted(tx, account)? }))
    }

    fn lists(self: Arc<Self>) -> Vec<(&'static str, ReadPage)> {
        let same = self.clone();
        vec![
            ("lines", Box::new(move |tx, account, after| self.export_lines(tx, account, after))),
            ("reports", Box::new(move |tx, account, after| same.export_reports(tx, account, after))),
        ]
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        if let Some((key, authorship)) = self.authors.first(tx, account)? {
            let log = Log::from_key(key);
            match log.kind() {
                ChatKind::Direct => self.erase_direct(tx, &log)?,
                _ => self.erase_lines(tx, account, &log, authorship.last_number)?,
            }
        } else if let Some((key, bookmark)) = self.bookmarks.first(tx, account)? {
            self.bookmarks.remove(tx, account, &key)?;
            if key.0 == ChatKind::Direct as u8 {
                self.erase_direct(tx, &Log::new(account, ChatKind::Direct, bookmark.id))?;
            }
        } else if let Some((id, _)) = self.reports.by_player.first(tx, account)? {
            self.reports.remove(tx, id)?;
        } else {
            return self.unmute(tx, account).map(|()| true);
        }
        Ok(false)
    }
}
