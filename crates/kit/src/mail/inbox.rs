//! A player's inbox: the own letters, merged with those to everyone.

use std::cmp::Reverse;

use linkstead::prelude::*;
use serde_json::{Value, json};

use super::attachments::Grants;
use super::records::{Content, EVERYONE, Entry, positions};
use super::{Mail, MailError};
use crate::common::error::{KitError, ensure};
use crate::common::{PlayerData, now_ms, paging};
use crate::hooks::Action;
use crate::messages::{Attachment, Inbox, Letter, Paging};

impl Mail {
    /// Returns a page of a player's letters, newest first.
    pub fn inbox(&self, tx: &mut DbTx, player: &Account, page: &Paging) -> Result<Inbox> {
        let entries = self.entries(tx, player)?;
        self.page(tx, entries, page)
    }

    /// Returns a page of the letters to everyone that have not expired, newest first.
    pub(crate) fn letters_to_everyone(&self, tx: &mut DbTx, page: &Paging) -> Result<Inbox> {
        let mut entries = self.broadcasts.get(tx, &EVERYONE)?.unwrap_or_default().letters.clone();
        entries.retain(|entry| now_ms(tx) < entry.expires_ms);
        entries.sort_by_key(|entry| Reverse((entry.sent_ms, entry.id)));
        self.page(tx, entries, page)
    }

    fn page(&self, tx: &mut DbTx, mut entries: Vec<Entry>, page: &Paging) -> Result<Inbox> {
        let count = self.common.page_size(page.count)?;
        let unread = entries.iter().filter(|entry| !entry.is_read).count() as u32;
        if !page.after.is_empty() {
            let cursor = parse_cursor(&page.after).ok_or(KitError::InvalidCursor)?;
            entries.retain(|entry| (entry.sent_ms, entry.id) < cursor);
        }
        let mut letters = self.letters(tx, &entries[..count.min(entries.len())])?;
        let has_more = paging::fit(&mut letters) || entries.len() > count;
        let last = letters.last().filter(|_| has_more);
        let next = last.map(|last| format!("{}.{}", last.sent_ms, last.id)).unwrap_or_default();
        Ok(Inbox { letters, next, unread })
    }

    /// Marks a letter as read.
    pub fn mark_read(&self, tx: &mut DbTx, player: &Account, letter: u64) -> Result<()> {
        let entry = self.entry(tx, player, letter)?;
        if entry.is_read {
            return Ok(());
        }
        self.save(tx, player, Entry { is_read: true, ..entry })?;
        self.common.action(tx, player, Action::ReadMail { letter })
    }

    /// Grants a letter's attachments through the ledger or [`Hooks::grant`](crate::Hooks::grant), and returns them.
    /// Those that the game cannot grant stay in the letter, for a later claim.
    ///
    /// # Errors
    ///
    /// `UNKNOWN_ATTACHMENT` if the letter has only such attachments.
    pub fn claim(&self, tx: &mut DbTx, player: &Account, letter: u64) -> Result<Vec<Attachment>> {
        let entry = self.entry(tx, player, letter)?;
        ensure(entry.open() != 0, MailError::AlreadyClaimed)?;
        // The hook `grant` may read or change the inbox, so the letter counts as claimed before it runs.
        let claimed = Entry { is_read: true, is_claimed: true, withheld: 0, ..entry };
        self.save(tx, player, claimed)?;
        let Grants { granted, withheld } = self.grant_open(tx, player, &entry)?;
        if withheld != 0 {
            let content = self.contents.get(tx, &letter)?.unwrap_or_default();
            let kinds: Vec<_> = positions(&content.attachments, withheld).map(|(_, it)| &it.kind).collect();
            tracing::warn!(
                letter,
                ?kinds,
                "failed to grant attachments: their kind or amount is invalid; they stay in the letter, so add \
                 them to the catalog, the data tables or the hook `grant`"
            );
            ensure(!granted.is_empty(), MailError::UnknownAttachment)?;
            // The hook's own letters may have displaced this one from a full inbox.
            if self.entries(tx, player)?.iter().any(|it| it.id == letter) {
                self.save(tx, player, Entry { withheld, ..claimed })?;
            }
        }
        self.common.action(tx, player, Action::ClaimMail { letter })?;
        Ok(granted)
    }

    /// Removes a letter from the inbox, unless it has unclaimed attachments that the game can grant.
    pub fn remove(&self, tx: &mut DbTx, player: &Account, letter: u64) -> Result<()> {
        let entry = self.entry(tx, player, letter)?;
        ensure(!self.has_grantable(tx, player, &entry)?, MailError::Unclaimed)?;
        self.recall_from(tx, player, letter)?;
        self.common.action(tx, player, Action::DeleteMail { letter })
    }

    /// Removes a letter from one inbox, even with unclaimed attachments.
    pub fn recall_from(&self, tx: &mut DbTx, player: &Account, letter: u64) -> Result<()> {
        let entry = self.entry(tx, player, letter)?;
        self.save(tx, player, Entry { is_removed: true, ..entry })?;
        self.remove_private(tx, &[entry])
    }

    /// Returns the whole inbox, newest first.
    fn entries(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Entry>> {
        let created_ms = self.profiles.require(tx, player)?.created_ms;
        let mailbox = self.mailboxes.get(tx, player)?.unwrap_or_default();
        let mut entries = mailbox.letters.clone();
        for broadcast in &self.broadcasts.get(tx, &EVERYONE)?.unwrap_or_default().letters {
            if !broadcast.excludes_later || created_ms <= broadcast.sent_ms {
                entries
                    .push(*mailbox.broadcasts.iter().find(|own| own.id == broadcast.id).unwrap_or(broadcast));
            }
        }
        let now = now_ms(tx);
        entries.retain(|entry| !entry.is_removed && now < entry.expires_ms);
        entries.sort_by_key(|entry| Reverse((entry.sent_ms, entry.id)));
        Ok(entries)
    }

    fn entry(&self, tx: &mut DbTx, player: &Account, letter: u64) -> Result<Entry> {
        Ok(self.entries(tx, player)?.into_iter().find(|it| it.id == letter).ok_or(MailError::NoSuchLetter)?)
    }

    fn save(&self, tx: &mut DbTx, player: &Account, entry: Entry) -> Result<()> {
        let broadcasts = self.broadcasts.get(tx, &EVERYONE)?.unwrap_or_default();
        let mailbox = self.mailboxes.get_or_default(tx, player)?;
        // Not by the time of expiry: a provider with a slower clock would then grant the attachments again.
        mailbox
            .broadcasts
            .retain(|own| own.id != entry.id && broadcasts.letters.iter().any(|it| it.id == own.id));
        match mailbox.letters.iter_mut().find(|own| own.id == entry.id) {
            Some(own) => *own = entry,
            None => mailbox.broadcasts.push(entry),
        }
        mailbox.letters.retain(|own| !own.is_removed);
        Ok(())
    }

    fn letters(&self, tx: &mut DbTx, entries: &[Entry]) -> Result<Vec<Letter>> {
        self.contents.prefetch(tx, &entries.iter().map(|entry| entry.id).collect::<Vec<_>>())?;
        let mut letters = Vec::new();
        for &Entry { id, sent_ms, expires_ms, is_read, is_claimed, withheld, .. } in entries {
            // A provider with a faster clock may have removed it.
            let Some(content) = self.contents.get(tx, &id)? else { continue };
            let Content { sender, subject, body, mut attachments } = Content::clone(&content);
            let is_partly_claimed = is_claimed && withheld != 0;
            if is_partly_claimed {
                attachments = positions(&content.attachments, withheld).map(|(_, it)| it.clone()).collect();
            }
            letters.push(Letter {
                id,
                sender,
                subject,
                body,
                attachments,
                sent_ms,
                expires_ms,
                is_read,
                is_claimed: is_claimed && !is_partly_claimed,
            });
        }
        Ok(letters)
    }
}

/// Returns the time and the id of the previous page's last letter.
fn parse_cursor(cursor: &str) -> Option<(u64, u64)> {
    let (sent_ms, id) = cursor.split_once('.')?;
    Some((sent_ms.parse().ok()?, id.parse().ok()?))
}

impl PlayerData for Mail {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let entries = self.entries(tx, account)?;
        Ok(json!(self.letters(tx, &entries)?))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        let mailbox = self.mailboxes.get(tx, account)?.unwrap_or_default();
        self.remove_private(tx, &mailbox.letters)?;
        self.mailboxes.remove(tx, account)?;
        Ok(true)
    }
}
