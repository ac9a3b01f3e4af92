//! A player's list of conversations, with room memberships and unread counts.

use std::ops::Bound;

use linkstead::collections::RANGE_ENTRIES_MAX;
use linkstead::players::{SessionHooks, SessionInfo};
use linkstead::prelude::*;

use super::records::{Bookmark, Log};
use super::{Chat, ChatError, channel};
use crate::common::error::{KitError, ensure};
use crate::common::{account, known, now_ms, text};
use crate::hooks::Action;
use crate::messages::{ChatKind, Conversation, ConversationPage, ConversationSummary, Paging};

/// Each summary reads several records, and a view may read 1,000.
const SUMMARIES_MAX: usize = 100;

impl Chat {
    /// Makes the player a member of a room, also in later sessions. Any name is a room; refuse
    /// [`Action::JoinRoom`] to restrict them.
    pub fn join_room(&self, tx: &mut DbTx, player: &Account, name: &str) -> Result<Conversation> {
        let name = text::name(name, &(1..=self.common.settings.name_max))?;
        let log = self.log(tx, player, &Conversation::room(&name))?;
        if !self.bookmarks.contains(tx, player, &log.bookmark())? {
            let count = self.bookmarks_of(tx, player, ChatKind::Room)?.len();
            ensure(count < self.common.settings.chat.rooms_max, ChatError::TooManyRooms)?;
            self.touch(tx, player, &log, 0)?;
            self.common.presence.join(tx, player, &channel(&log.id))?;
            self.common.action(tx, player, Action::JoinRoom { room: &log.id })?;
        }
        Ok(log.conversation())
    }

    /// Leaves a room, or removes a direct conversation from the list until its next line.
    pub fn leave(&self, tx: &mut DbTx, player: &Account, conversation: &Conversation) -> Result<()> {
        let log = self.log(tx, player, conversation)?;
        ensure(!log.is_group(), KitError::NotPermitted)?;
        if self.bookmarks.remove(tx, player, &log.bookmark())?.is_some() && log.kind() == ChatKind::Room {
            self.common.presence.leave(tx, player, &channel(&log.id))?;
            self.common.action(tx, player, Action::LeaveRoom { room: &log.id })?;
        }
        Ok(())
    }

    /// Marks the lines up to `number` as read. The mark never moves back.
    pub fn mark_read(
        &self,
        tx: &mut DbTx,
        player: &Account,
        conversation: &Conversation,
        number: u64,
    ) -> Result<()> {
        let log = self.readable_log(tx, player, conversation)?;
        ensure(number <= self.lines.last_number(tx, &log.key())?, ChatError::NoSuchLine)?;
        if number == 0 { Ok(()) } else { self.touch(tx, player, &log, number) }
    }

    /// Returns a page of the player's rooms and direct conversations. The first page also has the guild and party.
    pub fn conversations(&self, tx: &mut DbTx, player: &Account, page: &Paging) -> Result<ConversationPage> {
        let count = self.common.page_size(page.count)?.min(SUMMARIES_MAX);
        let mut logs = Vec::new();
        let start = if page.after.is_empty() {
            logs.extend(self.groups.log_of(tx, player, ChatKind::Guild)?);
            logs.extend(self.groups.log_of(tx, player, ChatKind::Party)?);
            Bound::Unbounded
        } else {
            Bound::Excluded(parse_cursor(&page.after).ok_or(KitError::InvalidCursor)?)
        };
        let end = Bound::Excluded((ChatKind::Guild as u8, String::new()));
        let page = self.bookmarks.range(tx, player, (start, end), count)?;
        for ((kind, id), _) in page.entries {
            logs.push(Log::new(player, known(kind.into())?, id));
        }
        let conversations = tx.each(&logs, |tx, log| self.summary(tx, player, log))?;
        let next = page.next.map(|(kind, id)| format!("{kind}.{id}")).unwrap_or_default();
        Ok(ConversationPage { conversations, next })
    }

    fn summary(&self, tx: &mut DbTx, player: &Account, log: &Log) -> Result<ConversationSummary> {
        let read_number = self.bookmark(tx, player, log)?.map_or(0, |bookmark| bookmark.read_number);
        let last_number = self.lines.last_number(tx, &log.key())?;
        let unread = last_number.saturating_sub(read_number).min(self.lines.len(tx, &log.key())?) as u32;
        let name = match log.kind() {
            ChatKind::Room => log.id.clone(),
            ChatKind::Direct => self.profiles.get(tx, &account(&log.id)?)?.unwrap_or_default().name,
            ChatKind::Guild | ChatKind::Party => String::new(),
        };
        Ok(ConversationSummary {
            conversation: Some(log.conversation()),
            name,
            last_number,
            read_number,
            unread,
        })
    }

    /// Adds a conversation to the player's list, and moves its mark to at least `read_number`. In a room or direct
    /// conversation that is new in the list, the earlier lines count as read.
    pub(super) fn touch(&self, tx: &mut DbTx, player: &Account, log: &Log, read_number: u64) -> Result<()> {
        self.profiles.require(tx, player)?;
        let before = match self.bookmark(tx, player, log)? {
            Some(bookmark) => bookmark.read_number,
            None if log.is_group() => 0,
            None => {
                if log.kind() == ChatKind::Direct {
                    self.evict_direct(tx, player)?;
                }
                self.lines.last_number(tx, &log.key())?
            }
        };
        let bookmark =
            Bookmark { id: log.id.clone(), read_number: before.max(read_number), used_ms: now_ms(tx) };
        Ok(self.bookmarks.insert(tx, player, &log.bookmark(), bookmark).map(drop)?)
    }

    /// Refusing a new conversation instead would let strangers fill a player's list.
    fn evict_direct(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        let all = self.bookmarks_of(tx, player, ChatKind::Direct)?;
        if all.len() >= self.common.settings.chat.direct_max
            && let Some(oldest) = all.into_iter().min_by_key(|bookmark| bookmark.used_ms)
        {
            self.bookmarks.remove(tx, player, &(ChatKind::Direct as u8, oldest.id))?;
        }
        Ok(())
    }

    fn bookmark(&self, tx: &mut DbTx, player: &Account, log: &Log) -> Result<Option<Bookmark>> {
        Ok(self.bookmarks.get(tx, player, &log.bookmark())?.filter(|bookmark| bookmark.id == log.id))
    }

    pub(super) fn bookmarks_of(
        &self,
        tx: &mut DbTx,
        player: &Account,
        kind: ChatKind,
    ) -> Result<Vec<Bookmark>> {
        let keys = (kind as u8, String::new())..(kind as u8 + 1, String::new());
        Ok(self.bookmarks.range(tx, player, keys, RANGE_ENTRIES_MAX)?.into_iter().map(|(_, it)| it).collect())
    }
}

fn parse_cursor(cursor: &str) -> Option<(u8, String)> {
    let (kind, id) = cursor.split_once('.').filter(|_| cursor.len() <= text::FOLDED_BYTES_MAX)?;
    Some((kind.parse().ok().filter(|kind| *kind < ChatKind::Guild as u8)?, id.to_owned()))
}

/// Adds each new session to the channels of its player's rooms.
pub(crate) struct ChatSessions(Chat);

impl ChatSessions {
    pub fn open(setup: &Setup) -> Result<Self> {
        Chat::open(setup).map(Self)
    }
}

impl SessionHooks for ChatSessions {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        let rooms = self.0.bookmarks_of(tx, &session.account, ChatKind::Room)?;
        tx.each(rooms, |tx, room| self.0.common.presence.join(tx, session, &channel(&room.id))).map(drop)
    }
}
