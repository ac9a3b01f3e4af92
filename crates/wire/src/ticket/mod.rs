//! Login tickets: signed by a login service and presented once to a linkd. A ticket is canonical bytes with
//! an Ed25519 signature, so the verifier holds no secret. Time and keys are arguments.
//!
//! | offset | bytes | field |
//! |---|---|---|
//! | 0 | 1 | version: 1 |
//! | 1 | 1 | type: 1 login |
//! | 2 | 2 | key id |
//! | 4 | 8 | issued, Unix seconds |
//! | 12 | 8 | not before, Unix seconds |
//! | 20 | 8 | expires, Unix seconds |
//! | 28 | 16 | ticket id: random and unique |
//! | 44 | 2 | main app version; 0 any |
//! | 46 | 1 + n | length and bytes of the audience: the cluster's name, 1–64 |
//! | 47 + n | 1 + m | length and bytes of the account, 1–128 of UTF-8 |
//! | 48 + n + m | 64 | Ed25519 signature of [`DOMAIN`] and all bytes before |
//!
//! Numbers are little-endian. Nothing follows. The text form is base64url without padding.

mod key;
mod layout;
mod verify;

use std::fmt;

use base::Account;

use crate::code::{self, Code};

pub use key::{BadKey, KEY_FILE_BYTES_MAX, Key, Keys, Signer};
pub use verify::Expect;

/// The domain separator that is signed before the ticket's bytes, so no other signature of the key is a
/// ticket.
pub const DOMAIN: &[u8] = b"linkstead ticket v1\0";
/// The longest ticket in bytes.
pub(crate) const TICKET_BYTES_MAX: usize = 384;
/// The longest audience in bytes.
pub(crate) const AUDIENCE_BYTES_MAX: usize = 64;
/// From not-before to expiry, in seconds: half a day. A used ticket is remembered for as long.
pub(crate) const LIFE_SECONDS_MAX: u64 = 12 * 3_600;
/// The tolerated clock skew between login service and linkd, in seconds.
pub(crate) const SKEW_SECONDS: u64 = 30;

/// The claims of a ticket. Its text is not included, because that is a secret until it is used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ticket {
    pub kid: u16,
    /// Unix seconds, as the two below.
    pub issued: u64,
    pub not_before: u64,
    pub expires: u64,
    pub id: [u8; 16],
    /// 0: any.
    pub app_main: u16,
    pub audience: String,
    pub account: Account,
}

/// The reason a ticket is rejected. All fields that the signature protects share one error, so a forger does
/// not learn which part was wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TicketError {
    #[error("the ticket is not signed by a trusted key")]
    Invalid,
    #[error("the ticket has expired")]
    Expired,
    #[error("the ticket is not valid yet")]
    NotYetValid,
    #[error("the ticket is for another account, cluster or version")]
    Mismatch,
    /// The signature is valid, but the login service wrote an invalid account.
    #[error("the ticket's account is invalid")]
    Name,
}

impl TicketError {
    pub const fn code(self) -> &'static Code {
        match self {
            Self::Invalid => &code::TICKET_INVALID,
            Self::Expired => &code::TICKET_EXPIRED,
            Self::NotYetValid => &code::TICKET_NOT_YET_VALID,
            Self::Mismatch => &code::TICKET_MISMATCH,
            Self::Name => &code::NAME_INVALID,
        }
    }
}

/// The reason a ticket cannot be signed. Retrying with the same values never helps.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadTicket {
    #[error("the audience has {0} bytes; it must be the cluster's name, of 1 to {AUDIENCE_BYTES_MAX} bytes")]
    Audience(usize),
    #[error("the ticket's lifetime is {seconds} s; it must be 1 s to {LIFE_SECONDS_MAX} s")]
    Life { seconds: u64 },
}

/// Formats a ticket id as it appears in claims and in `linkstead ticket show`.
pub struct Hex<'a>(pub &'a [u8]);

impl fmt::Display for Hex<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

#[cfg(test)]
mod tests;
