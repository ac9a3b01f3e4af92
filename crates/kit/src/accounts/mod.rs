//! Accounts: logins as a guest, with a password or through a [`Verifier`], their identities, and their devices.

mod banned;
mod guests;
mod login;
mod login_names;
mod part;
#[cfg(feature = "passwords")]
mod passwords;
pub(crate) mod records;
mod recovery;
mod refresh;
mod requests;
mod secrets;
mod support;
mod tokens;
pub(crate) mod verifier;

use std::sync::{Arc, OnceLock};

use linkstead::code;
use linkstead::prelude::*;
use serde_json::{Value, json};

use self::banned::BannedIdentities;
pub(crate) use self::login::Logins;
#[cfg(feature = "passwords")]
pub use self::passwords::{CodePurpose, Email, EmailCode, EmailText, Mailer, MailerError, PasswordRequests};
use self::records::{AccountRecord, Owner, StoredIdentity};
pub use self::requests::AccountRequests;
pub use self::verifier::Verifier;
use crate::common::error::{continue_after_miss, ensure};
use crate::common::names::Spellings;
use crate::common::throttle::Throttle;
use crate::common::{Common, PlayerData, account};
use crate::hooks::Action;
pub use crate::hooks::types::AccountError;
use crate::messages::AccountDetails;
use crate::profiles::Profiles;

const GUEST: &str = "guest";
const PASSWORD: &str = "password";
const REFRESH: &str = "refresh";

/// The tokens through which a player's devices get notifications.
pub(crate) trait PushTokens: Send + Sync {
    fn revoke(&self, tx: &mut DbTx, account: &Account) -> Result<()>;
}

/// Reads and changes the identities and devices of accounts. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::accounts::Accounts;
///
/// /// Returns the account of a Steam ID, if the game has a verifier named `steam`.
/// fn steam_player(accounts: &Accounts, tx: &mut DbTx, steam_id: &str) -> Result<Option<Account>> {
///     accounts.find(tx, "steam", steam_id)
/// }
/// ```
#[derive(Clone)]
pub struct Accounts {
    common: Arc<Common>,
    profiles: Profiles,
    table: Table<Account, AccountRecord>,
    pub(crate) owners: Table<(String, String), Owner>,
    spellings: Spellings,
    banned: BannedIdentities,
    signups: Arc<Throttle>,
    is_development: bool,
    reuses: metrics::Counter,
    /// Set late, because the game's verifiers may hold this handle.
    verifier_names: Arc<OnceLock<Vec<String>>>,
}

impl Accounts {
    /// Returns the handle. Fails without [`Kit::accounts`](crate::Kit::accounts).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let common = Common::open_for(setup, "accounts")?;
            let signups = Throttle::per_hour(common.settings.rates.signups_per_hour);
            Ok(Self {
                common,
                profiles: Profiles::open(setup)?,
                table: setup.table()?,
                owners: setup.table()?,
                spellings: login_names::open(setup)?,
                banned: BannedIdentities::open(setup)?,
                signups: Arc::new(signups.named("rates.signups_per_hour")),
                is_development: setup.is_development(),
                reuses: metrics::counter!("linkstead_kit_token_reuses_total"),
                verifier_names: Arc::default(),
            })
        })
    }

    /// Returns an account's identities, devices and last logins.
    pub fn details(&self, tx: &mut DbTx, account: &Account) -> Result<AccountDetails> {
        let record = self.table.get(tx, account)?.unwrap_or_default();
        Ok(AccountDetails {
            identities: record.identities.iter().map(|it| it.identity.clone()).collect(),
            devices: record.devices.iter().map(|it| it.device.clone()).collect(),
            logins: record.logins.clone(),
            new_email: record.identity(PASSWORD).map(|it| it.new_email.clone()).unwrap_or_default(),
        })
    }

    /// Returns the account of an identity. The subject of a password is its login name in lower case.
    pub fn find(&self, tx: &mut DbTx, method: &str, subject: &str) -> Result<Option<Account>> {
        let owner = self.owners.get(tx, &(subject.to_owned(), method.to_owned()));
        // Both are tried before an error is returned, so that their cache misses are fetched together.
        let other = self.other_spelling(tx, method, subject);
        let owner = owner?.or(other?);
        owner.map(|owner| account(&owner.account)).transpose()
    }

    /// Links the identity of a verifier without a credential, for example to import existing players.
    pub fn link(&self, tx: &mut DbTx, account: &Account, verifier: &str, subject: &str) -> Result<()> {
        ensure(![GUEST, PASSWORD].contains(&verifier), AccountError::UnknownMethod)?;
        if self.find(tx, verifier, subject)?.as_ref() == Some(account) {
            return Ok(());
        }
        self.add_identity(tx, account, &StoredIdentity::new(verifier, subject, String::new()))
    }

    /// Removes an identity, unless it is the last, and revokes the refresh tokens that began with it.
    pub fn unlink(&self, tx: &mut DbTx, account: &Account, method: &str) -> Result<()> {
        let record = self.table.get_mut(tx, account)?.ok_or(AccountError::NotLinked)?;
        ensure(record.identity(method).is_some(), AccountError::NotLinked)?;
        ensure(record.identities.len() > 1, AccountError::LastIdentity)?;

        self.take_identity(tx, account, method)?;
        self.revoke_tokens(tx, account, method)?;
        self.common.action(tx, account, Action::Unlink { method })
    }

    /// Revokes a device's refresh token. A guest's device also has the device secret, so that identity is unlinked.
    /// It ends no session; [`Presence::log_out`] does.
    pub fn revoke_device(&self, tx: &mut DbTx, account: &Account, id: u32) -> Result<()> {
        let devices = &mut self.table.get_mut(tx, account)?.ok_or(AccountError::NoSuchDevice)?.devices;
        let at = devices.iter().position(|it| it.device.id == id).ok_or(AccountError::NoSuchDevice)?;
        if devices.remove(at).device.method == GUEST {
            self.unlink(tx, account, GUEST)?;
        }
        self.revoke_push_tokens(tx, account)?;
        self.common.action(tx, account, Action::RevokeDevice { id })
    }

    /// Removes all of them, since a push token does not show which login has registered it.
    fn revoke_push_tokens(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        self.common.service::<dyn PushTokens>()?.map_or(Ok(()), |tokens| tokens.revoke(tx, account))
    }

    fn add_identity(&self, tx: &mut DbTx, account: &Account, new: &StoredIdentity) -> Result<()> {
        self.profiles.require(tx, account)?;
        self.store_identity(tx, account, new)?;
        self.common.action(tx, account, Action::Link { method: &new.identity.method })
    }

    fn store_identity(&self, tx: &mut DbTx, account: &Account, new: &StoredIdentity) -> Result<()> {
        let method = &new.identity.method;
        if method != GUEST {
            continue_after_miss(self.owners.prefetch_mut(tx, &[new.key()]))?;
            self.claim_spelling(tx, account, new)?;
            let owner = self.owners.get_or_default(tx, &new.key())?;
            ensure(
                owner.account.is_empty() || owner.account == account.as_str(),
                AccountError::IdentityTaken,
            )?;
            owner.account = account.to_string();
            self.banned.check(tx, new)?;
        }

        let record = self.table.get_or_default(tx, account)?;
        ensure(record.identity(method).is_none(), AccountError::AlreadyLinked)?;
        record.identities.push(new.clone());
        Ok(())
    }

    /// Removes and returns the identity of a method. Its refresh tokens stay.
    fn take_identity(
        &self,
        tx: &mut DbTx,
        account: &Account,
        method: &str,
    ) -> Result<Option<StoredIdentity>> {
        let Some(record) = self.table.get_mut(tx, account)? else { return Ok(None) };
        let Some(at) = record.identities.iter().position(|it| it.identity.method == method) else {
            return Ok(None);
        };

        let identity = record.identities.remove(at);
        self.release_identity(tx, &identity)?;
        Ok(Some(identity))
    }

    /// Revokes the refresh tokens that began with a method.
    fn revoke_tokens(&self, tx: &mut DbTx, account: &Account, method: &str) -> Result<()> {
        self.table.get_or_default(tx, account)?.devices.retain(|it| it.device.method != method);
        Ok(())
    }

    /// Ends the sessions on other connections. A session resumes without a credential, so it would outlast a revoked one.
    fn end_sessions(&self, tx: &mut DbTx, account: &Account, except: Option<&LinkRef>) -> Result<()> {
        self.revoke_push_tokens(tx, account)?;

        let presence = &self.common.presence;
        for session in presence.sessions(tx, account)? {
            if except.is_none() || session.link.as_ref() != except {
                presence.log_out(
                    tx,
                    &session,
                    code::KICKED.number,
                    "the account's credentials have changed; log in again",
                )?;
            }
        }
        Ok(())
    }
}

impl PlayerData for Accounts {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(self.details(tx, account)?))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        let record = self.table.get(tx, account)?.unwrap_or_default();
        self.banned.remember(tx, account, &record.identities)?;
        for identity in &record.identities {
            self.release_identity(tx, identity)?;
        }
        self.table.remove(tx, account)?;
        Ok(true)
    }
}
