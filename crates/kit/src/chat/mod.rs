//! Direct, guild, party and room chat, with numbered history, unread counts and moderation.

mod bookmarks;
mod groups;
mod moderation;
mod part;
mod personal;
pub(crate) mod records;
mod requests;
mod retention;
mod support;

use std::sync::Arc;

use linkstead::collections::{OrderedMap, Queue};
use linkstead::prelude::*;
use linkstead::requests::Push;
use linkstead::scheduling::Timer;
use linkstead::transactions::AutoKey;

pub(crate) use self::bookmarks::ChatSessions;
use self::groups::Groups;
use self::moderation::Reports;
pub use self::records::Report;
use self::records::{Authorship, Bookmark, Line, Log, LogKey, MuteRecord};
pub use self::requests::ChatRequests;
use self::retention::{Sweep, Sweeps};
use crate::common::error::{KitError, continue_after_miss, ensure};
use crate::common::{Common, account, known, millis, now_ms, paging, text};
use crate::hooks::{Action, TextKind};
use crate::messages::{ChatHistory, ChatKind, ChatLine, Conversation, LineId, LineSent, ReadHistory};
use crate::profiles::Profiles;

/// A channel's name has at most 128 bytes, including its prefix.
const ROOM_BYTES_MAX: usize = 120;

/// The errors of the module `Chat`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum ChatError {
    /// The player is not in this room, guild or party.
    NotInConversation = 1_124_001,
    /// The player is muted; the view `muted` has the reason and the end.
    Muted = 1_124_002,
    /// The line does not exist, has expired or is deleted.
    NoSuchLine = 1_124_003,
    /// The player is in too many rooms; leave one first.
    TooManyRooms = 1_124_004,
    /// The report does not exist or has expired.
    NoSuchReport = 1_124_005,
}

/// Sends, reads and moderates chat. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::chat::Chat;
/// use linkstead_kit::messages::Conversation;
///
/// fn call_for_help(chat: &Chat, tx: &mut DbTx, player: &Account) -> Result<()> {
///     chat.send(tx, player, &Conversation::guild(), "Our castle is under attack!")?;
///     Ok(())
/// }
/// ```
#[derive(Clone)]
pub struct Chat {
    common: Arc<Common>,
    profiles: Profiles,
    groups: Groups,
    lines: Queue<LogKey, Line>,
    bookmarks: OrderedMap<Account, (u8, String), Bookmark>,
    authors: OrderedMap<Account, LogKey, Authorship>,
    sweeps: Sweeps,
    mutes: Table<Account, MuteRecord>,
    pub(crate) reports: Reports,
    report_ids: AutoKey,
    report_expiry: Timer<u64>,
}

impl Chat {
    /// Returns the handle. Fails without [`Kit::chat`](crate::Kit::chat).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let reports = Reports { table: setup.table()?, by_player: setup.ordered_map()? };
            Ok(Self {
                common: Common::open_for(setup, "chat")?,
                profiles: Profiles::open(setup)?,
                groups: Groups::open(setup)?,
                lines: setup.queue()?,
                bookmarks: setup.ordered_map()?,
                authors: setup.ordered_map()?,
                sweeps: retention::open(setup)?,
                mutes: setup.table()?,
                reports: reports.clone(),
                report_ids: setup.auto_key("kit_report")?,
                report_expiry: setup
                    .timer("kit_report_expiry", move |tx, it| reports.remove(tx, it.message))?,
            })
        })
    }

    /// Stores a player's line and pushes it to the connected readers, including its sender. For the sender, the
    /// conversation then counts as read.
    pub fn send(
        &self,
        tx: &mut DbTx,
        player: &Account,
        conversation: &Conversation,
        text: &str,
    ) -> Result<LineId> {
        let log = self.readable_log(tx, player, conversation)?;
        // Its cache miss is returned later, so that it is fetched with those of the line.
        let muted = self.muted(tx, player);
        ensure(!matches!(muted, Ok(Some(_))), ChatError::Muted)?;

        let text = text::prose(text, &(1..=self.common.settings.chat.text_max))?;
        let text = self.common.hooks()?.filter(tx, player, TextKind::ChatLine, text)?;
        let mut line = Line { account: player.to_string(), text, sent_ms: now_ms(tx), mirror_number: None };
        if log.kind() == ChatKind::Direct {
            let recipient = account(&log.id)?;
            if self.profiles.reaches(tx, player, &recipient)? {
                self.touch(tx, &recipient, &log.mirror(), 0)?;
                line.mirror_number = Some(self.lines.last_number(tx, &log.key())? + 1);
                line.mirror_number = Some(self.append(tx, player, &log.mirror(), &line)?);
            }
        }
        let number = self.append(tx, player, &log, &line)?;
        self.touch(tx, player, &log, number)?;
        muted?;

        let conversation = log.conversation();
        self.common.action(tx, player, Action::SendLine { conversation: &conversation, text: &line.text })?;
        Ok(LineId { conversation: Some(conversation), number })
    }

    /// Stores a line of the game itself, and pushes it to the connected readers. Its `account` and `name` are empty, and no
    /// hook runs. An erasure keeps it.
    ///
    /// # Errors
    ///
    /// `NOT_IN_CONVERSATION` unless the conversation is a room, or has the id of a guild or party that exists.
    pub fn announce(&self, tx: &mut DbTx, conversation: &Conversation, text: &str) -> Result<LineId> {
        let id = match known(conversation.kind)? {
            ChatKind::Room => room_id(&conversation.id)?,
            ChatKind::Direct => return Err(ChatError::NotInConversation.into()),
            ChatKind::Guild | ChatKind::Party => group_id(&conversation.id)?,
        };
        let log = Log { kind: conversation.kind, id, owner: String::new() };
        ensure(!log.is_group() || !self.groups.members(tx, &log)?.is_empty(), ChatError::NotInConversation)?;

        let limits = &self.common.settings.chat;
        let text = text::prose(text, &(1..=limits.text_max))?;
        let line = Line { text, sent_ms: now_ms(tx), ..Line::default() };
        let number = self.lines.push_capped(tx, &log.key(), line.clone(), limits.lines_kept)?;
        self.sweeps.of_log.start(tx, &log)?;

        self.push_line(tx, &log, number, &line)?;
        Ok(LineId { conversation: Some(log.conversation()), number })
    }

    /// Returns a page of a conversation that the player is in. Its numbers have no gaps; if the first is not the one
    /// after `after`, the lines in between are no longer kept.
    pub fn history(&self, tx: &mut DbTx, player: &Account, request: &ReadHistory) -> Result<ChatHistory> {
        let log = self.readable_log(tx, player, &request.conversation.clone().unwrap_or_default())?;
        self.read(tx, &log, request)
    }

    pub(crate) fn read(&self, tx: &mut DbTx, log: &Log, request: &ReadHistory) -> Result<ChatHistory> {
        let count = self.common.page_size(request.count)?;
        let page = match request.after {
            Some(after) => self.lines.page(tx, &log.key(), Some(after), count)?,
            None => self.lines.page_rev(tx, &log.key(), Some(request.before).filter(|it| *it > 0), count)?,
        };
        let authors: Vec<_> =
            page.entries.iter().filter_map(|(_, line)| account(&line.account).ok()).collect();
        self.profiles.table.prefetch(tx, &authors)?;
        let lines = page.entries.iter().map(|(number, line)| self.describe(tx, *number, line));
        let mut lines = lines.collect::<Result<Vec<_>>>()?;
        let has_more = paging::fit(&mut lines) || page.next.is_some();
        lines.sort_by_key(|line| line.number);
        Ok(ChatHistory { lines, has_more })
    }

    fn append(&self, tx: &mut DbTx, author: &Account, log: &Log, line: &Line) -> Result<u64> {
        let limits = &self.common.settings.chat;
        self.profiles.require(tx, author)?;
        let number = self.lines.push_capped(tx, &log.key(), line.clone(), limits.lines_kept)?;

        // An author that is not cached counts as new in this attempt, so that the timer's grant comes in the same round.
        continue_after_miss(self.authors.prefetch_owners_mut(tx, std::slice::from_ref(author)))?;
        let before = self.authors.insert(tx, author, &log.key(), Authorship { last_number: number });
        if continue_after_miss(before)?.is_none() {
            self.sweeps.of_author.schedule(
                tx,
                limits.retention.0,
                Sweep { author: author.to_string(), log: log.clone() },
            )?;
        }
        self.push_line(tx, log, number, line).map(|()| number)
    }

    fn push_line(&self, tx: &mut DbTx, log: &Log, number: u64, line: &Line) -> Result<()> {
        let push =
            LineSent { conversation: Some(log.conversation()), line: Some(self.describe(tx, number, line)?) };
        self.push(tx, log, &push)
    }

    fn push(&self, tx: &mut DbTx, log: &Log, push: &impl Push) -> Result<()> {
        let readers = match log.kind() {
            ChatKind::Room => return self.common.presence.publish(tx, &channel(&log.id), push),
            ChatKind::Direct => vec![account(&log.owner)?],
            // Not a channel, which a kicked member could still receive for a moment.
            ChatKind::Guild | ChatKind::Party => self.groups.members(tx, log)?,
        };
        self.common.presence.push_all(tx, readers, push).map(drop)
    }

    /// A line that has expired but is still stored appears as deleted.
    fn describe(&self, tx: &mut DbTx, number: u64, line: &Line) -> Result<ChatLine> {
        let Line { account: author, text, sent_ms, .. } = line.clone();
        let is_blank = author.is_empty() && text.is_empty();
        if is_blank || sent_ms + millis(self.common.settings.chat.retention.0) <= now_ms(tx) {
            return Ok(ChatLine { number, sent_ms, is_deleted: true, ..ChatLine::default() });
        }
        if author.is_empty() {
            return Ok(ChatLine { number, text, sent_ms, ..ChatLine::default() });
        }

        let name = self.profiles.get(tx, &account(&author)?)?.unwrap_or_default().name;
        Ok(ChatLine { number, account: author, name, text, sent_ms, is_deleted: false })
    }

    /// Returns the log that a player means, whether or not the player is in the conversation.
    pub(crate) fn log(&self, tx: &mut DbTx, player: &Account, conversation: &Conversation) -> Result<Log> {
        let kind = known(conversation.kind)?;
        let id = match kind {
            ChatKind::Room => room_id(&conversation.id)?,
            ChatKind::Direct => account(&conversation.id)?.to_string(),
            _ if conversation.id.is_empty() => {
                return Ok(self.groups.log_of(tx, player, kind)?.ok_or(ChatError::NotInConversation)?);
            }
            _ => group_id(&conversation.id)?,
        };
        Ok(Log::new(player, kind, id))
    }

    fn readable_log(&self, tx: &mut DbTx, player: &Account, conversation: &Conversation) -> Result<Log> {
        let log = self.log(tx, player, conversation)?;
        let is_member = match log.kind() {
            ChatKind::Direct => true,
            ChatKind::Room => self.bookmarks.contains(tx, player, &log.bookmark())?,
            kind => self.groups.log_of(tx, player, kind)?.as_ref() == Some(&log),
        };
        ensure(is_member, ChatError::NotInConversation).map(|()| log)
    }
}

impl Conversation {
    /// Selects a room, by its name in any case.
    pub fn room(name: &str) -> Self {
        Self::default().with_kind(ChatKind::Room).with_id(name)
    }

    /// Selects the conversation with another player.
    pub fn direct(account: impl ToString) -> Self {
        Self::default().with_kind(ChatKind::Direct).with_id(account)
    }

    /// Selects the player's guild.
    pub fn guild() -> Self {
        Self::default().with_kind(ChatKind::Guild)
    }

    /// Selects the player's party.
    pub fn party() -> Self {
        Self::default().with_kind(ChatKind::Party)
    }
}

fn room_id(name: &str) -> Result<String> {
    let room = text::fold(&text::name(name, &(1..=ROOM_BYTES_MAX))?);
    ensure(room.len() <= ROOM_BYTES_MAX, KitError::TextTooLong)?;
    // Clients send this form back, so it must be valid too.
    text::name(&room, &(1..=ROOM_BYTES_MAX))
}

fn group_id(id: &str) -> Result<String> {
    Ok(id.parse::<u64>().map_err(|_| ChatError::NotInConversation)?.to_string())
}

fn channel(room: &str) -> String {
    format!("kit/{room}")
}
