//! Coins that operators create and destroy. Each change is also booked in the account's [`Grants`], so the audit still
//! adds up.

use std::ops::Bound;
use std::time::Duration;

use linkstead::gm::GmCall;
use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::records::Grants;
use crate::rules;
use crate::store::Store;

/// Accounts per scan.
const PAGE: usize = 1_000;
/// How many of an account's last payouts are remembered.
const PAYOUTS_MAX: usize = 16;

/// The arguments of `coins.grant`.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Grant {
    /// An account that has been opened.
    pub account: String,
    /// The coins to create.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub coins: u64,
    /// A note that is stored with the account's grants, until the next one.
    #[serde(default)]
    #[schemars(length(max = 500))]
    pub note: String,
}

/// The arguments of `coins.confiscate`.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Confiscation {
    /// An account that has been opened.
    pub account: String,
}

/// The arguments of `coins.payout`.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct Payout {
    /// The coins that each account gets.
    #[schemars(range(min = 1, max = 1_000_000))]
    coins: u64,
    /// The pause after each account in milliseconds, which limits the load on the game.
    #[serde(default = "default_pause")]
    #[schemars(range(max = 60_000))]
    pause_ms: u64,
}

fn default_pause() -> u64 {
    50
}

/// An account's coins before and after a change.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Change {
    before: u64,
    after: u64,
}

/// The result of `coins.payout`.
#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct PaidOut {
    /// The accounts that this attempt paid.
    paid: u64,
    /// The accounts that an earlier attempt had paid.
    skipped: u64,
}

pub(crate) fn grant(store: &Store, tx: &mut DbTx, name: &String, coins: u64) -> Result<Change> {
    let account = store.account(tx, name)?;
    let before = account.coins;
    // An edited record may be near the end of its range.
    account.coins = rules::check_amount(before.saturating_add(coins))?;
    store.grants.get_or_default(tx, name)?.granted += coins;
    Ok(Change { before, after: before + coins })
}

pub(crate) fn confiscate(store: &Store, tx: &mut DbTx, name: &String) -> Result<Change> {
    let before = std::mem::take(&mut store.account(tx, name)?.coins);
    let confiscated = &mut store.grants.get_or_default(tx, name)?.confiscated;
    *confiscated = confiscated.saturating_add(before);
    Ok(Change { before, after: 0 })
}

/// Pays every account in a transaction of its own. A retry starts from the beginning and skips the paid ones.
pub(crate) async fn pay_out(store: &Store, payout: &Payout, call: &GmCall) -> Result<PaidOut> {
    let (mut total, mut after) = (0, Bound::Unbounded);
    while let Some(names) = next_page(store, &mut after).await? {
        total += names.len() as u64;
    }
    call.log(&format!("paying {} coins to each of {total} accounts", payout.coins));
    let (mut result, mut after) = (PaidOut::default(), Bound::Unbounded);
    while let Some(names) = next_page(store, &mut after).await? {
        for name in names {
            call.check_cancelled()?;
            let is_new = store.db.run(|tx| pay_once(store, tx, &name, payout.coins, call.key())).await?;
            *if is_new { &mut result.paid } else { &mut result.skipped } += 1;
            let done = result.paid + result.skipped;
            call.progress(done, total.max(done), &name);
            if is_new {
                // A cancellation ends the pause.
                let _ = tokio::time::timeout(Duration::from_millis(payout.pause_ms), call.cancelled()).await;
                call.check_cancelled()?;
            }
        }
    }
    Ok(result)
}

/// Returns the next account names, or `None` at the end.
async fn next_page(store: &Store, after: &mut Bound<String>) -> Result<Option<Vec<String>>> {
    let page = store.accounts.scan((after.clone(), Bound::Unbounded), PAGE).await?;
    let Some((last, _)) = page.last() else { return Ok(None) };
    *after = Bound::Excluded(last.clone());
    Ok(Some(page.into_iter().map(|(name, _)| name).collect()))
}

/// Returns false if the payout `key` has already paid this account.
fn pay_once(store: &Store, tx: &mut DbTx, name: &String, coins: u64, key: &str) -> Result<bool> {
    let Grants { payouts, .. } = store.grants.get_or_default(tx, name)?;
    if payouts.iter().any(|paid| paid == key) {
        return Ok(false);
    }
    payouts.insert(0, key.to_owned());
    payouts.truncate(PAYOUTS_MAX);
    grant(store, tx, name, coins).map(|_| true)
}
