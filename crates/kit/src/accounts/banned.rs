//! Keeps the identities of an account that is erased during a ban from opening another one. It stores only their
//! hashes, and only until the ban ends.

use std::time::Duration;

use linkstead::players::PersonalData;
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};

use super::records::{BannedIdentity, StoredIdentity};
use super::secrets;
use crate::common::account;
use crate::common::error::{KitError, continue_after_miss, ensure};

/// The time between checks of a ban, and so the longest that the hashes outlast it.
const CHECK_INTERVAL: Duration = Duration::from_secs(86_400);

#[derive(Clone)]
pub(super) struct BannedIdentities {
    table: Table<String, BannedIdentity>,
    framework: PersonalData,
    checks: Timer<Check>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Check {
    #[prost(string, tag = "1")]
    account: String,
    #[prost(string, repeated, tag = "2")]
    keys: Vec<String>,
}

impl BannedIdentities {
    pub fn open(setup: &Setup) -> Result<Self> {
        let table: Table<String, BannedIdentity> = setup.table()?;
        let framework = setup.personal_data()?;
        let checks = setup.timer("kit_banned_identity", {
            let table = table.clone();
            let framework = framework.clone();
            move |tx, fired: Fired<Check>| {
                if framework.ban(tx, &account(&fired.message.account)?)?.is_some() {
                    return fired.timer.schedule(tx, CHECK_INTERVAL, fired.message).map(drop);
                }
                for key in &fired.message.keys {
                    if table.get(tx, key)?.is_some_and(|it| it.account == fired.message.account) {
                        table.remove(tx, key)?;
                    }
                }
                Ok(())
            }
        })?;
        Ok(Self { table, framework, checks })
    }

    /// Remembers the identities of an account that is being erased, if it is banned.
    pub fn remember(&self, tx: &mut DbTx, account: &Account, identities: &[StoredIdentity]) -> Result<()> {
        if identities.is_empty() || self.framework.ban(tx, account)?.is_none() {
            return Ok(());
        }

        for stored in identities {
            let banned =
                BannedIdentity { account: account.to_string(), is_verified: stored.identity.is_verified };
            self.table.put(tx, &key(stored), banned)?;
        }
        let check = Check { account: account.to_string(), keys: identities.iter().map(key).collect() };
        self.checks.schedule(tx, CHECK_INTERVAL, check).map(drop)
    }

    /// Refuses an identity whose ban is in force. An unverified address yields to its verified owner, as it did
    /// before the erasure.
    pub fn check(&self, tx: &mut DbTx, new: &StoredIdentity) -> Result<()> {
        let Some(banned) = continue_after_miss(self.table.get(tx, &key(new)))? else { return Ok(()) };
        let yields = new.identity.is_verified && !banned.is_verified;
        ensure(
            yields || self.framework.ban(tx, &account(&banned.account)?)?.is_none(),
            KitError::PlayerBanned,
        )
    }
}

fn key(identity: &StoredIdentity) -> String {
    let (subject, method) = identity.key();
    secrets::hash(&format!("{}:{method}:{subject}", method.len()))
}
