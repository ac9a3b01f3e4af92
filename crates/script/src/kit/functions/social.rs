//! The functions of mail, friends, guilds, parties and chat.

use std::time::Duration;

use linkstead_kit::mail::Everyone;
use linkstead_kit::messages::{
    Attachment, ChatHistory, Conversation, ConversationPage, EditGuild, FoundGuild, FriendList, FriendPage,
    Guild, GuildMemberPage, GuildPage, GuildRank, Inbox, LineId, Mute, NameSearch, OwnGuild, OwnParty, Party,
    ReadHistory,
};
use linkstead_kit::prelude::{Account, Draft};

use super::{functions, page, scan};
use crate::kit::convert::Millis;

functions! {
    kit, tx;

    /// Returns the letter's ID.
    "mail.send"(players: Vec<Account>, letter: Draft) -> u64 = kit.mail()?.send(tx, &players, &letter);
    /// Withdraws a letter to everyone. Claimed goods stay granted.
    "mail.recall"(letter: u64) -> () = kit.mail()?.recall(tx, letter);
    /// Removes a letter from one inbox, even with unclaimed goods.
    "mail.recallFrom"(player: Account, letter: u64) -> () = kit.mail()?.recall_from(tx, &player, letter);
    /// Sends a letter to all present players, and with `includesLater` also to those who sign up before it expires.
    "mail.sendToEveryone"(letter: Draft, includes_later: Option<bool>) -> u64 = {
        let everyone = if includes_later == Some(true) { Everyone::IncludingLater } else { Everyone::Existing };
        kit.mail()?.send_to_everyone(tx, everyone, &letter)
    };
    /// Returns a page of a player's letters, newest first.
    "mail.inbox"(player: Account, after: Option<String>) -> Inbox = kit.mail()?.inbox(tx, &player, &page(after));
    /// Marks a letter as read.
    "mail.markRead"(player: Account, letter: u64) -> () = kit.mail()?.mark_read(tx, &player, letter);
    /// Grants a letter's attachments, and returns them.
    "mail.claim"(player: Account, letter: u64) -> Vec<Attachment> = kit.mail()?.claim(tx, &player, letter);
    /// Removes a letter from an inbox, unless it has unclaimed goods.
    "mail.remove"(player: Account, letter: u64) -> () = kit.mail()?.remove(tx, &player, letter);

    /// Returns whether both have accepted.
    "friends.areFriends"(player: Account, other: Account) -> bool = kit.friends()?.are_friends(tx, &player, &other);
    /// Returns whether `player` has blocked `other`.
    "friends.hasBlocked"(player: Account, other: Account) -> bool = kit.friends()?.has_blocked(tx, &player, &other);
    /// Returns a player's friends.
    "friends.accounts"(player: Account) -> Vec<Account> = kit.friends()?.accounts(tx, &player);
    /// Returns whether the two are friends now.
    "friends.request"(player: Account, other: Account) -> bool = kit.friends()?.request(tx, &player, &other);
    /// Accepts the request of `other`.
    "friends.accept"(player: Account, other: Account) -> () = kit.friends()?.accept(tx, &player, &other);
    /// Ends a friendship.
    "friends.remove"(player: Account, other: Account) -> () = kit.friends()?.remove(tx, &player, &other);
    /// Blocks `other`.
    "friends.block"(player: Account, other: Account) -> () = kit.friends()?.block(tx, &player, &other);
    /// Ends a block.
    "friends.unblock"(player: Account, other: Account) -> () = kit.friends()?.unblock(tx, &player, &other);
    /// Removes the request of `other`.
    "friends.decline"(player: Account, other: Account) -> () = kit.friends()?.decline(tx, &player, &other);
    /// Returns a page of one of a player's lists.
    "friends.list"(player: Account, list: FriendList, after: Option<String>) -> FriendPage =
        kit.friends()?.list(tx, &player, list, &page(after));

    /// Returns a guild by its ID.
    "guilds.get"(guild: u64) -> Option<Guild> = kit.guilds()?.get(tx, guild);
    /// Returns the ID of a player's guild.
    "guilds.guildOf"(player: Account) -> Option<u64> = kit.guilds()?.guild_of(tx, &player);
    /// Returns a guild's members.
    "guilds.accounts"(guild: u64) -> Vec<Account> = kit.guilds()?.accounts(tx, guild);
    /// Founds a guild that this player leads.
    "guilds.found"(player: Account, name: String) -> Guild = kit.guilds()?.found(tx, &player, &FoundGuild::default().with_name(name));
    /// Adds a player without an application.
    "guilds.addMember"(guild: u64, player: Account) -> () = kit.guilds()?.add_member(tx, guild, &player);
    /// Takes a player out of their guild.
    "guilds.leave"(player: Account) -> () = kit.guilds()?.leave(tx, &player);
    /// Sets the game's text of a guild, which all players can read.
    "guilds.setData"(guild: u64, data: String) -> () = kit.guilds()?.set_data(tx, guild, &data);
    /// Sets a guild's limit of members.
    "guilds.setMembersMax"(guild: u64, count: u32) -> () = kit.guilds()?.set_members_max(tx, guild, count);
    /// Returns a player's guild, rank, invitations and applications.
    "guilds.own"(player: Account) -> OwnGuild = kit.guilds()?.own(tx, &player);
    /// Scans for the guilds whose names begin with a text.
    "guilds.search"(prefix: String, after: Option<String>) -> GuildPage = {
        let search = NameSearch::default().with_prefix(prefix).with_page(page(after));
        scan(kit, tx, format!("guilds {search:?}"), async move |kit| kit.guilds()?.search(&search).await)
    };
    /// Returns a page of the members, with their names and ranks.
    "guilds.members"(guild: u64, after: Option<String>) -> GuildMemberPage = kit.guilds()?.members(tx, guild, &page(after));
    /// The same for the players who have applied.
    "guilds.applicants"(guild: u64, after: Option<String>) -> GuildMemberPage = kit.guilds()?.applicants(tx, guild, &page(after));
    /// The same for the players who are barred.
    "guilds.barred"(guild: u64, after: Option<String>) -> GuildMemberPage = kit.guilds()?.barred(tx, guild, &page(after));
    /// Joins a guild that is open or has invited the player, and otherwise applies. Returns whether the player is a member.
    "guilds.join"(player: Account, guild: u64) -> bool = kit.guilds()?.join(tx, &player, guild);
    /// Withdraws an application, or declines an invitation.
    "guilds.decline"(player: Account, guild: u64) -> () = kit.guilds()?.decline(tx, &player, guild);
    /// Invites `other`. In this and the following functions, the rank of `player` must permit it.
    "guilds.invite"(player: Account, other: Account) -> () = kit.guilds()?.invite(tx, &player, &other);
    /// Makes an applicant a member.
    "guilds.approve"(player: Account, other: Account) -> () = kit.guilds()?.approve(tx, &player, &other);
    /// Removes the application or invitation of `other`.
    "guilds.reject"(player: Account, other: Account) -> () = kit.guilds()?.reject(tx, &player, &other);
    /// Removes a member of a lower rank.
    "guilds.kick"(player: Account, other: Account) -> () = kit.guilds()?.kick(tx, &player, &other);
    /// Keeps `other` out of the guild. A guild can bar up to `game.kit.guilds.barred_max` players.
    "guilds.bar"(player: Account, other: Account) -> () = kit.guilds()?.bar(tx, &player, &other);
    /// Lifts a bar.
    "guilds.unbar"(player: Account, other: Account) -> () = kit.guilds()?.unbar(tx, &player, &other);
    /// Changes the name, the description or the access: 0 is open, 1 by application, and 2 by invitation.
    "guilds.edit"(player: Account, changes: EditGuild) -> Guild = kit.guilds()?.edit(tx, &player, &changes);
    /// Replaces the ranks, lowest first.
    "guilds.setRanks"(player: Account, ranks: Vec<GuildRank>) -> () = kit.guilds()?.set_ranks(tx, &player, &ranks);
    /// Gives a member the rank with this `id`.
    "guilds.assignRank"(player: Account, other: Account, rank_id: u32) -> () =
        kit.guilds()?.assign_rank_by_id(tx, &player, &other, rank_id);
    /// Makes another member the leader.
    "guilds.transfer"(player: Account, other: Account) -> () = kit.guilds()?.transfer(tx, &player, &other);
    /// Ends the guild. Its goods stay with the holder `{ guild }` until the game moves them.
    "guilds.disband"(player: Account) -> () = kit.guilds()?.disband(tx, &player);

    /// Returns a party by its ID.
    "parties.get"(party: u64) -> Option<Party> = kit.parties()?.get(tx, party);
    /// Returns the ID of a player's party.
    "parties.partyOf"(player: Account) -> Option<u64> = kit.parties()?.party_of(tx, &player);
    /// Returns a party's members, the leader first.
    "parties.accounts"(party: u64) -> Vec<Account> = kit.parties()?.accounts(tx, party);
    /// Returns a player's party and invitations.
    "parties.own"(player: Account) -> OwnParty = kit.parties()?.own(tx, &player);
    /// Creates a party that this player leads, and returns its ID.
    "parties.create"(player: Account) -> u64 = kit.parties()?.create(tx, &player);
    /// Invites `other` to the party that the player leads.
    "parties.invite"(player: Account, other: Account) -> () = kit.parties()?.invite(tx, &player, &other);
    /// Accepts an invitation.
    "parties.join"(player: Account, party: u64) -> () = kit.parties()?.join(tx, &player, party);
    /// Removes an invitation.
    "parties.decline"(player: Account, party: u64) -> () = kit.parties()?.decline(tx, &player, party);
    /// Takes a player out of their party.
    "parties.leave"(player: Account) -> () = kit.parties()?.leave(tx, &player);
    /// Removes a member from the party that the player leads.
    "parties.kick"(player: Account, other: Account) -> () = kit.parties()?.kick(tx, &player, &other);
    /// Makes another member the leader.
    "parties.transfer"(player: Account, other: Account) -> () = kit.parties()?.transfer(tx, &player, &other);
    /// Starts a ready check. With a queue, the party enters it once all are ready.
    "parties.startCheck"(player: Account, queue: Option<String>) -> () =
        kit.parties()?.start_check(tx, &player, &queue.unwrap_or_default());
    /// Answers the ready check.
    "parties.setReady"(player: Account, is_ready: bool) -> () = kit.parties()?.set_ready(tx, &player, is_ready);

    /// Posts a line of the game itself to a room, guild or party. Its `account` and `name` are empty.
    "chat.announce"(to: Conversation, text: String) -> LineId = kit.chat()?.announce(tx, &to, &text);
    /// Posts a line as a player, who must be in the conversation. Mutes and the hook `filter` apply.
    "chat.send"(player: Account, to: Conversation, text: String) -> LineId = kit.chat()?.send(tx, &player, &to, &text);
    /// Returns lines of a conversation that the player is in; without a range, the latest.
    "chat.history"(player: Account, conversation: Conversation, range: Option<ReadHistory>) -> ChatHistory =
        kit.chat()?.history(tx, &player, &range.unwrap_or_default().with_conversation(conversation));
    /// Returns a page of a player's conversations, with their unread lines.
    "chat.conversations"(player: Account, after: Option<String>) -> ConversationPage =
        kit.chat()?.conversations(tx, &player, &page(after));
    /// Makes a player a member of a room, also in later sessions.
    "chat.joinRoom"(player: Account, room: String) -> Conversation = kit.chat()?.join_room(tx, &player, &room);
    /// Takes a player out of a room.
    "chat.leave"(player: Account, conversation: Conversation) -> () = kit.chat()?.leave(tx, &player, &conversation);
    /// Deletes a line for all its readers. The conversation and the number are as `reader` sees them.
    "chat.removeLine"(reader: Account, conversation: Conversation, line: u64) -> () =
        kit.chat()?.remove_line(tx, &reader, &conversation, line);
    /// Refuses a player's lines for milliseconds, or a time such as "1h". The player can read the reason.
    "chat.mute"(player: Account, length: Millis, reason: String) -> () =
        kit.chat()?.mute(tx, &player, Duration::from_millis(length.0), &reason);
    /// Ends a mute.
    "chat.unmute"(player: Account) -> () = kit.chat()?.unmute(tx, &player);
    /// Returns the mute that applies now.
    "chat.muted"(player: Account) -> Option<Mute> = kit.chat()?.muted(tx, &player);
}
