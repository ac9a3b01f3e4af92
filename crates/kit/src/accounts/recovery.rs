//! The changes of identities that support staff make. The game's hooks run, but cannot refuse them.

use linkstead::prelude::*;

use super::records::{Owner, StoredIdentity};
use super::verifier::SUBJECT_BYTES_MAX;
use super::{AccountError, Accounts, GUEST, PASSWORD};
use crate::common::error::{KitError, ensure};
use crate::hooks::Action;

impl Accounts {
    /// Replaces or adds an identity. An email address counts as verified, so that it can reset the password.
    pub(crate) fn set_identity(
        &self,
        tx: &mut DbTx,
        account: &Account,
        method: &str,
        subject: &str,
        keeps_password: bool,
    ) -> Result<()> {
        self.profiles.require(tx, account)?;
        let subject = self.stored_subject(method, subject)?;

        let old = self.take_identity(tx, account, method)?.filter(|_| keeps_password);
        let mut new = StoredIdentity::new(method, &subject, old.map(|it| it.secret_hash).unwrap_or_default());
        if method == PASSWORD {
            new.identity.is_verified = subject.contains('@');
            ensure(new.identity.is_verified || !new.secret_hash.is_empty(), AccountError::InvalidEmail)?;
        }
        self.store_identity(tx, account, &new)?;

        self.revoke_logins(tx, account, method)?;
        self.common.forced_action(tx, account, Action::Link { method })
    }

    /// Removes an identity, even the last.
    pub(crate) fn detach(&self, tx: &mut DbTx, account: &Account, method: &str) -> Result<StoredIdentity> {
        self.profiles.require(tx, account)?;
        let old = self.take_identity(tx, account, method)?.ok_or(AccountError::NotLinked)?;

        self.revoke_logins(tx, account, method)?;
        self.common.forced_action(tx, account, Action::Unlink { method })?;
        Ok(old)
    }

    /// Makes the device secret of `new_guest` open `account`, so that no secret has to pass through support.
    pub(crate) fn recover_guest(&self, tx: &mut DbTx, account: &Account, new_guest: &Account) -> Result<()> {
        ensure(
            account != new_guest,
            Error::detailed(&KitError::SamePlayer, "`account` and `new_guest` must differ"),
        )?;
        self.profiles.require(tx, account)?;

        let identity = self.detach(tx, new_guest, GUEST)?;
        self.take_identity(tx, account, GUEST)?;
        self.store_identity(tx, account, &identity)?;
        self.owners.put(tx, &identity.key(), Owner { account: account.to_string() })?;

        self.revoke_logins(tx, account, GUEST)?;
        self.common.forced_action(tx, account, Action::Link { method: GUEST })
    }

    fn stored_subject(&self, method: &str, typed: &str) -> Result<String> {
        #[cfg(feature = "passwords")]
        if method == PASSWORD && self.common.has("passwords") {
            return super::passwords::login_name(typed);
        }

        let is_verifier = self.verifier_names.get().is_some_and(|names| names.iter().any(|it| it == method));
        ensure(is_verifier, AccountError::UnknownMethod)?;
        let subject = typed.trim();
        ensure(!subject.is_empty(), KitError::TextTooShort)?;
        ensure(subject.len() <= SUBJECT_BYTES_MAX, KitError::TextTooLong)?;
        Ok(subject.to_owned())
    }

    fn revoke_logins(&self, tx: &mut DbTx, account: &Account, method: &str) -> Result<()> {
        self.revoke_tokens(tx, account, method)?;
        self.end_sessions(tx, account, None)
    }
}
