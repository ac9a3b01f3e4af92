//! One-time codes that verify an email address or reset a password. The game's hook or its mailer delivers them.

use linkstead::prelude::*;

use super::{CodePurpose, EmailCode, Passwords};
use crate::accounts::records::StoredCode;
use crate::accounts::tokens::{Admitted, Attempt};
use crate::accounts::{AccountError, PASSWORD, secrets};
use crate::common::error::ensure;
use crate::common::{after_ms, now_ms};
use crate::hooks::Action;

impl Passwords {
    pub async fn send_verification(&self, cx: &Cx) -> Result<()> {
        self.count_address(cx)?;
        let identity = self.db().transact(|tx| self.identity(tx, cx.account())).await?.identity;
        self.count_code(cx.account(), &identity.subject)?;
        self.db().transact(|tx| self.send_code(tx, cx.account(), CodePurpose::VerifyEmail)).await
    }

    pub async fn verify_email(&self, account: &Account, code: &str) -> Result<()> {
        let verify = |tx: &mut DbTx| {
            ensure(!self.identity(tx, account)?.identity.is_verified, AccountError::AlreadyVerified)?;
            let is_valid = self.redeem(tx, account, code)?;
            if is_valid {
                self.identity_mut(tx, account)?.identity.is_verified = true;
                self.accounts.common.action(tx, account, Action::VerifyEmail)?;
            }
            Ok(is_valid)
        };
        ensure(self.db().transact(verify).await?, AccountError::WrongCode)
    }

    pub async fn send_reset_code(&self, email: &str) -> Result<()> {
        self.codes_by_email.take(email)?;
        let send = |tx: &mut DbTx| match self.find_verified(tx, email)? {
            Some(account) => self.send_code(tx, &account, CodePurpose::ResetPassword),
            None => Ok(()),
        };
        self.db().transact(send).await
    }

    pub async fn reset(&self, attempt: &Attempt, email: &str) -> Result<Admitted> {
        let hash = self.hash_new(&attempt.credential.secret).await?;
        let reset = |tx: &mut DbTx| {
            let account = self.find_verified(tx, email)?.ok_or(AccountError::WrongCode)?;
            if !self.redeem(tx, &account, &attempt.credential.code)? {
                return Ok(None);
            }
            self.replace(tx, &account, &hash, None)?;
            self.accounts.add_device(tx, attempt, &account, PASSWORD).map(Some)
        };
        Ok(self.db().transact(reset).await?.ok_or(AccountError::WrongCode)?)
    }

    /// An unverified address may be mistyped, and its real owner must not get the account.
    fn find_verified(&self, tx: &mut DbTx, email: &str) -> Result<Option<Account>> {
        Ok(self
            .find(tx, email)?
            .filter(|(_, stored)| stored.identity.is_verified)
            .map(|(account, _)| account))
    }

    /// Counts a code that a player requests. The account's own limit also covers changing addresses.
    pub fn count_code(&self, account: &Account, email: &str) -> Result<()> {
        self.codes_by_account.take(account)?;
        self.codes_by_email.take(email)
    }

    fn send_code(&self, tx: &mut DbTx, account: &Account, purpose: CodePurpose) -> Result<()> {
        let identity = self.identity(tx, account)?.identity;
        ensure(identity.subject.contains('@'), AccountError::InvalidEmail)?;
        ensure(
            purpose == CodePurpose::ResetPassword || !identity.is_verified,
            AccountError::AlreadyVerified,
        )?;

        let code = self.deliver(tx, account, &identity.subject, purpose)?;
        self.identity_mut(tx, account)?.code = Some(code);
        Ok(())
    }

    /// Passes a new code to the game's hook, or else to its mailer, and returns its stored form.
    pub(super) fn deliver(
        &self,
        tx: &mut DbTx,
        account: &Account,
        email: &str,
        purpose: CodePurpose,
    ) -> Result<StoredCode> {
        let common = &self.accounts.common;
        let code = format!("{:08}", linkstead::random_number() % 100_000_000);
        let stored = StoredCode {
            code_hash: secrets::hash(&code),
            expires_ms: after_ms(tx, common.settings.accounts.code_life.0),
            attempts_left: common.settings.accounts.code_attempts_max,
        };

        let code = EmailCode { account: account.clone(), email: email.to_owned(), code, purpose };
        let hooks = common.hooks()?;
        match tx.nested(|tx| hooks.deliver_code(tx, &code)) {
            Err(error) if error.is(AccountError::CodesUnsupported) => self.delivery.start(tx, code)?,
            delivered => delivered?,
        }
        Ok(stored)
    }

    fn redeem(&self, tx: &mut DbTx, account: &Account, typed: &str) -> Result<bool> {
        let now = now_ms(tx);
        Ok(redeem(&mut self.identity_mut(tx, account)?.code, typed, now))
    }
}

/// Uses up a valid code, or one attempt. A wrong guess is no error, because its count must commit.
pub(super) fn redeem(slot: &mut Option<StoredCode>, typed: &str, now_ms: u64) -> bool {
    let Some(code) = slot.take().filter(|code| now_ms < code.expires_ms) else { return false };
    let is_valid = code.code_hash == secrets::hash(&typed.split_whitespace().collect::<String>());
    if !is_valid && code.attempts_left > 1 {
        *slot = Some(StoredCode { attempts_left: code.attempts_left - 1, ..code });
    }
    is_valid
}
