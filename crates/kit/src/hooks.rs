//! The game's code that runs inside the kit's transactions.

use linkstead::prelude::*;
use serde_json::Value;

/// Refuses or extends the actions of the kit. Register it with [`Kit::hooks`](crate::Kit::hooks).
///
/// A hook runs in the action's transaction, for client requests and for calls of the game alike. Its error undoes the
/// action and reaches the client. It may be retried, so it causes effects only through `tx`.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::mail::{Draft, Mail};
/// use linkstead_kit::{Action, Hooks, Kit};
///
/// struct Welcome(Mail);
///
/// impl Hooks for Welcome {
///     fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
///         if action == Action::SignUp {
///             self.0.send(tx, std::slice::from_ref(account), &Draft::new("Welcome"))?;
///         }
///         Ok(())
///     }
/// }
///
/// fn kit() -> Kit {
///     Kit::new().accounts().mail().hooks(|setup| Ok(Welcome(Mail::open(setup)?)))
/// }
/// ```
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait Hooks: Send + Sync + 'static {
    /// Runs after the kit has made the changes of an action by or for `account`. Leaving a guild or party because of
    /// an erasure or a logout cannot be refused: an error then undoes only the hook.
    fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
        Ok(())
    }

    /// Returns the text to store in place of a player's text, or refuses it.
    fn filter(&self, tx: &mut DbTx, author: &Account, kind: TextKind, text: String) -> Result<String> {
        Ok(text)
    }

    /// Gives a player one attachment of a claimed letter. After `UNKNOWN_ATTACHMENT`, this attachment stays in the
    /// letter. After another error, the whole letter stays unclaimed. A request to remove an unclaimed letter also runs
    /// it, and then undoes its changes.
    ///
    /// With the part `economy`, the ledger grants the catalog's assets instead.
    #[cfg(feature = "mail")]
    fn grant(
        &self,
        tx: &mut DbTx,
        account: &Account,
        attachment: &crate::messages::Attachment,
    ) -> Result<()> {
        Err(crate::mail::MailError::UnknownAttachment.into())
    }

    /// Returns whether [`grant`](Self::grant) handles an attachment. Only [`Kit::check_goods`](crate::Kit::check_goods)
    /// uses it, and not for the catalog's assets.
    #[cfg(feature = "mail")]
    fn can_grant(&self, tx: &mut DbTx, attachment: &crate::messages::Attachment) -> Result<bool> {
        Ok(false)
    }

    /// Sends a code to an email address, typically through an outbox.
    #[cfg(feature = "passwords")]
    fn deliver_code(&self, tx: &mut DbTx, code: &crate::accounts::EmailCode) -> Result<()> {
        Err(crate::accounts::AccountError::CodesUnsupported.into())
    }

    /// Describes a ready party for matchmaking, for example with a rating or a region. It must list all `members`.
    #[cfg(feature = "parties")]
    fn enqueue(&self, tx: &mut DbTx, queue: &str, members: &[Account]) -> Result<linkstead::arena::Party> {
        Ok(linkstead::arena::Party::new(members))
    }

    /// Returns whether a player may redeem a test purchase that the settings do not admit. A client can claim any
    /// version.
    #[cfg(feature = "purchases-core")]
    fn admits_sandbox(
        &self,
        tx: &mut DbTx,
        account: &Account,
        client_version: linkstead::identifiers::AppVersion,
    ) -> Result<bool> {
        Ok(false)
    }

    /// Receives a store's request for the facts about a purchase that its buyer wants refunded. Reply through an outbox.
    /// `purchase` is `None` unless a player has it. After an error, the store repeats the request.
    #[cfg(feature = "purchases-core")]
    fn consumption_requested(
        &self,
        tx: &mut DbTx,
        request: &crate::purchases::ConsumptionRequest,
        purchase: Option<&crate::messages::Purchase>,
    ) -> Result<()> {
        Ok(())
    }

    /// Returns the notification to send in place of one that is due, such as its translation. `None` or an error code
    /// of the game drops it.
    #[cfg(feature = "push")]
    fn notification(
        &self,
        tx: &mut DbTx,
        account: &Account,
        key: &str,
        notification: crate::push::Notification,
    ) -> Result<Option<crate::push::Notification>> {
        Ok(Some(notification))
    }

    /// Returns the game's own data of a player, which an export has under the key `game`.
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(Value::Null)
    }

    /// Removes a player's data from the game's own tables, and returns whether all of it is gone. It runs again in a
    /// new transaction after `false` or an error, and possibly after a crash.
    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        Ok(true)
    }
}

impl Hooks for () {}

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

/// The purpose of a player's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the names are complete")]
pub enum TextKind {
    DisplayName,
    GuildName,
    GuildDescription,
    RankName,
    ChatLine,
}
