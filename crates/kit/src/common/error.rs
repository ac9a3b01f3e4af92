//! The errors that any part can return.

use linkstead::embedding::{BadSetting, StartError};
use linkstead::prelude::*;
use linkstead::transactions::DbError;

/// The errors of all parts. Clients find them under the module `Profiles`.
///
/// The number of each of the kit's codes begins with its module's id, so that it differs from the game's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum KitError {
    /// The game has switched this request off.
    Disabled = 1_120_001,
    /// Too many requests of this kind; try again later.
    RateLimited = 1_120_002,
    /// No player has this account ID or name.
    NoSuchPlayer = 1_120_003,
    /// The request needs a player other than its sender.
    SamePlayer = 1_120_004,
    /// The name is in use, possibly in another case or Unicode form.
    NameTaken = 1_120_005,
    /// The name or text is empty or too short.
    TextTooShort = 1_120_006,
    /// The name or text is too long.
    TextTooLong = 1_120_007,
    /// The name or text has a character that is not allowed.
    InvalidCharacter = 1_120_008,
    /// The game's custom data is too large.
    DataTooLarge = 1_120_009,
    /// The page is larger than the game allows.
    PageTooLarge = 1_120_010,
    /// The cursor or offset is not one that this list has returned.
    InvalidCursor = 1_120_011,
    /// A field has a value that this server does not know.
    UnknownValue = 1_120_012,
    /// The other player has too many open invitations.
    TooManyInvitations = 1_120_013,
    /// The player has no such invitation, or it has expired.
    NotInvited = 1_120_014,
    /// The sender has blocked this player; unblock them first.
    PlayerBlocked = 1_120_015,
    /// The player lacks the permission for this action.
    NotPermitted = 1_120_016,
    /// The account is being erased.
    BeingErased = 1_120_017,
    /// The player is banned.
    PlayerBanned = 1_120_018,
    /// Support staff have locked the name.
    NameLocked = 1_120_019,
    /// A word of the name has letters of several scripts, or a letter has too many marks.
    MixedScripts = 1_120_025,
    /// The counter's name is malformed or reserved, or the player has too many counters.
    InvalidCounter = 1_120_026,
}

/// Returns `error` unless the condition holds.
pub(crate) fn ensure(condition: bool, error: impl Into<Error>) -> Result<()> {
    if condition { Ok(()) } else { Err(error.into()) }
}

/// Turns a cache miss into the default value. The attempt cannot commit after a miss, so it only continues to find its
/// other misses, which are then fetched in the same round.
pub(crate) fn continue_after_miss<T: Default>(result: Result<T, DbError>) -> Result<T> {
    match result {
        Err(DbError::NotYet) => Ok(T::default()),
        result => Ok(result?),
    }
}

/// Returns an error that fails the provider's start.
pub(crate) fn misconfigured(key: &str, why: impl Into<String>) -> Error {
    StartError::from(BadSetting { key: key.to_owned(), why: why.into() }).into()
}
