//! Login with a device secret. It names its account, unless that was lost or support staff have moved the secret.

use linkstead::prelude::*;

use super::records::{Owner, StoredIdentity};
use super::tokens::{Admitted, Attempt};
use super::{AccountError, Accounts, GUEST, secrets};
use crate::common::error::ensure;

impl Accounts {
    pub(super) async fn new_guest(&self, attempt: &Attempt) -> Result<Admitted> {
        ensure(self.common.settings.accounts.guests, AccountError::UnknownMethod)?;
        self.count_signup(attempt)?;

        let account = secrets::new_account();
        let secret = secrets::new_secret(&account);
        let identity = StoredIdentity::new(GUEST, "", secrets::hash(&secret));
        let mut admitted =
            self.complete(attempt, &|tx| self.sign_up(tx, attempt, &account, &identity)).await?;
        admitted.issued.device_secret = secret;
        Ok(admitted)
    }

    pub(super) async fn returning_guest(&self, attempt: &Attempt) -> Result<Admitted> {
        let secret = &attempt.credential.secret;
        let identity = StoredIdentity::new(GUEST, "", secrets::hash(secret));
        let log_in = |tx: &mut DbTx| match self.find_guest(tx, secret, &identity)? {
            Some(account) => self.add_device(tx, attempt, &account, GUEST).map(Some),
            None => Ok(None),
        };
        if let Some(admitted) = self.try_complete(attempt, &log_in).await? {
            return Ok(admitted);
        }

        // The new account takes over the secret, since an SDK never replaces a saved one.
        self.count_signup(attempt)?;
        let account = secrets::new_account();
        let renew = |tx: &mut DbTx| {
            if let Some(admitted) = log_in(tx)? {
                return Ok(admitted);
            }
            self.banned.check(tx, &identity)?;
            self.owners.put(tx, &identity.key(), Owner { account: account.to_string() })?;
            self.sign_up(tx, attempt, &account, &identity)
        };
        self.complete(attempt, &renew).await
    }

    /// Returns `None` if the secret's account is gone and may be replaced.
    fn find_guest(&self, tx: &mut DbTx, secret: &str, identity: &StoredIdentity) -> Result<Option<Account>> {
        let named = secrets::account_of(secret).ok_or(AccountError::WrongCredential)?;
        let record = self.table.get_mut(tx, &named)?;
        let is_gone = record.is_none();
        if record.and_then(|it| it.identity(GUEST)).is_some_and(|it| it.secret_hash == identity.secret_hash) {
            return Ok(Some(named));
        }

        // A provider of release 0.1.2 revokes or erases a guest without removing this link.
        let mut other = self.find(tx, GUEST, &identity.secret_hash)?;
        if let Some(account) = &other
            && self
                .table
                .get(tx, account)?
                .unwrap_or_default()
                .identity(GUEST)
                .is_none_or(|it| it.secret_hash != identity.secret_hash)
        {
            other = None;
        }

        let settings = &self.common.settings.accounts;
        let may_renew =
            is_gone && settings.guests && settings.renew_lost_guests && secrets::is_well_formed(secret);
        ensure(other.is_some() || may_renew, AccountError::WrongCredential)?;
        Ok(other)
    }
}
