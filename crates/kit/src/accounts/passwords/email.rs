//! The change of an email address: the password requests it, and a code sent to the new address confirms it.

use linkstead::prelude::*;

use super::CodePurpose;
use super::codes::redeem;
use super::{Passwords, login_name};
use crate::accounts::records::StoredIdentity;
use crate::accounts::{AccountError, PASSWORD, secrets};
use crate::common::error::ensure;
use crate::common::now_ms;
use crate::hooks::Action;
use crate::messages::ChangeEmail;

impl Passwords {
    pub async fn change_email(&self, cx: &Cx, request: &ChangeEmail) -> Result<()> {
        let account = cx.account();
        let email = login_name(&request.email)?;
        ensure(email.contains('@'), AccountError::InvalidEmail)?;
        let hash = self.check_password(cx, &request.password).await?;
        self.count_code(account, &email)?;

        let send = |tx: &mut DbTx| {
            ensure(self.identity(tx, account)?.secret_hash == hash, AccountError::WrongCredential)?;
            self.other_holder(tx, account, &email)?;
            let code = self.deliver(tx, account, &email, CodePurpose::ChangeEmail)?;
            let stored = self.identity_mut(tx, account)?;
            stored.new_email.clone_from(&email);
            stored.new_email_code = Some(code);
            Ok(())
        };
        self.db().transact(send).await
    }

    pub async fn confirm_email(&self, account: &Account, code: &str) -> Result<()> {
        // Drawn before the transaction, so that every retry needs the same records.
        let spare_name = secrets::new_account();
        let confirm = |tx: &mut DbTx| {
            let now = now_ms(tx);
            let stored = self.identity_mut(tx, account)?;
            if !redeem(&mut stored.new_email_code, code, now) {
                return Ok(false);
            }

            let email = stored.new_email.clone();
            // The other account keeps its password and devices, since its player may only have mistyped the address.
            if let Some(holder) = self.other_holder(tx, account, &email)? {
                self.rename(tx, &holder, spare_name.as_str(), false)?;
            }
            self.rename(tx, account, &email, true)?;
            self.accounts.common.action(tx, account, Action::ChangeEmail).map(|()| true)
        };
        ensure(self.db().transact(confirm).await?, AccountError::WrongCode)
    }

    /// Returns the other account that has an address. Fails if that account has verified it.
    fn other_holder(&self, tx: &mut DbTx, account: &Account, email: &str) -> Result<Option<Account>> {
        let other = self.find(tx, email)?.filter(|(holder, _)| holder != account);
        let Some((holder, stored)) = other else { return Ok(None) };
        ensure(!stored.identity.is_verified, AccountError::IdentityTaken)?;
        Ok(Some(holder))
    }

    /// Replaces a login name, and voids the codes that were sent under the old one.
    fn rename(&self, tx: &mut DbTx, account: &Account, name: &str, is_verified: bool) -> Result<()> {
        let old = self.accounts.take_identity(tx, account, PASSWORD)?.ok_or(AccountError::NotLinked)?;
        let mut new = StoredIdentity::new(PASSWORD, name, old.secret_hash);
        new.identity.is_verified = is_verified;
        self.accounts.store_identity(tx, account, &new)
    }
}
