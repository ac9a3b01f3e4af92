//! The defaults that depend on whether a storage is new. They never change the format of an existing one.

use std::sync::Arc;
use std::time::Duration;

use tables::schema::{Schema, TableShape, stored};
use tables::{Backend, Record};
use tokio_util::sync::CancellationToken;

use super::open;
use crate::shared::common::GameInputs;
use crate::shared::records_config::{BackendKind, RecordsConfig};
use crate::shared::start_error::StartError;
use crate::shared::stored_result::Done;

const REPLY_AGE_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Makes the storage choices that the game has left open. Returns the storage, which it may have opened
/// for that.
pub(crate) async fn apply_defaults(
    mut storage: Option<Arc<dyn Backend>>,
    config: &RecordsConfig,
    cluster: &str,
    game: &mut GameInputs,
    cancel: &CancellationToken,
) -> Result<Option<Arc<dyn Backend>>, StartError> {
    if storage.is_none() && !matches!(config.backend, BackendKind::None | BackendKind::Memory) {
        storage = Some(open::own(config, cluster)?);
    }

    if !game.storage.has_dependents {
        game.storage.has_dependents = match &storage {
            Some(storage) => {
                let read = cancel.run_until_cancelled(read_schema(&**storage)).await;
                read.ok_or(StartError::Stopped)?.is_some_and(|schema| needs_no_switch(&schema))
            }
            None => true,
        };
    }
    if game.storage.has_dependents {
        game.storage.reply_age_max.get_or_insert(REPLY_AGE_MAX);
    }
    Ok(storage)
}

/// Waits for the storage, as the registration of the tables does. That also reports a schema that is unreadable here.
async fn read_schema(storage: &dyn Backend) -> Option<Schema> {
    let mut warned = false;
    loop {
        match storage.schema().await {
            Ok((_, bytes)) => return stored::read(&bytes).ok().inspect(log_if_new),
            Err(error) if !warned => tracing::warn!(%error, "failed to read the storage's schema; retrying"),
            Err(_) => {}
        }
        warned = true;
        tokio::time::sleep(open::RETRY_DELAY).await;
    }
}

fn log_if_new(schema: &Schema) {
    if schema.tables.is_empty() {
        tracing::info!("the storage is empty, so the game starts without players");
    }
}

/// Returns whether the storage is new, or has dependent records already. Every provider registers the table of replies
/// before the game's tables, but after some of the framework's.
fn needs_no_switch(schema: &Schema) -> bool {
    match schema.tables.iter().find(|table| table.id == Done::ID) {
        Some(replies) => replies.has_dependents(),
        None => schema.tables.iter().map(TableShape::name).all(|name| name.starts_with('_')),
    }
}
