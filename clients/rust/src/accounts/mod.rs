//! Logins to a game that keeps its own accounts, such as one on `linkstead-kit`.
//!
//! ```no_run
//! # async fn example() -> Result<(), linkstead_client::Error> {
//! use linkstead_client::{Client, FileStorage, Options};
//! let options = Options::guest("127.0.0.1:7710").storage(FileStorage::new("login.txt"));
//! let client = Client::connect(options.resumable()).await?;
//! println!("logged in as {}", client.account());
//! # Ok(()) }
//! ```
//!
//! The client saves the secrets that the server issues, and never a password. Its later logins use the refresh
//! token. If that is refused, a guest uses its device secret. Any other refusal is the game's error, and leaves the
//! storage unchanged. During a reconnect, it closes the client with a [`Report`](crate::Report) that has the
//! error's number and name.

mod keyring;
mod storage;

use std::sync::Arc;

pub use wire::login::{Credential, Issued};

pub(crate) use self::keyring::Keyring;
pub use self::storage::{FileStorage, LoginStorage, MemoryStorage};
use crate::Options;

/// How a client logs in for the first time.
#[derive(Clone)]
pub(crate) enum FirstLogin {
    SavedOrGuest,
    With(Box<Credential>),
}

/// These options are stored with [`token`](Options#structfield.token), which they replace.
impl Options {
    /// Creates options that continue the login in the [`storage`](Self::storage), or else create a guest.
    pub fn guest(addrs: &str) -> Self {
        Self::new(addrs, "").first_login(FirstLogin::SavedOrGuest)
    }

    /// Creates options that log in with `credential`. Without a secret, the methods `guest` and `refresh` use the
    /// saved one.
    ///
    /// ```
    /// use linkstead_client::{Credential, Options};
    /// let credential = Credential::new("password").with_name("ann").with_secret("open sesame");
    /// let options = Options::credential("127.0.0.1:7710", credential);
    /// ```
    pub fn credential(addrs: &str, credential: Credential) -> Self {
        Self::new(addrs, "").first_login(FirstLogin::With(Box::new(credential)))
    }

    /// Keeps the issued secrets in `storage`. A guest needs one; other logins otherwise last as long as the client.
    pub fn storage(mut self, storage: impl LoginStorage) -> Self {
        self.login.storage = Some(Arc::new(storage));
        self
    }

    pub(crate) fn first_login(mut self, first: FirstLogin) -> Self {
        self.login.first = Some(first);
        self
    }

    pub(crate) fn uses_credentials(&self) -> bool {
        self.login.first.is_some()
    }
}
