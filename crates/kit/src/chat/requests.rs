//! The client requests of chat.

use linkstead::prelude::*;

use super::{Chat, ChatError};
use crate::messages::{
    ChatHistory, Conversation, ConversationPage, DisplayName, Empty, LineDeleted, LineId, LineSent, Mute,
    Paging, ReadHistory, ReportLine, SendLine,
};

/// The module `Chat`.
pub struct ChatRequests(Chat);

impl ChatRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Chat::open(setup).map(Self)
    }
}

#[module(
    id = 11240,
    name = "Chat",
    choice = "hash_account",
    movable,
    pushes(LineSent, LineDeleted),
    errors(ChatError)
)]
impl ChatRequests {
    /// A page of the player's conversations, with their unread counts.
    #[view]
    fn conversations(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<ConversationPage> {
        player.limit_rate(self.0.common.settings.chat.unread_interval.0);
        self.0.conversations(tx, player.account(), &page)
    }

    /// A conversation's latest lines, those before a number, or those after one.
    #[view]
    fn history(&self, tx: &mut DbTx, player: &Subscriber, request: ReadHistory) -> Result<ChatHistory> {
        self.0.history(tx, player.account(), &request)
    }

    /// The player's mute, which is empty if there is none.
    #[view]
    fn muted(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<Mute> {
        Ok(self.0.muted(tx, player.account())?.unwrap_or_default())
    }

    /// Sends a line. The connected readers get the push `LineSent`.
    #[handler(once = "request_id")]
    async fn send(&self, tx: &mut Tx, request: SendLine) -> Result<LineId> {
        let player = tx.account().clone();
        self.0.send(tx, &player, &request.conversation.unwrap_or_default(), &request.text)
    }

    /// Marks a conversation as read up to a line.
    #[handler]
    async fn mark_read(&self, tx: &mut Tx, request: LineId) -> Result<()> {
        let player = tx.account().clone();
        self.0.mark_read(tx, &player, &request.conversation.unwrap_or_default(), request.number)
    }

    /// Joins the room with this name, and returns its conversation.
    #[handler]
    async fn join_room(&self, tx: &mut Tx, room: DisplayName) -> Result<Conversation> {
        let player = tx.account().clone();
        self.0.join_room(tx, &player, &room.name)
    }

    /// Leaves a room, or removes a direct conversation from the list.
    #[handler]
    async fn leave(&self, tx: &mut Tx, conversation: Conversation) -> Result<()> {
        let player = tx.account().clone();
        self.0.leave(tx, &player, &conversation)
    }

    /// Deletes a line. Only for the leader of the party, or a member who may moderate the guild.
    #[handler]
    async fn delete_line(&self, tx: &mut Tx, request: LineId) -> Result<()> {
        let player = tx.account().clone();
        self.0.delete_line(tx, &player, &request.conversation.unwrap_or_default(), request.number)
    }

    /// Reports a line to the moderators.
    #[handler]
    async fn report(&self, tx: &mut Tx, request: ReportLine) -> Result<()> {
        let player = tx.account().clone();
        self.0.report(tx, &player, &request).map(drop)
    }
}
