//! Opens the storage of a provider's records.

use std::sync::Arc;
use std::time::Duration;

use node::config::BadSetting;
use tables::Backend;
use tables::backend::owner::dir::{self, DirError};
use tables::backend::{
    self, BackendError, Database, FailureKind, LocalError, LocalKind, Purpose, StoreError,
};

use crate::shared::records_config::{BackendKind, RecordsConfig};
use crate::shared::start_error::StartError;

/// Delay between attempts to connect to a database server.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(500);

fn bad(key: &str, why: impl ToString) -> BadSetting {
    BadSetting::new("provider", &format!("records.{key}"), why.to_string())
}

/// Why the records could not be opened.
pub(crate) enum Unopened {
    /// No backend is named, or another process has the data directory. A restart does not help.
    Setting(BadSetting),
    Other(StartError),
}

impl From<StartError> for Unopened {
    fn from(error: StartError) -> Self {
        Self::Other(error)
    }
}

impl From<Unopened> for StartError {
    fn from(unopened: Unopened) -> Self {
        match unopened {
            Unopened::Setting(setting) => setting.into(),
            Unopened::Other(error) => error,
        }
    }
}

/// Opens a storage that is local to this process. An error names the unusable setting.
pub(crate) fn own(config: &RecordsConfig, cluster: &str) -> Result<Arc<dyn Backend>, Unopened> {
    let kind = match config.backend {
        BackendKind::None => {
            let why = "this game has tables, so it needs a storage; choose postgres, mysql or mongodb, redb for a \
                       single provider, or memory to lose all records at each exit";
            return Err(Unopened::Setting(bad("backend", why)));
        }
        BackendKind::Memory => {
            tracing::warn!("records are stored in memory and will be lost when this process exits");
            LocalKind::Memory
        }
        BackendKind::Sled => LocalKind::Sled,
        BackendKind::Redb => LocalKind::Redb,
        BackendKind::Postgres | BackendKind::Mysql | BackendKind::Mongodb => {
            let why = "a database server can only be opened during provider startup";
            return Err(Unopened::Other(bad("backend", why).into()));
        }
    };
    let opened = backend::open_with(kind, &config.data_dir, &config.local_options(&config.data_dir));
    let storage = opened.map_err(|error| unusable_dir(&error))?;

    if kind != LocalKind::Memory {
        dir::take(&config.data_dir, cluster).map_err(|error| match error {
            DirError::Store(error) => unusable_dir(&error.into()),
            refusal => Unopened::Other(bad("data_dir", refusal).into()),
        })?;
    }
    Ok(storage)
}

fn unusable_dir(error: &LocalError) -> Unopened {
    match error {
        LocalError::Store(StoreError::InUse { .. }) => Unopened::Setting(bad("data_dir", error)),
        // No bad setting: a supervisor must keep restarting the provider until the disk has room.
        LocalError::Store(StoreError::Full { .. }) => Unopened::Other(StartError::Transient {
            name: "with records",
            why: bad("data_dir", error).to_string(),
        }),
        _ => Unopened::Other(bad("data_dir", error).into()),
    }
}

/// Returns the given storage, or connects to the shared database server, retrying until it is reachable.
/// Returns `None` for a local backend.
///
/// # Errors
///
/// Fails if a setting is unusable, the server rejects the user, or another cluster uses the database.
pub(crate) async fn shared(
    given: Option<Arc<dyn Backend>>,
    config: &RecordsConfig,
    cluster: &str,
) -> Result<Option<Arc<dyn Backend>>, StartError> {
    if given.is_some() {
        return Ok(given);
    }

    let database = connect(config, Purpose::provider_of(cluster)).await?;
    Ok(database.map(|database| Arc::new(database) as Arc<dyn Backend>))
}

/// Opens the configured database server for a purpose. Returns `None` for any other backend.
pub async fn connect(config: &RecordsConfig, purpose: Purpose) -> Result<Option<Database>, StartError> {
    let Some(settings) = config.database()? else { return Ok(None) };
    let mut warned = false;
    loop {
        let error = match Database::open_for(&settings, purpose).await {
            Ok(database) => return Ok(Some(database)),
            Err(error) => error,
        };
        match &error {
            BackendError::Database { trouble: FailureKind::Denied | FailureKind::Setting, .. } => {
                return Err(bad("url", error).into());
            }
            BackendError::Database { .. } if !warned => {
                warned = true;
                tracing::warn!(%error, "failed to connect to the record database; retrying");
            }
            BackendError::Database { .. } => {}
            _ => return Err(bad("url", error).into()),
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
