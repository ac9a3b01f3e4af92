//! Exports and erases players for operators, and lists the erasures for backups and the control plane.

use linkstead::collections::RANGE_ENTRIES_MAX;
use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Privacy;
use crate::common::account;
use crate::common::error::KitError;
use crate::profiles::Profiles;
use crate::support::Player;

pub(super) struct PrivacySupport {
    db: Db,
    privacy: Privacy,
    profiles: Profiles,
}

#[derive(Deserialize, JsonSchema)]
struct Export {
    /// The player's account ID.
    account: String,
    /// The `next` of the previous piece. It is refused if data that the two pieces share has changed since.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct Position {
    /// The `next` of the previous page.
    after: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
struct Reapply {
    /// Entries from `support.erasure.list`.
    #[schemars(length(min = 1, max = 1_000))]
    erasures: Vec<Listed>,
}

#[derive(Deserialize, JsonSchema)]
struct Listed {
    account: String,
    erased_ms: u64,
}

impl PrivacySupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { db: setup.db()?, privacy: Privacy::open(setup)?, profiles: Profiles::open(setup)? })
    }
}

#[module(id = 11291, name = "PrivacySupport", movable)]
impl PrivacySupport {
    /// Returns a player's data as JSON text, in pieces if `next` is not empty.
    #[gm_function(id = "support.player.export", risk = "read")]
    async fn export(&self, _cx: &Cx, export: Export) -> Result<Value> {
        Ok(json!(self.privacy.export_piece(&account(&export.account)?, &export.page_token).await?))
    }

    /// Schedules a player's erasure for the end of the grace period. The player or an operator can cancel it.
    #[gm_function(id = "support.erasure.request", risk = "write")]
    async fn request(&self, tx: &mut Tx, player: Player) -> Result<()> {
        self.privacy.request_erasure(tx, &account(&player.account)?)
    }

    /// Cancels a player's pending erasure.
    #[gm_function(id = "support.erasure.cancel", risk = "write")]
    async fn cancel(&self, tx: &mut Tx, player: Player) -> Result<()> {
        self.privacy.cancel_erasure(tx, &account(&player.account)?)
    }

    /// Erases a player without a grace period. This cannot be undone.
    #[gm_function(id = "support.erasure.now", risk = "danger")]
    async fn now(&self, tx: &mut Tx, player: Player) -> Result<()> {
        let account = account(&player.account)?;
        // A mistyped ID, or a name in its place, would stay in the list of erasures.
        self.profiles.require(tx, &account)?;
        self.privacy.erase_now(tx, &account)
    }

    /// Returns up to 1,000 finished erasures, oldest first. Only an empty page has no `next`. The control plane
    /// follows this list to erase its own copies of the players' text.
    #[gm_function(id = "support.erasure.list", risk = "read")]
    async fn list(&self, tx: &mut Tx, position: Position) -> Result<Value> {
        let after =
            position.after.map_or(Ok(0), |after| after.parse()).map_err(|_| KitError::InvalidCursor)?;
        let entries = self.privacy.erasures(tx, after, RANGE_ENTRIES_MAX)?.entries;
        let next = entries.last().map(|(number, _)| number.to_string());
        let erasures: Vec<_> = entries.into_iter().map(|(_, erasure)| erasure).collect();
        Ok(json!({ "erasures": erasures, "next": next }))
    }

    /// Erases the listed accounts that a restore has brought back, and returns their number. It may be repeated.
    #[gm_function(id = "support.erasure.reapply", risk = "danger", timeout = "5m")]
    async fn reapply(&self, _cx: &Cx, list: Reapply) -> Result<Value> {
        let accounts = list.erasures.iter().map(|it| account(&it.account)).collect::<Result<Vec<_>>>()?;
        let mut reapplied = 0;
        for (account, listed) in accounts.iter().zip(&list.erasures) {
            reapplied +=
                u32::from(self.db.transact(|tx| self.privacy.reapply(tx, account, listed.erased_ms)).await?);
        }
        Ok(json!({ "reapplied": reapplied }))
    }
}
