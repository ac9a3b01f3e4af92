//! Turns bans on for a storage that has some, such as one that `serve` has used. A provider without a control plane
//! would otherwise admit the banned players.

use std::ops::Bound;

use tables::backend::BackendError;
use tables::{Backend, Record};
use tokio_util::sync::CancellationToken;

use crate::dispatch::table::Table;
use crate::records::RETRY_DELAY;
use crate::runtime::parts::Parts;
use crate::shared::ban::Ban;
use crate::shared::start_error::StartError;

/// Call it once the tables are registered. An explicit `provider.control.bans` wins.
pub(in crate::runtime) async fn enforce(
    parts: &Parts,
    table: &mut Table,
    cancel: &CancellationToken,
) -> Result<(), StartError> {
    let common = &parts.common;
    let is_decided = common.config.control.bans.is_some() || common.bans.get().is_some();
    let Some(records) = parts.records.get().filter(|_| !is_decided) else { return Ok(()) };
    let Some(storage) = records.backend().upgrade() else { return Ok(()) };

    let found = cancel.run_until_cancelled(has_bans(&*storage)).await;
    drop(storage);
    let opened = match found {
        Some(false) => return Ok(()),
        Some(true) => common
            .table(records.db())
            .map_err(|error| StartError::Module { name: "with bans", why: error.to_string() }),
        None => Err(StartError::Stopped),
    };
    if opened.is_err() {
        records.end().await;
    }

    let bans = opened?;
    common.bans.get_or_init(|| bans);
    table.enforce_bans();
    records.registered(cancel).await
}

/// Waits for the storage, as the registration of the tables does.
async fn has_bans(storage: &dyn Backend) -> bool {
    let mut warned = false;
    loop {
        match storage.scan(Ban::ID, Bound::Unbounded, 1).await {
            Ok(rows) => return !rows.is_empty(),
            Err(error @ (BackendError::Busy { .. } | BackendError::Database { .. })) => {
                if !std::mem::replace(&mut warned, true) {
                    tracing::warn!(%error, "failed to look for stored bans; retrying");
                }
            }
            // A record that cannot be read may be a ban.
            Err(_) => return true,
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
