//! The game's code that runs inside the kit's transactions.

mod action;
pub(crate) mod types;

use linkstead::prelude::*;
use serde_json::Value;

pub use self::action::Action;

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
        Err(types::MailError::UnknownAttachment.into())
    }

    /// Returns whether [`grant`](Self::grant) handles an attachment. The kit refuses goods that are
    /// neither that nor assets of the catalog.
    #[cfg(feature = "mail")]
    fn can_grant(&self, tx: &mut DbTx, attachment: &crate::messages::Attachment) -> Result<bool> {
        Ok(false)
    }

    /// Sends a code to an email address, typically through an outbox. Without this hook, the
    /// [mailer](crate::Kit::mailer) sends it.
    #[cfg(feature = "passwords")]
    fn deliver_code(&self, tx: &mut DbTx, code: &types::EmailCode) -> Result<()> {
        Err(types::AccountError::CodesUnsupported.into())
    }

    /// Describes a ready party for matchmaking, for example with a rating or a region. It must list all `members`. It
    /// also runs for a player who enters a queue of relayed matches alone.
    #[cfg(any(feature = "parties", feature = "relay"))]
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
        request: &types::ConsumptionRequest,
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
        notification: types::Notification,
    ) -> Result<Option<types::Notification>> {
        Ok(Some(notification))
    }

    /// Receives the final ranking of a season that has had an entry, after its review. It commits exactly once for each
    /// bracket, with the first prizes. After an error it runs again, and the payout waits.
    #[cfg(feature = "seasons-core")]
    fn season_ended(&self, tx: &mut DbTx, end: &types::SeasonEnd) -> Result<()> {
        Ok(())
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
    LobbyName,
}
