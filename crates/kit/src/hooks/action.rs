//! The actions of players, as the hooks receive them.

use linkstead::prelude::*;

/// An action of a player. `other` is the player whom it affects.
#[derive(Debug, Clone, Copy, PartialEq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant is named after its request")]
pub enum Action<'a> {
    /// The account's first login has created its profile.
    SignUp,
    /// A credential is valid. A resumed session does not log in again.
    LogIn {
        method: &'a str,
    },
    Link {
        method: &'a str,
    },
    Unlink {
        method: &'a str,
    },
    RevokeDevice {
        id: u32,
    },
    ChangePassword,
    VerifyEmail,
    /// The player has confirmed a new email address, which replaces the login name.
    ChangeEmail,
    Rename {
        name: &'a str,
    },
    RequestErasure,
    CancelErasure,
    RequestFriend {
        other: &'a Account,
    },
    /// The player has accepted a request, or two requests have crossed.
    AddFriend {
        other: &'a Account,
    },
    DeclineFriend {
        other: &'a Account,
    },
    /// The player has ended a friendship or withdrawn a request.
    RemoveFriend {
        other: &'a Account,
    },
    Block {
        other: &'a Account,
    },
    Unblock {
        other: &'a Account,
    },
    FoundGuild {
        guild: u64,
    },
    /// The player has changed the guild's texts, access or ranks.
    EditGuild {
        guild: u64,
    },
    ApplyToGuild {
        guild: u64,
    },
    InviteToGuild {
        guild: u64,
        other: &'a Account,
    },
    /// The application or invitation of `other`, who may be the player, is removed.
    RejectFromGuild {
        guild: u64,
        other: &'a Account,
    },
    /// The player has become a member in any way, also by founding the guild.
    JoinGuild {
        guild: u64,
    },
    /// The player has left, was kicked or is being erased.
    LeaveGuild {
        guild: u64,
    },
    KickFromGuild {
        guild: u64,
        other: &'a Account,
    },
    /// It follows the `KickFromGuild` of a member.
    BarFromGuild {
        guild: u64,
        other: &'a Account,
    },
    UnbarFromGuild {
        guild: u64,
        other: &'a Account,
    },
    AssignRank {
        guild: u64,
        other: &'a Account,
        rank: u32,
    },
    /// The player has become the leader, by a transfer or by succession.
    LeadGuild {
        guild: u64,
    },
    /// The guild is gone. Its remaining members get no `LeaveGuild`.
    DisbandGuild {
        guild: u64,
    },
    InviteToParty {
        party: u64,
        other: &'a Account,
    },
    DeclineParty {
        party: u64,
    },
    /// The player has become a member, also by creating the party.
    JoinParty {
        party: u64,
    },
    /// The player has left, was kicked or has logged out.
    LeaveParty {
        party: u64,
    },
    KickFromParty {
        party: u64,
        other: &'a Account,
    },
    TransferParty {
        party: u64,
        other: &'a Account,
    },
    StartReadyCheck {
        party: u64,
        queue: &'a str,
    },
    SetReady {
        party: u64,
        is_ready: bool,
    },
    /// `room` is in lower case.
    JoinRoom {
        room: &'a str,
    },
    LeaveRoom {
        room: &'a str,
    },
    #[cfg(feature = "chat")]
    SendLine {
        conversation: &'a crate::messages::Conversation,
        text: &'a str,
    },
    #[cfg(feature = "chat")]
    DeleteLine {
        conversation: &'a crate::messages::Conversation,
        number: u64,
    },
    Report {
        report: u64,
        other: &'a Account,
    },
    ReadMail {
        letter: u64,
    },
    /// It recurs if a later claim grants an attachment that was unknown before.
    ClaimMail {
        letter: u64,
    },
    DeleteMail {
        letter: u64,
    },
    Buy {
        offer: &'a str,
    },
    /// `points` are the player's points after the score.
    SubmitScore {
        board: &'a str,
        score: i64,
        points: i64,
    },
    JoinSeason {
        board: &'a str,
        season: u64,
    },
    /// A store's receipt has granted its goods.
    #[cfg(feature = "purchases-core")]
    Purchase {
        purchase: &'a crate::messages::Purchase,
    },
    /// A non-consumable has moved to the player, from `other` or from an erased account. No `Purchase` follows.
    #[cfg(feature = "purchases-core")]
    RestorePurchase {
        purchase: &'a crate::messages::Purchase,
        other: Option<&'a Account>,
    },
    /// The refunded part of a purchase has changed; after a reversed refund, it is smaller. It cannot be refused.
    #[cfg(feature = "purchases-core")]
    Refund {
        purchase: &'a crate::messages::Purchase,
    },
    #[cfg(feature = "saves")]
    WriteSave {
        slot: &'a crate::messages::SaveSlot,
        data: &'a [u8],
    },
    #[cfg(feature = "saves")]
    RemoveSave {
        name: &'a str,
    },
    BeginTrade {
        trade: u64,
        other: &'a Account,
    },
    /// Refuse it for a rule that the catalog cannot express, such as a bound item.
    #[cfg(feature = "economy")]
    PutGoods {
        trade: u64,
        goods: &'a [crate::messages::Goods],
    },
    /// The player has given the second confirmation.
    CompleteTrade {
        trade: u64,
        other: &'a Account,
    },
    /// `group` is empty for a quest without one.
    ClaimQuest {
        quest: &'a str,
        group: &'a str,
    },
    Draw {
        table: &'a str,
        count: u32,
    },
    SpendEnergy {
        energy: &'a str,
        amount: u32,
    },
    RefillEnergy {
        energy: &'a str,
    },
    RegisterPush {
        device: &'a str,
    },
    UnregisterPush {
        device: &'a str,
    },
}
