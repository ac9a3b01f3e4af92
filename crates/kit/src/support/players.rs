//! Finds, shows and renames players. Kicks and bans are built into the framework.

use std::sync::Arc;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Identities, Player, PlayerDetails, Search, paging};
use crate::common::paging::query_error;
use crate::common::{Common, account, text};
use crate::profiles::Profiles;
use crate::profiles::former_names::FormerName;
use crate::profiles::records::ProfileRecord;

/// Begins the cursor of a search that has reached the former names.
const FORMER: &str = "former:";

pub(super) struct PlayerSupport {
    common: Arc<Common>,
    profiles: Profiles,
}

#[derive(Deserialize, JsonSchema)]
struct Rename {
    /// The player's account ID.
    account: String,
    /// The new display name.
    name: String,
    /// Keeps the player from changing it, until `support.player.unlock_name`.
    #[serde(default)]
    lock: bool,
}

#[module(id = 11290, name = "PlayerSupport", movable)]
impl PlayerSupport {
    /// Lists players by the beginning of their name, and then by that of a former name. The first page begins with
    /// those whose account ID or linked identity is the whole text.
    #[gm_function(id = "support.player.search", risk = "read")]
    async fn search(&self, _cx: &Cx, search: Search) -> Result<Value> {
        let exact = self.find_exact(search.search_text.trim()).await?;
        let first = exact.iter().filter(|_| search.page_token.is_empty());
        let mut players: Vec<_> = first.map(|(account, record)| summary(account, record)).collect();
        // An identity may be too long for a name, or have other characters.
        let Ok(prefix) = text::name(&search.search_text, &(0..=text::NAME_MAX)) else {
            return Ok(json!({ "players": players, "next": "" }));
        };

        let mut next = String::new();
        let former_after = search.page_token.strip_prefix(FORMER);
        if former_after.is_none() {
            let page = self.profiles.names.search(&search.by_name(&self.common)).await?;
            let found = page.records.iter().filter(|(id, _)| exact.iter().all(|(other, _)| other != id));
            players.extend(found.map(|(account, record)| summary(account, record)));
            next = page.next;
        }
        if next.is_empty() && !prefix.is_empty() {
            next = self.search_former(&prefix, former_after.unwrap_or_default(), &mut players).await?;
        }
        Ok(json!({ "players": players, "next": next }))
    }

    /// Returns a player's profile, logins, guild, matches and sanctions, or null if the account has no profile.
    #[gm_function(id = "support.player.show", risk = "read")]
    async fn show(&self, tx: &mut Tx, player: Player) -> Result<Value> {
        let account = account(&player.account)?;
        let Some(record) = self.profiles.table.get(tx, &account)? else { return Ok(Value::Null) };
        let mut shown = summary(&account, &record);
        if record.is_being_erased {
            return Ok(shown);
        }
        shown["data"] = json!(record.data);
        shown["is_name_locked"] = json!(record.is_name_locked);
        shown["former_names"] = json!(self.profiles.former_names(tx, &account)?);
        shown["erasure_ms"] = json!(self.profiles.own(tx, &account)?.erasure_ms);
        let ban = self.common.framework.ban(tx, &account)?;
        shown["ban"] =
            ban.map(|ban| json!({ "reason": ban.reason, "by": ban.by, "until_ms": ban.until_ms })).into();
        let matches = self.common.framework.matches(tx, &account)?;
        shown["matches"] = matches.iter().map(|it| json!({ "type": it.match_type, "id": it.id })).collect();
        self.common
            .services()?
            .all::<dyn PlayerDetails>()
            .try_for_each(|it| it.describe(tx, &account, &mut shown))?;
        Ok(shown)
    }

    /// Sets a player's display name. The game's filter and hooks do not run.
    #[gm_function(id = "support.player.rename", risk = "write")]
    async fn rename(&self, tx: &mut Tx, rename: Rename) -> Result<()> {
        let account = account(&rename.account)?;
        self.profiles.set_name(tx, &account, &rename.name)?;
        self.profiles.require_mut(tx, &account)?.is_name_locked |= rename.lock;
        Ok(())
    }

    /// Lets a player change the display name again.
    #[gm_function(id = "support.player.unlock_name", risk = "write")]
    async fn unlock_name(&self, tx: &mut Tx, player: Player) -> Result<()> {
        self.profiles.require_mut(tx, &account(&player.account)?)?.is_name_locked = false;
        Ok(())
    }
}

impl PlayerSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { common: Common::open(setup)?, profiles: Profiles::open(setup)? })
    }

    /// Adds a page of the players with a former name, except those already listed, and returns the next cursor.
    async fn search_former(&self, prefix: &String, after: &str, players: &mut Vec<Value>) -> Result<String> {
        let query = self.profiles.former.query(FormerName::BY_NAME).starts_with(prefix).after(after);
        let page = query.page(paging(&self.common, after).count as usize).await.map_err(query_error)?;
        let accounts: Vec<_> = page.records.iter().map(|((account, _), _)| account.clone()).collect();
        let profiles = self.common.db.transact(|tx| self.profiles.get_all(tx, &accounts)).await?;

        for (((account, _), former), profile) in page.records.iter().zip(profiles) {
            if !profile.name.is_empty() && players.iter().all(|listed| listed["account"] != account.as_str())
            {
                let mut row = summary(account, &profile);
                row["former_name"] = json!(former.name);
                players.push(row);
            }
        }
        Ok(page.next.map(|next| format!("{FORMER}{next}")).unwrap_or_default())
    }

    async fn find_exact(&self, typed: &str) -> Result<Vec<(Account, Arc<ProfileRecord>)>> {
        let mut candidates = std::collections::BTreeSet::from_iter(Account::new(typed).ok());
        if let Some(identities) = self.common.service::<dyn Identities>()? {
            candidates.extend(identities.owners(typed).await?);
        }
        let read = self.common.db.transact(|tx| {
            let found = tx.each(&candidates, |tx, account| self.profiles.table.get(tx, account))?;
            Ok(candidates
                .iter()
                .zip(found)
                .filter_map(|(account, it)| Some((account.clone(), it?)))
                .collect())
        });
        read.await
    }
}

fn summary(account: &Account, record: &ProfileRecord) -> Value {
    json!({
        "account": account.as_str(),
        "name": record.name,
        "created_ms": record.created_ms,
        "seen_ms": record.seen_ms,
        "is_online": record.is_online,
        "is_being_erased": record.is_being_erased,
    })
}
