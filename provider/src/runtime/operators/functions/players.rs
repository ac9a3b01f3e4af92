//! The built-in functions for players: lookup, kick and ban.

use std::time::Duration;

use agent::protocol::{Cause, Failure};
use base::Account;
use node::admin::{RecordOperation, RecordRequest};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use tables::operator::{KeyCodec, TableInfo};
use tables::{Db, Durability};
use wire::code;

use super::builtin::Outcome;
use super::peers::{self, Found, Request};
use super::records;
use crate::functions::call::GmCall;
use crate::functions::entry::{failure, invalid};
use crate::gateway::kick_sender::Notice;
use crate::presence::handle::Presence;
use crate::presence::hooks::SessionInfo;
use crate::runtime::serving::handle::Status;
use crate::shared::ban::{Ban, Bans};
use crate::shared::error::{Error, Result};
use crate::shared::records_config::BackendKind;
use crate::shared::unix_time::unix_millis;

/// The most records of one table that a lookup returns.
const RECORDS_PER_TABLE_MAX: u32 = 20;
/// How long a ban searches for the records of its account.
const RECORD_CHECK_TIMEOUT: Duration = Duration::from_secs(3);
const UNKNOWN_ACCOUNT: &str = "found no session or record of this account; check its spelling";

#[derive(Deserialize, JsonSchema)]
pub(super) struct Player {
    /// The player's account.
    account: String,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Kick {
    /// The player's account.
    account: String,
    /// The reason, which the player receives.
    #[schemars(length(min = 1, max = 200))]
    reason: String,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct NewBan {
    /// The player's account.
    account: String,
    /// The reason, which the player receives.
    #[schemars(length(min = 1, max = 200))]
    reason: String,
    /// The length of the ban. Without it, the ban is permanent.
    #[schemars(range(min = 1, max = 3_153_600_000_u64))]
    seconds: Option<u64>,
    /// Refuse an account without a session or a record. By default it is banned, with a warning.
    #[serde(default)]
    require_known: bool,
}

fn account(text: &str) -> Result<Account, Failure> {
    Account::new(text).map_err(|error| invalid("account", &error.to_string()))
}

pub(super) async fn lookup(status: Status, player: Player, _: GmCall) -> Outcome {
    let (account, common) = (account(&player.account)?, &status.parts.common);
    let Found { sessions, unreached } = sessions_of(&status, &account).await?;
    let ban = match common.db.get().zip(common.bans.get()) {
        Some((db, bans)) => transact(db, |tx| Ok(Ban::find(bans, tx, &account)?)).await?,
        None => None,
    };
    let (records, truncated) = records_of(&status, &player.account).await?;
    Ok(json!({
        "account": player.account,
        "session": sessions.last(),
        "sessions": sessions,
        "unreached": unreached,
        "ban": ban.as_ref().map(ban_json),
        "records": records,
        "truncated": truncated,
    }))
}

async fn sessions_of(status: &Status, account: &Account) -> Result<Found, Failure> {
    Ok(match presence(status) {
        Some((db, presence)) => {
            let sessions = transact(db, |tx| presence.sessions(tx, account)).await?;
            Found { sessions: sessions.iter().map(session_json).collect(), ..Found::default() }
        }
        None => {
            peers::find(&status.parts, &Request { account: account.to_string(), kick: None, ban: None }).await
        }
    })
}

/// Returns the game's records whose key is or begins with the account, and whether there are more.
async fn records_of(status: &Status, account: &str) -> Result<(Vec<Value>, bool), Failure> {
    let mut found = Vec::new();
    let mut truncated = false;
    for table in status.tables().into_iter().filter(|table| !table.internal) {
        let (records, has_more) = records_in(status, &table, account).await?;
        truncated |= has_more;
        found.extend(records.iter().map(|record| {
            let key = KeyCodec::display(&record["key"]);
            json!({ "table": table.name, "key": key, "value": record["value"], "history": table.history })
        }));
    }

    records::omit_values(&mut found);
    Ok((found, truncated))
}

/// Returns whether the game or the kit has a record of the account. The framework's tables would also have its ban.
async fn has_records(status: &Status, account: &str) -> Result<bool, Failure> {
    let is_kits = |table: &TableInfo| table.key == "text" && table.is_of_kit();
    for table in status.tables().into_iter().filter(|table| !table.internal || is_kits(table)) {
        let (records, _) = records_in(status, &table, account).await?;
        if !records.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Like [`records_of`], for one table.
async fn records_in(
    status: &Status,
    table: &TableInfo,
    account: &str,
) -> Result<(Vec<Value>, bool), Failure> {
    if table.key == "text" {
        let mut request = RecordRequest::new(RecordOperation::Get, table.name);
        request.key = Some(json!(account).to_string());
        let record = records::operate(status, request).await?;
        return Ok((Vec::from_iter(Some(record).filter(|it| !it["value"].is_null())), false));
    }
    if !table.key.starts_with("(text,") || table.durability == Durability::Memory {
        return Ok((Vec::new(), false));
    }

    let mut request = RecordRequest::new(RecordOperation::Scan, table.name);
    request.prefix = Some(json!([account]).to_string());
    request.count = RECORDS_PER_TABLE_MAX;
    let mut page = records::operate(status, request).await?;
    let mut records = page["records"].as_array_mut().map(std::mem::take).unwrap_or_default();
    records.retain(|record| !record["value"].is_null());
    Ok((records, !page["next"].is_null()))
}

pub(super) async fn kick(status: Status, kick: Kick, _: GmCall) -> Outcome {
    let account = account(&kick.account)?;
    let text = Ban::kick_text(kick.reason);

    match presence(&status) {
        Some((db, presence)) => {
            let count = transact(db, |tx| presence.log_out(tx, &account, code::KICKED.number, &text)).await?;
            Ok(json!({ "sessions": count, "unreached": [] }))
        }
        None => Ok(kick_everywhere(&status, &account, text, None).await),
    }
}

pub(super) async fn ban(status: Status, new: NewBan, call: GmCall) -> Outcome {
    let (account, (db, bans)) = (account(&new.account)?, bans(&status)?);
    check_storage(&status).await?;
    // An unreadable or contended record must not prevent a ban.
    let checked = tokio::time::timeout(RECORD_CHECK_TIMEOUT, has_records(&status, &new.account)).await;
    let has_records = matches!(checked, Ok(Ok(true)));
    if new.require_known && !has_records && sessions_of(&status, &account).await?.sessions.is_empty() {
        return Err(invalid("account", UNKNOWN_ACCOUNT));
    }
    let presence = presence(&status).map(|(_, presence)| presence);
    // A concurrent login either reads the ban or has its session ended.
    let store = transact(db, |tx| {
        let until_ms = new.seconds.map(|seconds| unix_millis(tx.now()) + seconds * 1_000);
        let ban = Ban { reason: new.reason.clone(), by: call.operator().to_owned(), until_ms };
        bans.put(tx, &account, ban.clone())?;
        let log_out =
            |presence: &Presence| presence.log_out_with(tx, (&account).into(), &Notice::of_ban(&ban));
        let ended = presence.as_ref().map(log_out).transpose()?;
        notify_hooks(&status, tx, &account);
        // After the hooks, which may keep track of the queue entry themselves.
        for host in status.parts.matches.hosts() {
            host.dequeue(tx, account.as_str())?;
            host.expel(tx, account.as_str(), new.seconds.map_or(Duration::MAX, Duration::from_secs))?;
        }
        Ok((ended, ban))
    });
    let (ended, ban) = store.await?;
    let mut reply = match ended {
        Some(count) => json!({ "sessions": count, "unreached": [] }),
        None => kick_everywhere(&status, &account, ban.notice(), Some(ban.clone())).await,
    };
    reply["ban"] = ban_json(&ban);
    if !has_records && reply["sessions"] == 0 {
        reply["warning"] = json!(format!("stored the ban, but {UNKNOWN_ACCOUNT}"));
    }
    Ok(reply)
}

pub(super) async fn unban(status: Status, player: Player, _: GmCall) -> Outcome {
    let (account, (db, bans)) = (account(&player.account)?, bans(&status)?);
    let remove = transact(db, |tx| {
        let was_banned = Ban::find(bans, tx, &account)?.is_some();
        bans.remove(tx, &account)?;
        notify_hooks(&status, tx, &account);
        for host in status.parts.matches.hosts() {
            host.expel(tx, account.as_str(), Duration::ZERO)?;
        }
        Ok(json!({ "was_banned": was_banned }))
    });
    remove.await
}

fn notify_hooks(status: &Status, tx: &mut tables::Tx, account: &Account) {
    if let Some(service) = &status.table.presence {
        service.notify_ban(tx, account);
    }
}

async fn kick_everywhere(status: &Status, account: &Account, text: String, ban: Option<Ban>) -> Value {
    let request = Request { account: account.to_string(), kick: Some(text), ban };
    let found = peers::find(&status.parts, &request).await;
    json!({ "sessions": found.sessions.len(), "unreached": found.unreached })
}

fn bans(status: &Status) -> Result<(&Db, &Bans), Failure> {
    let common = &status.parts.common;
    let why = "this game has no records; set provider.records.backend";
    common.db.get().zip(common.bans.get()).ok_or_else(|| no_bans(why))
}

/// Fails if a ban would be lost at a restart, or be unknown to other providers.
async fn check_storage(status: &Status) -> Result<(), Failure> {
    if status.parts.records.get().is_some_and(|records| records.is_shared()) {
        return Ok(());
    }
    if let Some(other) = peers::others(&status.parts).await.first() {
        return Err(no_bans(&format!(
            "{other} does not share this provider's records; give all providers one database server and set \
             provider.records.global_cache to \"service_manager\""
        )));
    }
    match status.parts.common.config.records.backend {
        BackendKind::Memory => Err(no_bans("the records are in memory only; set provider.records.backend")),
        _ => Ok(()),
    }
}

fn no_bans(why: &str) -> Failure {
    Failure::new(Cause::Failed, format_args!("failed to store bans: {why}"))
}

fn presence(status: &Status) -> Option<(&Db, Presence)> {
    status.table.presence.as_ref().map(|service| (&service.db, Presence(status.parts.gateways.clone())))
}

async fn transact<T>(db: &Db, code: impl FnMut(&mut tables::Tx) -> Result<T>) -> Result<T, Failure> {
    db.run(code).await.map_err(|error: Error| failure(&error, &[], true))
}

fn ban_json(ban: &Ban) -> Value {
    json!({ "reason": ban.reason, "by": ban.by, "until_ms": ban.until_ms })
}

fn session_json(session: &SessionInfo) -> Value {
    json!({
        "id": session.id.to_string(),
        "provider": session.home.as_ref().map(|home| home.as_str()),
        "linkd": session.link.as_ref().map(|link| link.linkd.as_str()),
        "link": session.link.as_ref().map(ToString::to_string),
        "connected": session.link.is_some(),
        "role": session.role.map(|role| role.0.to_string()),
        "device": session.device,
        "channels": session.channels,
    })
}
