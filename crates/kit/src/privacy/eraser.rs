//! Carries out an erasure. Each step removes data that is still there, so the job can restart from its beginning.

use std::sync::Arc;

use linkstead::collections::Queue;
use linkstead::players::PersonalData;
use linkstead::prelude::*;

use super::{Erasure, LOG};
use crate::common::{Common, PlayerData, now_ms};
use crate::profiles::Profiles;

/// The enabled parts, each with its key in an export.
type Parts = Vec<(&'static str, Box<dyn PlayerData>)>;

pub(super) struct Eraser {
    pub common: Arc<Common>,
    pub profiles: Profiles,
    pub parts: Parts,
    pub framework: PersonalData,
    pub log: Queue<u8, Erasure>,
}

impl Eraser {
    pub fn open(setup: &Setup) -> Result<Self> {
        let common = Common::open(setup)?;
        let mut parts: Parts = vec![("former_names", Box::new(Profiles::open(setup)?))];
        macro_rules! add {
            ($($name:literal => $handle:ty,)*) => {$(
                #[cfg(feature = $name)]
                if common.has($name) {
                    parts.push(($name, Box::new(<$handle>::open(setup)?)));
                }
            )*};
        }
        add! {
            "accounts" => crate::accounts::Accounts,
            "parties" => crate::parties::Parties,
            "guilds" => crate::guilds::Guilds,
            "friends" => crate::friends::Friends,
            "chat" => crate::chat::Chat,
            "leaderboards" => crate::leaderboards::Store,
            "mail" => crate::mail::Mail,
            // Before the goods, so that a reversed refund cannot return any afterwards.
            "purchases" => crate::purchases::Purchases,
            "economy" => crate::economy::Economy,
        }
        let framework = setup.personal_data()?;
        Ok(Self { common, profiles: Profiles::open(setup)?, parts, framework, log: setup.queue()? })
    }

    pub async fn run(&self, account: &Account) -> Result<()> {
        for (_, part) in &self.parts {
            self.repeat(account, &|tx| part.erase(tx, account)).await?;
        }
        if self.repeat(account, &|tx| self.common.hooks()?.erase(tx, account)).await? {
            // After the records, since their removal adds to the history.
            self.framework.erase(account).await?;
        }
        let finish = |tx: &mut DbTx| {
            self.profiles.table.remove(tx, account)?;
            self.log.push(tx, &LOG, Erasure { account: account.to_string(), erased_ms: now_ms(tx) })?;
            Ok(true)
        };
        self.repeat(account, &finish).await.map(drop)
    }

    /// Runs a step until it returns `true`. Returns `false` if another run has finished the erasure, after which the
    /// account ID may belong to a new profile.
    async fn repeat(
        &self,
        account: &Account,
        step: &(dyn Fn(&mut DbTx) -> Result<bool> + Sync),
    ) -> Result<bool> {
        loop {
            let attempt = self.common.db.transact(|tx| {
                let is_running = self.profiles.table.get(tx, account)?.is_some_and(|it| it.is_being_erased);
                is_running.then(|| step(tx)).transpose()
            });
            match attempt.await? {
                Some(false) => tokio::task::yield_now().await,
                outcome => return Ok(outcome.is_some()),
            }
        }
    }
}
