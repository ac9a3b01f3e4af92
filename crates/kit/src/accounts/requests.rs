//! The client requests of a logged-in account.

use std::sync::Arc;

use linkstead::authentication::Credential;
use linkstead::prelude::*;

use super::{AccountError, Accounts, GUEST, Logins};
use crate::common::error::ensure;
use crate::common::services::Proofs;
use crate::common::{after_ms, now_ms};
use crate::messages::{AccountDetails, DeviceId, Empty, IdentityProof, LinkIdentity, LoginMethod};

/// The module `Accounts`.
pub struct AccountRequests(pub(crate) Logins);

/// The end of a proof's validity. It belongs to one connection, so that another session cannot use it.
struct Proven {
    until_ms: u64,
}

/// The connection that requests a change.
struct Caller {
    account: Account,
    client_addr: String,
    proven: Option<Arc<Proven>>,
}

impl Caller {
    fn of(tx: &Tx) -> Self {
        Self { account: tx.account().clone(), client_addr: tx.client_addr().to_owned(), proven: tx.data() }
    }
}

#[module(id = 11202, name = "Accounts", choice = "hash_account", movable, errors(AccountError))]
impl AccountRequests {
    /// The account's identities, devices and last logins.
    #[view]
    fn mine(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<AccountDetails> {
        self.0.accounts.details(tx, player.account())
    }

    /// Adds an identity, at most one per method. Fails with `IDENTITY_TAKEN` if another account has it.
    #[handler]
    async fn link(&self, cx: &Cx, request: LinkIdentity) -> Result<()> {
        let LinkIdentity { method, name, secret, code } = request;
        let credential = Credential::new(method).with_name(name).with_secret(secret).with_code(code);
        // Otherwise a session could link an identity of its choice, and then prove that one.
        let account = cx.account().clone();
        let caller = Caller { account, client_addr: cx.client_addr().to_owned(), proven: cx.data() };
        self.db().transact(|tx| self.0.accounts.require_proof(tx, &caller)).await?;
        self.0.link(cx, &credential).await?;
        self.note_proof(cx).await
    }

    /// Removes an identity and its refresh tokens. Fails with `LAST_IDENTITY` for the only one.
    #[handler]
    async fn unlink(&self, tx: &mut Tx, request: LoginMethod) -> Result<()> {
        let caller = Caller::of(tx);
        let link = tx.link();
        self.0.accounts.require_proof(tx, &caller)?;

        self.0.accounts.unlink(tx, &caller.account, &request.method)?;
        self.0.accounts.end_sessions(tx, &caller.account, Some(&link))
    }

    /// Revokes a device's refresh token, and a guest's device secret.
    #[handler]
    async fn revoke_device(&self, tx: &mut Tx, device: DeviceId) -> Result<()> {
        let caller = Caller::of(tx);
        let link = tx.link();
        self.0.accounts.require_proof(tx, &caller)?;

        self.0.accounts.revoke_device(tx, &caller.account, device.id)?;
        self.0.accounts.end_sessions(tx, &caller.account, Some(&link))
    }

    /// Validates the password or another credential, for the changes that need a recent proof.
    #[handler]
    async fn prove(&self, cx: &Cx, proof: IdentityProof) -> Result<()> {
        self.0.check(cx, &credential(&proof).with_name(proof.name)).await?;
        self.note_proof(cx).await
    }

    /// Makes the identity's issuer revoke the game's authorization.
    #[handler]
    async fn revoke_authorization(&self, cx: &Cx, proof: IdentityProof) -> Result<()> {
        let credential = credential(&proof).with_name(proof.authorization_code);
        self.0.check(cx, &credential).await?;
        // The request to delete the account follows.
        self.note_proof(cx).await?;
        self.0.verifiers.revoke_authorization(&credential).await
    }
}

impl AccountRequests {
    fn db(&self) -> &Db {
        &self.0.accounts.common.db
    }

    async fn note_proof(&self, cx: &Cx) -> Result<()> {
        let life = self.0.accounts.common.settings.accounts.proof_life.0;
        let until_ms = self.db().transact(|tx| Ok(after_ms(tx, life))).await?;
        cx.set_data(Proven { until_ms })
    }
}

impl Proofs for Accounts {
    fn require(&self, tx: &mut Tx) -> Result<()> {
        let caller = Caller::of(tx);
        self.require_proof(tx, &caller)
    }
}

impl Accounts {
    fn require_proof(&self, tx: &mut DbTx, caller: &Caller) -> Result<()> {
        let now_ms = now_ms(tx);
        if caller.proven.as_ref().is_some_and(|it| now_ms < it.until_ms) {
            return Ok(());
        }

        let record = self.table.get(tx, &caller.account)?.unwrap_or_default();
        if record
            .proof
            .as_ref()
            .is_some_and(|it| it.client_addr == caller.client_addr && now_ms < it.until_ms)
        {
            return Ok(());
        }

        // A mere guest has nothing to prove: its device secret is saved beside its refresh token.
        ensure(record.identities.iter().all(|it| it.identity.method == GUEST), AccountError::ProofRequired)
    }
}

fn credential(proof: &IdentityProof) -> Credential {
    Credential::new(&proof.method).with_secret(&proof.secret).with_code(&proof.code)
}
