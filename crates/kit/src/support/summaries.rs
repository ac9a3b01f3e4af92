//! Returns the names and bans of several players, so that no other function needs to add them to its lists.

use linkstead::players::PersonalData;
use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::error::{KitError, ensure};
use crate::profiles::Profiles;

const ACCOUNTS_MAX: usize = 100;

pub(super) struct SummarySupport {
    profiles: Profiles,
    framework: PersonalData,
}

#[derive(Deserialize, JsonSchema)]
struct Players {
    /// Account IDs. Text that is none is skipped.
    #[schemars(length(max = ACCOUNTS_MAX))]
    accounts: Vec<String>,
}

impl SummarySupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { profiles: Profiles::open(setup)?, framework: setup.personal_data()? })
    }
}

#[module(id = 11299, name = "SummarySupport", movable)]
impl SummarySupport {
    /// Returns the name of each player, which is empty without a profile, and whether a ban is in force.
    #[gm_function(id = "support.player.summaries", risk = "read")]
    async fn summaries(&self, tx: &mut Tx, players: Players) -> Result<Value> {
        ensure(players.accounts.len() <= ACCOUNTS_MAX, KitError::PageTooLarge)?;
        let accounts: Vec<_> = players.accounts.iter().filter_map(|id| Account::new(id).ok()).collect();
        let bans = self.framework.prefetch_bans(tx, &accounts);
        let profiles = self.profiles.get_all(tx, &accounts)?;
        bans?;

        let mut summaries = Vec::new();
        for (account, profile) in accounts.iter().zip(profiles) {
            let is_banned = self.profiles.ban(tx, account)?.is_some();
            summaries
                .push(json!({ "account": account.as_str(), "name": profile.name, "is_banned": is_banned }));
        }
        Ok(json!({ "players": summaries }))
    }
}
