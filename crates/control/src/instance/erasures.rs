//! Follows each game's list of erased accounts, and removes their text from the control store. The game decides when
//! an account is erased.
//!
//! A row marks each finished erasure. The position in the list is only in memory and is reset from time to time, so an
//! erasure is found even if it was listed late or a restore has rolled the list back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use agent::{Caller, Risk, Scope};
use control_store::Update;
use serde::Deserialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::accounts::Accounts;
use crate::api_error::{ApiError, Result};
use crate::audit;
use crate::cluster::Invocation;
use crate::http::App;

/// The game-master function that pages the list.
const FUNCTION: &str = "support.erasure.list";
const PREFIX: &str = "erased/";
/// The rounds after which the lists are read from their beginning: an hour by default.
const ROUNDS_PER_RESET: u32 = 720;
/// In an exclusive store, one round stands for this many, since each reads the game's storage.
const EXCLUSIVE_ROUND_FACTOR: u32 = 6;
/// A round stops reading a list after this many pages, or once it has this many new accounts.
const PAGES_MAX: usize = 100;
const ACCOUNTS_MAX: usize = 10_000;
/// A search reads the whole audit log, so the job then pauses for this many times as long.
const PAUSE_FACTOR: u32 = 4;

#[derive(Deserialize)]
struct Page {
    erasures: Vec<Erasure>,
    /// The position after this page.
    next: Option<String>,
}

#[derive(Deserialize)]
struct Erasure {
    account: String,
    erased_ms: u64,
}

/// Makes the audit text of the games that list erasures erasable.
pub(super) fn select_scopes(app: &Arc<App>) {
    let weak = Arc::downgrade(app);
    app.audit.set_erasable(move |scope| {
        weak.upgrade().is_some_and(|app| app.cluster.has_function(scope, FUNCTION))
    });
}

/// Runs a round after each `interval`. It never returns.
pub(super) async fn follow(app: Arc<App>, interval: Duration) {
    let factor = if app.store.is_exclusive() { EXCLUSIVE_ROUND_FACTOR } else { 1 };
    loop {
        let mut positions = BTreeMap::new();
        for _ in 0..ROUNDS_PER_RESET / factor {
            sleep(interval * factor).await;
            for (scope, agent, function) in app.cluster.first_agents(FUNCTION) {
                if function.risk != Risk::Read {
                    continue;
                }
                let position = positions.entry(scope.clone()).or_default();
                let call = Invocation {
                    scope,
                    function,
                    arguments: json!({}),
                    caller: Caller::new(app.cluster.instance()),
                    agent: Some(agent),
                    idempotency_key: None,
                };
                if let Err(error) = Box::pin(catch_up(&app, &call, position, interval)).await {
                    tracing::warn!(
                        scope = %call.scope,
                        error = error.message,
                        "failed to remove the text of erased accounts from the control store; retrying"
                    );
                }
            }
        }
    }
}

async fn catch_up(
    app: &App,
    call: &Invocation,
    position: &mut Option<String>,
    interval: Duration,
) -> Result<()> {
    let mut after = position.clone();
    let mut new = BTreeMap::new();
    for _ in 0..PAGES_MAX {
        let reply =
            app.cluster.invoke(Invocation { arguments: json!({ "after": after }), ..call.clone() }).await?;
        let page: Page = serde_json::from_value(reply.result)
            .map_err(|error| ApiError::invalid(format!("{FUNCTION} returned an invalid page: {error}")))?;
        for Erasure { account, erased_ms } in page.erasures {
            if app
                .store
                .get::<u64>(&key(&call.scope, &account))
                .await?
                .is_none_or(|row| row.value < erased_ms)
            {
                new.insert(account, erased_ms);
            }
        }
        let Some(next) = page.next else { break };
        after = Some(next);
        if new.len() >= ACCOUNTS_MAX {
            break;
        }
    }
    if !new.is_empty() {
        // The outcome of the call that caused an erasure may not be stored yet.
        sleep(interval).await;
        let began = Instant::now();
        let finished = erase(app, &call.scope, &new).await;
        sleep(began.elapsed() * PAUSE_FACTOR).await;
        if !finished? {
            return Ok(());
        }
    }
    *position = after;
    Ok(())
}

/// Returns false if a running call still needs the text of one of the accounts.
async fn erase(app: &App, scope: &Scope, erasures: &BTreeMap<String, u64>) -> Result<bool> {
    let accounts = Accounts(erasures.keys().cloned().collect());
    // An approval may start a task, and both add audit entries.
    let mut in_use = app.access.erase_approvals(scope, &accounts).await?;
    in_use.extend(app.cluster.erase_calls(scope, &accounts).await?);
    app.audit.flush().await?;
    audit::erase(&app.store, &app.audit, scope, &accounts).await?;
    for (account, erased_ms) in erasures.iter().filter(|(account, _)| !in_use.contains(account.as_str())) {
        app.store.update(&key(scope, account), |_| (Update::Put(*erased_ms), ())).await?;
    }
    Ok(in_use.is_empty())
}

fn key(scope: &Scope, account: &str) -> String {
    format!("{PREFIX}{scope}/{account}")
}
