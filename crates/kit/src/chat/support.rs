//! Mutes and reports. These functions show a conversation only around a reported line.

use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::records::Log;
use super::{Chat, ChatError, Report};
use crate::common::{Common, account};
use crate::messages::ReadHistory;
use crate::profiles::Profiles;
use crate::support::{Player, PlayerDetails, paging};

/// The lines that a report shows before and after its own.
const CONTEXT_LINES: u32 = 5;

pub(super) struct ChatSupport {
    common: Arc<Common>,
    profiles: Profiles,
    chat: Chat,
}

#[derive(Deserialize, JsonSchema)]
struct NewMute {
    /// The player's account ID.
    account: String,
    /// The reason, which the player can read.
    #[schemars(length(min = 1, max = 200))]
    reason: String,
    #[schemars(range(min = 1, max = 3_153_600_000_u64))]
    seconds: u64,
}

#[derive(Deserialize, JsonSchema)]
struct List {
    #[serde(default)]
    closed: bool,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct ReportId {
    id: u64,
}

#[module(id = 11293, name = "ChatSupport", movable)]
impl ChatSupport {
    /// Refuses a player's chat lines for a time, in place of any earlier mute.
    #[gm_function(id = "support.player.mute", risk = "write")]
    async fn mute(&self, tx: &mut Tx, mute: NewMute) -> Result<()> {
        self.chat.mute(tx, &account(&mute.account)?, Duration::from_secs(mute.seconds), &mute.reason)
    }

    /// Ends a player's mute.
    #[gm_function(id = "support.player.unmute", risk = "write")]
    async fn unmute(&self, tx: &mut Tx, player: Player) -> Result<()> {
        self.chat.unmute(tx, &account(&player.account)?)
    }

    /// Lists the open reports, oldest first, or the closed ones, newest first.
    #[gm_function(id = "support.report.list", risk = "read")]
    async fn list(&self, _cx: &Cx, list: List) -> Result<Value> {
        let page = self.chat.reports(list.closed, &paging(&self.common, &list.page_token)).await?;
        let mut reports = Vec::new();
        for (id, report) in &page.records {
            reports.push(self.common.db.transact(|tx| self.describe(tx, *id, report)).await?);
        }
        Ok(json!({ "reports": reports, "next": page.next.unwrap_or_default() }))
    }

    /// Returns a report, the lines around the reported one, and the author's mute.
    #[gm_function(id = "support.report.show", risk = "read")]
    async fn show(&self, tx: &mut Tx, selected: ReportId) -> Result<Value> {
        let report = self.require(tx, selected.id)?;
        let log = Log::new(&account(&report.reporter)?, report.kind(), report.conversation_id.clone());
        let count = (2 * CONTEXT_LINES + 1).min(paging(&self.common, "").count);
        let before = report.number + u64::from(count / 2) + 1;
        let mut shown = self.describe(tx, selected.id, &report)?;
        shown["lines"] =
            json!(self.chat.read(tx, &log, &ReadHistory { before, count, ..Default::default() })?.lines);
        shown["mute"] = json!(self.chat.muted(tx, &account(&report.author)?)?);
        Ok(shown)
    }

    /// Deletes the reported line for all its readers. The report keeps its copy.
    #[gm_function(id = "support.report.delete_line", risk = "write")]
    async fn delete_line(&self, tx: &mut Tx, selected: ReportId) -> Result<Value> {
        let report = self.require(tx, selected.id)?;
        self.chat.remove_line(tx, &account(&report.reporter)?, &report.conversation(), report.number)?;
        self.describe(tx, selected.id, &report)
    }

    /// Marks a report as dealt with.
    #[gm_function(id = "support.report.close", risk = "write")]
    async fn close(&self, tx: &mut Tx, selected: ReportId) -> Result<Value> {
        let report = self.chat.close_report(tx, selected.id)?;
        self.describe(tx, selected.id, &report)
    }
}

impl ChatSupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { common: Common::open(setup)?, profiles: Profiles::open(setup)?, chat: Chat::open(setup)? })
    }

    fn require(&self, tx: &mut DbTx, id: u64) -> Result<Arc<Report>> {
        Ok(self.chat.reports.table.get(tx, &id)?.ok_or(ChatError::NoSuchReport)?)
    }

    fn describe(&self, tx: &mut DbTx, id: u64, report: &Report) -> Result<Value> {
        let profiles = self.profiles.get_all(tx, &[account(&report.reporter)?, account(&report.author)?])?;
        let mut shown = json!(report);
        shown["id"] = id.into();
        shown["kind"] = report.kind().as_str_name().to_lowercase().into();
        shown["reporter"] = json!({ "account": report.reporter, "name": profiles[0].name });
        shown["author"] = json!({ "account": report.author, "name": profiles[1].name });
        Ok(shown)
    }
}

impl PlayerDetails for Chat {
    fn describe(&self, tx: &mut DbTx, player: &Account, shown: &mut Value) -> Result<()> {
        shown["mute"] = json!(self.muted(tx, player)?);
        Ok(())
    }
}
