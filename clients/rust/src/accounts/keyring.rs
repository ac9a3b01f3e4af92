//! Chooses the credential of each login, and keeps the secrets that the server issues.

use std::fmt;
use std::sync::Arc;

use prost::Message;

use super::{Credential, FirstLogin, Issued, LoginStorage};
use crate::{Error, Options};

const GUEST: &str = "guest";
const REFRESH: &str = "refresh";

/// The secrets of one client.
pub(crate) struct Keyring {
    /// The application's credential, until the server issues a refresh token.
    given: Option<Credential>,
    device: String,
    saved: Saved,
    storage: Option<Arc<dyn LoginStorage>>,
    /// The latest secrets. `is_new` covers all logins of this client.
    pub issued: Option<Issued>,
}

/// The content of a storage, which holds it in hexadecimal. Every SDK has this format.
#[derive(Message)]
#[prost(skip_debug)]
struct Saved {
    #[prost(string, tag = "1")]
    device_secret: String,
    #[prost(string, tag = "2")]
    refresh_token: String,
    /// The token and the device secret belong to one account.
    #[prost(bool, tag = "3")]
    is_guest: bool,
}

/// Appended to a credential.
#[derive(Message)]
#[prost(skip_debug)]
struct SavedToken {
    #[prost(string, tag = "6")]
    token: String,
}

impl Keyring {
    /// Reads the storage. Returns `None` for a client that logs in with an account or a token.
    pub fn load(options: &Options) -> Result<Option<Self>, Error> {
        let login = &options.login;
        let given = match &login.first {
            None => return Ok(None),
            Some(FirstLogin::SavedOrGuest) => None,
            Some(FirstLogin::With(credential)) => Some(Credential::clone(credential)),
        };
        let text = login.storage.as_ref().map_or(Ok(None), |storage| storage.load());
        let text =
            text.map_err(|error| Error::NoToken(format!("failed to load the saved login: {error}")))?;
        let saved = Saved::parse(text.unwrap_or_default().trim())
            .ok_or_else(|| Error::NoToken("the saved login is damaged; restore or delete it".into()))?;
        let label = given.as_ref().map(|given| &given.device).filter(|label| !label.is_empty());
        let device = label.unwrap_or(&login.device).clone();
        Ok(Some(Self { given, device, saved, storage: login.storage.clone(), issued: None }))
    }

    /// Encodes the credential for the next login, with the storage's refresh token. Another client may have replaced
    /// that token, and only the server knows whether it belongs to the same account.
    pub fn token(&mut self) -> Vec<u8> {
        // The client's own secrets serve if the storage has become unreadable.
        let text = self.storage.as_ref().and_then(|storage| storage.load().ok().flatten());
        let stored = text.and_then(|text| Saved::parse(text.trim())).unwrap_or_default();
        if self.saved.device_secret.is_empty() {
            self.saved.device_secret = stored.device_secret;
        }

        let credential = self.credential();
        let token =
            Some(stored.refresh_token).filter(|token| *token != credential.secret).unwrap_or_default();
        [credential.encode_to_vec(), SavedToken { token }.encode_to_vec()].concat()
    }

    fn credential(&self) -> Credential {
        let method = if self.saved.refresh_token.is_empty() { GUEST } else { REFRESH };
        let mut credential = self.given.clone().unwrap_or_else(|| Credential::new(method));
        credential.device.clone_from(&self.device);
        match (credential.method.as_str(), credential.secret.as_str()) {
            (GUEST, "") => credential.with_secret(&self.saved.device_secret),
            (REFRESH, "") => credential.with_secret(&self.saved.refresh_token),
            _ => credential,
        }
    }

    /// Saves the secrets that were issued for [`token`](Self::token). A saved device secret is never
    /// replaced, since it may be the only way into its account.
    pub fn accept(&mut self, mut issued: Issued) -> Result<(), Error> {
        let used = self.credential();
        if used.method == GUEST {
            let secret = if used.secret.is_empty() { &issued.device_secret } else { &used.secret };
            if self.saved.device_secret.is_empty() {
                self.saved.device_secret.clone_from(secret);
            }
            self.saved.is_guest = !secret.is_empty() && *secret == self.saved.device_secret;
        } else {
            self.saved.is_guest = self.refreshes_guest();
        }
        if !issued.refresh_token.is_empty() {
            self.given = None;
        }
        self.saved.refresh_token.clone_from(&issued.refresh_token);
        issued.is_new |= self.issued.as_ref().is_some_and(|earlier| earlier.is_new);
        self.issued = Some(issued);
        let saved = self.storage.as_ref().map_or(Ok(()), |storage| storage.save(&self.saved.to_text()));
        saved.map_err(|error| Error::NoToken(format!("failed to save the login: {error}")))
    }

    /// Handles a failed login. Returns whether the next one uses the device secret instead.
    pub fn falls_back(&mut self, error: &Error) -> bool {
        let falls_back =
            matches!(error, Error::Refused { name: "REFRESH_REFUSED", .. }) && self.refreshes_guest();
        if falls_back {
            self.given = Some(Credential::new(GUEST));
        }
        falls_back
    }

    fn refreshes_guest(&self) -> bool {
        let credential = self.credential();
        self.saved.is_guest && credential.method == REFRESH && credential.secret == self.saved.refresh_token
    }
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

impl Saved {
    fn parse(text: &str) -> Option<Self> {
        let byte = |at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
        let bytes: Vec<u8> = (0..text.len()).step_by(2).map(byte).collect::<Option<_>>()?;
        Self::decode(&bytes[..]).ok()
    }

    fn to_text(&self) -> String {
        self.encode_to_vec().iter().map(|byte| format!("{byte:02x}")).collect()
    }
}
