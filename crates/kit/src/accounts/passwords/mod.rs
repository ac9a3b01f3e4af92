//! Login with a name or an email address and a password. Hashing happens between transactions, so the second one
//! checks that the password has not changed meanwhile.

mod codes;
mod delivery;
mod email;
mod hasher;
mod mailer;
mod part;
mod requests;

use std::sync::Arc;

use linkstead::authentication::Credential;
use linkstead::prelude::*;

use self::delivery::Delivery;
use self::hasher::Hasher;
pub use self::mailer::{Email, EmailText, Mailer, MailerError};
pub use self::requests::PasswordRequests;
use super::records::StoredIdentity;
use super::tokens::{Admitted, Attempt, ip, network};
use super::{AccountError, Accounts, PASSWORD, secrets};
use crate::common::error::ensure;
use crate::common::throttle::Throttle;
use crate::common::{spelling, text};
use crate::hooks::Action;
pub use crate::hooks::types::{CodePurpose, EmailCode};
use crate::messages::ChangePassword;

/// The longest email address that SMTP allows.
const NAME_CHARACTERS_MAX: usize = 254;

#[derive(Clone)]
pub(super) struct Passwords {
    pub accounts: Accounts,
    hasher: Arc<Hasher>,
    delivery: Delivery,
    by_name: Arc<Throttle>,
    by_address: Arc<Throttle>,
    pub codes_by_email: Arc<Throttle>,
    pub codes_by_account: Arc<Throttle>,
}

impl Passwords {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let accounts = Accounts::open(setup)?;
            let settings = &accounts.common.settings;
            let rates = &settings.rates;
            let per_minute = |count, setting| Arc::new(Throttle::per_minute(count).named(setting));
            let codes = || Arc::new(Throttle::per_hour(rates.codes_per_hour).named("rates.codes_per_hour"));
            Ok(Self {
                hasher: Arc::new(Hasher::start(&settings.accounts)?),
                delivery: Delivery::open(setup, &accounts)?,
                by_name: per_minute(rates.attempts_per_minute, "rates.attempts_per_minute"),
                by_address: per_minute(
                    rates.address_attempts_per_minute,
                    "rates.address_attempts_per_minute",
                ),
                codes_by_email: codes(),
                codes_by_account: codes(),
                accounts,
            })
        })
    }

    pub async fn admit(&self, attempt: &Attempt) -> Result<Admitted> {
        self.by_address.take(attempt.network())?;
        let name = login_name(&attempt.credential.name)?;
        self.by_name.take(spelling::key(&name))?;
        match attempt.credential.method.as_str() {
            "register" => self.register(attempt, &name).await,
            "forgot" => self.send_reset_code(&name).await.and(Err(AccountError::CodeSent.into())),
            "reset" => self.reset(attempt, &name).await,
            _ => self.log_in(attempt, &name, AccountError::WrongCredential).await,
        }
    }

    /// With the password of an existing account it is a login, so that a client can repeat it after a lost reply.
    async fn register(&self, attempt: &Attempt, name: &str) -> Result<Admitted> {
        if self.db().transact(|tx| self.find(tx, name)).await?.is_some() {
            return self.log_in(attempt, name, AccountError::IdentityTaken).await;
        }
        let identity = StoredIdentity::new(PASSWORD, name, self.hash_new(&attempt.credential.secret).await?);
        self.accounts.count_signup(attempt)?;
        let account = secrets::new_account();
        self.accounts.complete(attempt, &|tx| self.accounts.sign_up(tx, attempt, &account, &identity)).await
    }

    async fn log_in(&self, attempt: &Attempt, name: &str, refusal: AccountError) -> Result<Admitted> {
        let found = self.db().transact(|tx| self.find(tx, name)).await?;
        let hash = found.as_ref().map(|(_, stored)| stored.secret_hash.as_str());
        ensure(self.hasher.verify(&attempt.credential.secret, hash).await?, refusal)?;
        let admit = |tx: &mut DbTx| {
            let unchanged = self.find(tx, name)?.filter(|(_, stored)| hash == Some(&stored.secret_hash));
            self.accounts.add_device(tx, attempt, &unchanged.ok_or(refusal)?.0, PASSWORD)
        };
        self.accounts.complete(attempt, &admit).await
    }

    pub async fn link(&self, cx: &Cx, credential: &Credential) -> Result<()> {
        self.count_address(cx)?;
        let name = login_name(&credential.name)?;
        let identity = StoredIdentity::new(PASSWORD, &name, self.hash_new(&credential.secret).await?);
        self.db().transact(|tx| self.accounts.add_identity(tx, cx.account(), &identity)).await
    }

    pub async fn change(&self, cx: &Cx, request: &ChangePassword) -> Result<()> {
        let account = cx.account();
        let old = self.check_password(cx, &request.old_password).await?;
        let new = self.hash_new(&request.new_password).await?;
        let change = |tx: &mut DbTx| {
            ensure(self.identity(tx, account)?.secret_hash == old, AccountError::WrongCredential)?;
            self.replace(tx, account, &new, Some(&cx.link()))
        };
        self.db().transact(change).await
    }

    /// Validates the caller's password, and returns its stored hash.
    pub async fn check_password(&self, cx: &Cx, password: &str) -> Result<String> {
        self.count_address(cx)?;
        let hash = self.db().transact(|tx| self.identity(tx, cx.account())).await?.secret_hash;
        ensure(self.hasher.verify(password, Some(&hash)).await?, AccountError::WrongCredential)?;
        Ok(hash)
    }

    /// Stores a new password, and ends the refresh tokens, the codes and the sessions of the old one.
    pub fn replace(
        &self,
        tx: &mut DbTx,
        account: &Account,
        hash: &str,
        caller: Option<&LinkRef>,
    ) -> Result<()> {
        let stored = self.identity_mut(tx, account)?;
        hash.clone_into(&mut stored.secret_hash);
        stored.code = None;
        stored.new_email.clear();
        stored.new_email_code = None;

        self.accounts.revoke_tokens(tx, account, PASSWORD)?;
        self.accounts.end_sessions(tx, account, caller)?;
        self.accounts.common.action(tx, account, Action::ChangePassword)
    }

    pub async fn hash_new(&self, password: &str) -> Result<String> {
        let limits = &self.accounts.common.settings.accounts;
        let length = password.chars().count();
        ensure(length >= limits.password_min, AccountError::PasswordTooShort)?;
        ensure(length <= limits.password_max, AccountError::PasswordTooLong)?;
        self.hasher.hash(password).await
    }

    pub fn count_address(&self, cx: &Cx) -> Result<()> {
        self.by_address.take(ip(cx.client_addr()).map(network))
    }

    pub fn find(&self, tx: &mut DbTx, name: &str) -> Result<Option<(Account, StoredIdentity)>> {
        let Some(account) = self.accounts.find(tx, PASSWORD, name)? else { return Ok(None) };
        self.identity(tx, &account).map(|stored| Some((account, stored)))
    }

    pub fn identity(&self, tx: &mut DbTx, account: &Account) -> Result<StoredIdentity> {
        let record = self.accounts.table.get(tx, account)?.unwrap_or_default();
        Ok(record.identity(PASSWORD).cloned().ok_or(AccountError::NotLinked)?)
    }

    pub fn identity_mut<'t>(&self, tx: &'t mut DbTx, account: &Account) -> Result<&'t mut StoredIdentity> {
        let record = self.accounts.table.get_mut(tx, account)?.ok_or(AccountError::NotLinked)?;
        Ok(record
            .identities
            .iter_mut()
            .find(|it| it.identity.method == PASSWORD)
            .ok_or(AccountError::NotLinked)?)
    }

    pub fn db(&self) -> &Db {
        &self.accounts.common.db
    }
}

/// Returns the stored form of a login name. One with `@` must be a single, plain email address.
pub(super) fn login_name(typed: &str) -> Result<String> {
    let name = text::name(typed, &(1..=NAME_CHARACTERS_MAX))?;
    let folded = text::fold(&name);
    if !folded.contains('@') {
        return Ok(folded);
    }
    let (user, domain) = name.split_once('@').unwrap_or_default();
    let has_separator =
        name.contains([' ', ',', ';', ':', '<', '>', '(', ')', '"', '\\']) || domain.contains('@');
    let is_domain = domain.contains('.') && domain.split('.').all(|label| !label.is_empty());
    ensure(!user.is_empty() && is_domain && !has_separator, AccountError::InvalidEmail)?;
    // Not folded, which could turn it into another person's address.
    Ok(name.to_lowercase())
}
