//! Verifiers for the credentials of identity providers: [`OpenId`], [`Steam`] and [`WeChat`]. Add them with
//! [`Kit::verifier`](crate::Kit::verifier). They return only a player's stable ID, and store no token or profile.
//!
//! ```no_run
//! use linkstead_kit::Kit;
//! use linkstead_kit::external::OpenId;
//!
//! fn kit() -> Kit {
//!     Kit::new().verifier("apple", |_| OpenId::apple(&["com.example.game"]))
//! }
//! ```

#[cfg(feature = "external")]
mod apple;
mod endpoint;
#[cfg(feature = "external")]
mod key_cache;
#[cfg(feature = "external")]
mod open_id;
#[cfg(any(feature = "purchases", feature = "push"))]
pub(crate) mod service_account;
mod steam;
mod wechat;

use std::fmt::Display;

use linkstead::Error;
use linkstead::embedding::StartError;

#[cfg(feature = "external")]
pub use self::apple::AppleRevocation;
pub use self::endpoint::Endpoint;
#[cfg(feature = "external")]
pub use self::open_id::{Nonce, OpenId};
pub use self::steam::Steam;
pub use self::wechat::WeChat;
use crate::accounts::AccountError;

/// The longest ID of a player, as in OpenID Connect.
const SUBJECT_BYTES_MAX: usize = 255;

fn subject(value: &serde_json::Value) -> Option<String> {
    value.as_str().filter(|text| (1..=SUBJECT_BYTES_MAX).contains(&text.len())).map(str::to_owned)
}

/// `why` is for the log, and must not quote the credential.
fn wrong_credential(why: impl Display) -> Error {
    Error::detailed(&AccountError::WrongCredential, why)
}

fn invalid_setting(why: impl Display) -> Error {
    StartError::Module { name: "with a verifier", why: why.to_string() }.into()
}

/// Returns a setting without the line end that a secret's file may have.
pub(crate) fn required(name: &str, value: &str) -> linkstead::Result<String> {
    match value.trim() {
        "" => Err(invalid_setting(format_args!("{name} is empty"))),
        value => Ok(value.to_owned()),
    }
}
