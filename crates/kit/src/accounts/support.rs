//! Gives players their accounts back. Each function can also give an account to a stranger, so all need an approval.

use std::collections::BTreeSet;
use std::pin::Pin;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Accounts;
use crate::common::{account, text};
use crate::support::{Identities, PAGE_ENTRIES, PlayerDetails};

pub(super) struct AccountSupport(Accounts);

#[derive(Deserialize, JsonSchema)]
struct SetIdentity {
    /// The player's account ID.
    account: String,
    /// `password` or the name of a verifier, such as `google`.
    method: String,
    /// The new email address or login name, or the user's ID at the verifier.
    subject: String,
    /// Whether the password stays valid. Otherwise the player resets it with a code sent to the new address.
    #[serde(default)]
    keeps_password: bool,
}

#[derive(Deserialize, JsonSchema)]
struct Detach {
    /// The player's account ID.
    account: String,
    /// `guest`, `password` or the name of a verifier.
    method: String,
}

#[derive(Deserialize, JsonSchema)]
struct RecoverGuest {
    /// The ID of the account that the player has lost.
    account: String,
    /// The ID of the guest account on the player's present device.
    new_guest: String,
}

impl AccountSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Accounts::open(setup).map(Self)
    }
}

#[module(id = 11298, name = "AccountSupport", movable)]
impl AccountSupport {
    /// Replaces or adds a player's identity of one method, and ends the player's sessions. An email address counts as
    /// verified.
    #[gm_function(id = "support.account.set_identity", risk = "danger")]
    async fn set_identity(&self, tx: &mut Tx, set: SetIdentity) -> Result<()> {
        self.0.set_identity(tx, &account(&set.account)?, &set.method, &set.subject, set.keeps_password)
    }

    /// Removes a player's identity, even the last, and ends the player's sessions. Another account can then link it.
    #[gm_function(id = "support.account.detach", risk = "danger")]
    async fn detach(&self, tx: &mut Tx, detach: Detach) -> Result<()> {
        self.0.detach(tx, &account(&detach.account)?, &detach.method).map(drop)
    }

    /// Makes the device of a new guest log in to a lost account. The new guest's account and the lost account's former
    /// device lose their guest login.
    #[gm_function(id = "support.account.recover_guest", risk = "danger")]
    async fn recover_guest(&self, tx: &mut Tx, recover: RecoverGuest) -> Result<()> {
        self.0.recover_guest(tx, &account(&recover.account)?, &account(&recover.new_guest)?)
    }
}

impl PlayerDetails for Accounts {
    fn describe(&self, tx: &mut DbTx, player: &Account, shown: &mut Value) -> Result<()> {
        shown["access"] = json!(self.details(tx, player)?);
        Ok(())
    }
}

impl Identities for Accounts {
    fn owners<'a>(
        &'a self,
        typed: &'a str,
    ) -> Pin<Box<dyn Future<Output = Result<Vec<Account>>> + Send + 'a>> {
        // The stored forms of a verifier's subject, an email address and a login name.
        let forms = BTreeSet::from([typed.to_owned(), typed.to_lowercase(), text::fold(typed)]);
        Box::pin(async move {
            let mut owners = Vec::new();
            for subject in forms.into_iter().filter(|it| (1..=text::FOLDED_BYTES_MAX).contains(&it.len())) {
                for (_, owner) in self.owners.scan_prefix(&(subject,), None, PAGE_ENTRIES).await? {
                    owners.push(account(&owner.account)?);
                }
            }
            Ok(owners)
        })
    }
}
