//! Shows, grants and reverses ledger entries for operators. Their reasons go to the audit log, not to the ledger.

use std::collections::BTreeMap;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Auditor, Entry, Holder, Ledger, LedgerError, PostingId, Trades};
use crate::common::error::ensure;
use crate::common::{DAY_MS, account, now_ms, paging};
use crate::messages::{Change, Goods, Paging};
use crate::support::Player;

const CHART_DAYS: usize = 30;

pub(super) struct EconomySupport {
    db: Db,
    ledger: Ledger,
    trades: Trades,
    auditor: Auditor,
}

#[derive(Deserialize, JsonSchema)]
struct List {
    /// "player:" and an account ID, "guild:" and its number, or "escrow:" and a name.
    holder: String,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

#[derive(Deserialize, JsonSchema)]
struct Adjustment {
    /// "player:" and an account ID, or "guild:" and its number.
    holder: String,
    /// A name from the game's catalog, such as "coins".
    asset: String,
    #[schemars(range(min = 1))]
    amount: u64,
    /// Only for `economy.take`: the id of a unique item.
    #[serde(default)]
    item: u64,
    /// The custom data of a new unique item.
    #[serde(default)]
    data: String,
}

#[derive(Deserialize, JsonSchema)]
struct Trace {
    item: u64,
    /// The last posting of the previous page.
    before: Option<PostingId>,
}

#[derive(Deserialize, JsonSchema)]
struct Reverse {
    /// One posting of each entry, the latest entry first.
    #[schemars(length(min = 1, max = 20))]
    postings: Vec<PostingId>,
}

#[derive(Deserialize, JsonSchema)]
struct Day {
    /// 0 for today in UTC.
    #[serde(default)]
    days_ago: u32,
}

#[derive(Deserialize, JsonSchema)]
struct Chart {
    /// Empty for the asset with the largest flow.
    #[serde(default)]
    asset: String,
}

impl EconomySupport {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            db: setup.db()?,
            ledger: Ledger::open(setup)?,
            trades: Trades::open(setup)?,
            auditor: Auditor::open(setup)?,
        })
    }

    async fn today(&self) -> Result<u32> {
        self.db.transact(|tx| Ok((now_ms(tx) / DAY_MS) as u32)).await
    }
}

#[module(id = 11295, name = "EconomySupport", movable)]
impl EconomySupport {
    /// Lists a holder's balances.
    #[gm_function(id = "economy.balances", risk = "read")]
    async fn balances(&self, tx: &mut Tx, list: List) -> Result<Value> {
        Ok(json!(self.ledger.balances(tx, &list.holder.parse()?, &list.page())?))
    }

    /// Lists a holder's unique items.
    #[gm_function(id = "economy.items", risk = "read")]
    async fn items(&self, tx: &mut Tx, list: List) -> Result<Value> {
        Ok(json!(self.ledger.items(tx, &list.holder.parse()?, &list.page())?))
    }

    /// Lists a holder's changes, newest first.
    #[gm_function(id = "economy.history", risk = "read")]
    async fn history(&self, tx: &mut Tx, list: List) -> Result<Value> {
        Ok(json!(self.ledger.history(tx, &list.holder.parse()?, &list.page())?))
    }

    /// Lists a player's open trades. Each side's goods are in the escrow "trade/" and its account ID.
    #[gm_function(id = "economy.trades", risk = "read")]
    async fn trades(&self, tx: &mut Tx, player: Player) -> Result<Value> {
        let player = account(&player.account)?;
        let mut trades =
            paging::all(|page| self.trades.list(tx, &player, page).map(|it| (it.trades, it.next)))?;
        // With the items' data, 20 trades could exceed the size of a result.
        let sides = trades.iter_mut().flat_map(|trade| &mut trade.sides);
        sides.flat_map(|side| &mut side.goods).for_each(|goods| goods.data.clear());
        Ok(json!({ "trades": trades }))
    }

    /// Shows the whole entry that a posting belongs to.
    #[gm_function(id = "economy.entry", risk = "read")]
    async fn entry(&self, tx: &mut Tx, posting: PostingId) -> Result<Value> {
        self.ledger.entry(tx, &posting).map(describe)
    }

    /// Lists the owners of a unique item, newest first.
    #[gm_function(id = "economy.trace", risk = "read")]
    async fn trace(&self, tx: &mut Tx, trace: Trace) -> Result<Value> {
        self.ledger.trace(tx, trace.item, trace.before.as_ref(), 0).map(describe)
    }

    /// Sums up each source and sink for one day.
    #[gm_function(id = "economy.flows", risk = "read")]
    async fn flows(&self, _cx: &Cx, day: Day) -> Result<Value> {
        let today = self.today().await?;
        Ok(json!({ "flows": self.ledger.flows(today.saturating_sub(day.days_ago)).await? }))
    }

    /// Sums up one asset's sources and sinks for each of the last 30 days, oldest first.
    #[gm_function(id = "economy.daily", risk = "read")]
    async fn daily(&self, _cx: &Cx, chart: Chart) -> Result<Value> {
        let first_day = (self.today().await? + 1).saturating_sub(CHART_DAYS as u32);
        let mut assets = BTreeMap::<String, BTreeMap<String, [i64; CHART_DAYS]>>::new();
        for at in 0..CHART_DAYS {
            for flow in self.ledger.flows(first_day + at as u32).await? {
                assets.entry(flow.asset).or_default().entry(flow.holder).or_default()[at] = flow.amount;
            }
        }
        let largest = assets
            .keys()
            .max_by_key(|name| assets[*name].values().flatten().map(|it| it.unsigned_abs()).max());
        let asset = largest.filter(|_| chart.asset.is_empty()).unwrap_or(&chart.asset);
        Ok(json!({
            "first_day_ms": u64::from(first_day) * DAY_MS,
            "assets": assets.keys().collect::<Vec<_>>(),
            "asset": asset,
            "holders": assets.get(asset).cloned().unwrap_or_default(),
        }))
    }

    /// Gives goods from the source "operator".
    #[gm_function(id = "economy.grant", risk = "write")]
    async fn grant(&self, tx: &mut Tx, adjustment: Adjustment) -> Result<Value> {
        adjustment.post(tx, &self.ledger, &Holder::source("operator"), &adjustment.holder()?)
    }

    /// Moves goods to the sink "operator".
    #[gm_function(id = "economy.take", risk = "danger")]
    async fn take(&self, tx: &mut Tx, adjustment: Adjustment) -> Result<Value> {
        adjustment.post(tx, &self.ledger, &adjustment.holder()?, &Holder::sink("operator"))
    }

    /// Reverses all of these entries or, if a holder no longer has the goods, none.
    #[gm_function(id = "economy.reverse", risk = "danger")]
    async fn reverse(&self, tx: &mut Tx, reverse: Reverse) -> Result<Value> {
        let entries = reverse.postings.iter().map(|posting| Ok(self.ledger.reverse(tx, posting)?.entry));
        Ok(json!({ "entries": entries.collect::<Result<Vec<_>>>()? }))
    }

    /// Verifies the whole ledger, and then removes its expired postings.
    #[gm_function(id = "economy.audit", risk = "write", task, timeout = "24h")]
    async fn audit(&self, _cx: &Cx) -> Result<Value> {
        Ok(json!(self.auditor.run().await?))
    }

    /// Verifies the totals of all balances, and the postings since the last audit.
    #[gm_function(id = "economy.audit_new", risk = "write", task, timeout = "24h")]
    async fn audit_new(&self, _cx: &Cx) -> Result<Value> {
        Ok(json!(self.auditor.verify_new().await?))
    }

    /// Shows the result of the last audit.
    #[gm_function(id = "economy.last_audit", risk = "read")]
    async fn last_audit(&self, tx: &mut Tx) -> Result<Value> {
        Ok(json!(self.auditor.last_report(tx)?))
    }
}

impl List {
    fn page(&self) -> Paging {
        Paging::default().with_after(&self.page_token)
    }
}

impl Adjustment {
    /// An escrow that lacks its goods could not refund them.
    fn holder(&self) -> Result<Holder> {
        let holder: Holder = self.holder.parse()?;
        ensure(holder.kind() != "escrow", LedgerError::InEscrow).map(|()| holder)
    }

    fn post(&self, tx: &mut DbTx, ledger: &Ledger, from: &Holder, to: &Holder) -> Result<Value> {
        let goods = Goods::new(self.asset.trim(), self.amount).with_item(self.item).with_data(&self.data);
        let posted = ledger.post(tx, &Entry::new("operator", "").transfer(from, to, [goods]))?;
        Ok(json!({ "entry": posted.entry, "goods": posted.goods }))
    }
}

fn describe(postings: Vec<(PostingId, Change)>) -> Value {
    postings.into_iter().map(|(posting, change)| json!({ "posting": posting, "change": change })).collect()
}
