//! Makes all spellings of a login name one identity. An email address has only one spelling.

use std::sync::Arc;

use linkstead::prelude::*;

use super::records::{Owner, StoredIdentity};
use super::{AccountError, Accounts, PASSWORD};
use crate::common::error::ensure;
use crate::common::names::Spellings;
use crate::common::spelling::key;

/// The kind of these spellings. Their owners are the stored login names.
const KIND: u8 = 2;

/// Also declares the migration that lists the login names of release 0.1.2.
pub(super) fn open(setup: &Setup) -> Result<Spellings> {
    let spellings = Spellings::open(setup, KIND)?;
    let listed = spellings.clone();
    setup.migration(&setup.table::<(String, String), Owner>()?, 1, move |tx, (subject, method), _| {
        if is_login_name(method, subject) { listed.add(tx, subject, subject.clone()) } else { Ok(()) }
    })?;
    Ok(spellings)
}

impl Accounts {
    /// Returns the owner of any spelling of a login name.
    pub(super) fn other_spelling(
        &self,
        tx: &mut DbTx,
        method: &str,
        subject: &str,
    ) -> Result<Option<Arc<Owner>>> {
        if !is_login_name(method, subject) {
            return Ok(None);
        }
        let listed = self.spellings.owners(tx, subject);
        let mut owner = self.owners.get(tx, &(key(subject), PASSWORD.to_owned()))?;
        for name in listed? {
            owner = owner.or(self.owners.get(tx, &(name, PASSWORD.to_owned()))?);
        }
        Ok(owner)
    }

    /// Fails if another account has the identity in any spelling.
    pub(super) fn claim_spelling(
        &self,
        tx: &mut DbTx,
        account: &Account,
        new: &StoredIdentity,
    ) -> Result<()> {
        let (subject, method) = new.key();
        if !is_login_name(&method, &subject) {
            return Ok(());
        }
        let owner = self.find(tx, &method, &subject)?;
        ensure(owner.is_none_or(|owner| owner == *account), AccountError::IdentityTaken)?;
        self.spellings.add(tx, &subject, subject.clone())
    }

    /// Frees an identity for other accounts.
    pub(super) fn release_identity(&self, tx: &mut DbTx, identity: &StoredIdentity) -> Result<()> {
        let stored @ (subject, method) = &identity.key();
        if is_login_name(method, subject) {
            self.spellings.remove(tx, subject, subject)?;
        }
        Ok(self.owners.remove(tx, stored).map(drop)?)
    }
}

fn is_login_name(method: &str, subject: &str) -> bool {
    method == PASSWORD && !subject.contains('@')
}
