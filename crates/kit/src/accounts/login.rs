//! The provider's authenticator: selects a login method and validates its credential.

use linkstead::authentication::{AuthRequest, Credential, Issuer, Login, LoginCommit};
use linkstead::prelude::*;
use linkstead::requests::Module;

#[cfg(feature = "passwords")]
use super::passwords::Passwords;
use super::records::StoredIdentity;
use super::tokens::{Admitted, Attempt};
use super::verifier::Verifiers;
use super::{AccountError, AccountRequests, Accounts, GUEST, PASSWORD, REFRESH, secrets};
use crate::common::error::ensure;
use crate::common::part::Constructors;

/// All login methods of the game.
pub(crate) struct Logins {
    pub(super) accounts: Accounts,
    pub(super) verifiers: Verifiers,
    #[cfg(feature = "passwords")]
    passwords: Option<Passwords>,
}

impl Logins {
    pub fn open(setup: &Setup, constructors: &Constructors) -> Result<Self> {
        let accounts = Accounts::open(setup)?;
        let verifiers = Verifiers::open(setup, constructors)?;
        accounts.verifier_names.get_or_init(|| verifiers.names());
        Ok(Self {
            #[cfg(feature = "passwords")]
            passwords: accounts.common.has("passwords").then(|| Passwords::open(setup)).transpose()?,
            verifiers,
            accounts,
        })
    }

    /// Adds the identity that a credential proves to the caller's account.
    pub(super) async fn link(&self, cx: &Cx, credential: &Credential) -> Result<()> {
        #[cfg(feature = "passwords")]
        if let (PASSWORD, Some(passwords)) = (credential.method.as_str(), &self.passwords) {
            return passwords.link(cx, credential).await;
        }
        let subject = self.verifiers.verify(credential).await?;
        let link = |tx: &mut DbTx| self.accounts.link(tx, cx.account(), &credential.method, &subject);
        self.accounts.common.db.transact(link).await
    }

    /// Fails unless a credential proves one of the caller's identities.
    pub(super) async fn check(&self, cx: &Cx, credential: &Credential) -> Result<()> {
        #[cfg(feature = "passwords")]
        if let (PASSWORD, Some(passwords)) = (credential.method.as_str(), &self.passwords) {
            return passwords.check_password(cx, &credential.secret).await.map(drop);
        }

        let subject = self.verifiers.verify(credential).await?;
        let find = |tx: &mut DbTx| self.accounts.find(tx, &credential.method, &subject);
        let owner = self.accounts.common.db.transact(find).await?;
        ensure(owner.as_ref() == Some(cx.account()), AccountError::WrongCredential)
    }

    async fn admit(&self, attempt: &Attempt) -> Result<Admitted> {
        let method = attempt.credential.method.as_str();
        #[cfg(feature = "passwords")]
        if let (PASSWORD | "register" | "forgot" | "reset", Some(passwords)) = (method, &self.passwords) {
            return Box::pin(passwords.admit(attempt)).await;
        }
        match method {
            GUEST if attempt.credential.secret.is_empty() => self.accounts.new_guest(attempt).await,
            GUEST => self.accounts.returning_guest(attempt).await,
            REFRESH => self.refresh(attempt).await,
            _ => self.verified(attempt).await,
        }
    }

    async fn refresh(&self, attempt: &Attempt) -> Result<Admitted> {
        let accounts = &self.accounts;
        let admitted = accounts.try_complete(attempt, &|tx| accounts.refresh(tx, attempt)).await?;
        if admitted.is_none() {
            accounts.reuses.increment(1);
        }
        Ok(admitted.ok_or(AccountError::RefreshRefused)?)
    }

    async fn verified(&self, attempt: &Attempt) -> Result<Admitted> {
        let accounts = &self.accounts;
        let method = &attempt.credential.method;
        let subject = self.verifiers.verify(&attempt.credential).await?;
        if accounts.common.db.transact(|tx| accounts.find(tx, method, &subject)).await?.is_none() {
            accounts.count_signup(attempt)?;
        }
        let new_account = secrets::new_account();
        let identity = StoredIdentity::new(method, &subject, String::new());
        let admit = |tx: &mut DbTx| match accounts.find(tx, method, &subject)? {
            Some(account) => accounts.add_device(tx, attempt, &account, method),
            None => accounts.sign_up(tx, attempt, &new_account, &identity),
        };
        accounts.complete(attempt, &admit).await
    }
}

impl Issuer for Logins {
    async fn log_in(&self, request: AuthRequest) -> Result<Login> {
        self.log_in_with_commit(request, LoginCommit::default()).await
    }

    async fn log_in_with_commit(&self, request: AuthRequest, commit: LoginCommit) -> Result<Login> {
        Ok(self.admit(&Attempt::read(&request, commit)?).await?.into())
    }

    fn error_module(&self) -> Option<i32> {
        Some(AccountRequests::DESCRIPTOR.id)
    }
}
