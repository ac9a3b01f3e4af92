//! Takes and keeps the cluster's ownership of its database. The rules are in `storage::owner`.

use std::sync::{Arc, Weak};
use std::time::Duration;

use node::Directory;
use node::config::BadSetting;
use tables::Backend;
use tables::backend::BackendError;
use tables::backend::owner::{self, Cluster, OwnerError, Ownership};
use tokio::time::{Instant, sleep};

use super::open::RETRY_DELAY;

/// How long the running providers may take to reach a restarted service manager. Until then they answer with its earlier
/// identity.
const RECONNECT_TIME: Duration = Duration::from_secs(10);

/// Takes a database for the cluster of `service_manager`, or for development without one. It waits through an outage.
///
/// # Errors
///
/// Fails if the database has another owner.
pub(crate) async fn take(
    database: &Arc<dyn Backend>,
    service_manager: Option<&Directory>,
    game: &str,
) -> Result<Option<Keeper>, BadSetting> {
    let began = Instant::now();
    let mut has_warned = false;
    loop {
        match try_take(database, service_manager, game).await {
            Err(OwnerError::Backend(error @ (BackendError::Database { .. } | BackendError::Busy { .. }))) => {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!(%error, "failed to connect to the record database; retrying");
                }
            }
            Err(OwnerError::Running(_)) if began.elapsed() < RECONNECT_TIME => {}
            taken => return taken.map_err(|error| refusal(&error)),
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn try_take(
    database: &Arc<dyn Backend>,
    service_manager: Option<&Directory>,
    game: &str,
) -> Result<Option<Keeper>, OwnerError> {
    let Some(service_manager) = service_manager.cloned() else {
        // The `dev` command watches the mark for all its providers.
        return owner::check_for_dev(&**database).await.map(|()| None);
    };

    let ownership = Ownership::take(&**database, &cluster(&service_manager, game)).await?;
    Ok(Some(Keeper { ownership, database: Arc::downgrade(database), service_manager, game: game.to_owned() }))
}

/// A running provider's duty to answer for its cluster.
pub(crate) struct Keeper {
    ownership: Ownership,
    /// Weak, so that a stopped provider closes its connections.
    database: Weak<dyn Backend>,
    service_manager: Directory,
    game: String,
}

impl Keeper {
    /// Runs until the database is closed. Returns the error to exit with if it has changed hands.
    pub async fn run(mut self) -> Option<BadSetting> {
        loop {
            sleep(owner::KEEP_INTERVAL).await;
            let database = self.database.upgrade()?;
            let cluster =
                self.service_manager.connected().then(|| cluster(&self.service_manager, &self.game));

            match self.ownership.keep(&*database, cluster.as_ref()).await {
                // The flusher reports an outage.
                Ok(()) | Err(OwnerError::Backend(_)) => {}
                Err(lost) => return Some(refusal(&lost)),
            }
        }
    }
}

fn cluster(service_manager: &Directory, game: &str) -> Cluster {
    let join = service_manager.join();
    let identity = service_manager.identity();
    Cluster {
        name: join.cluster.clone(),
        identity: identity.number,
        is_lasting: identity.is_lasting,
        addresses: join.directory.clone(),
        games: [game.to_owned()].into(),
    }
}

fn refusal(error: &OwnerError) -> BadSetting {
    BadSetting::new("provider", "records.url", error.to_string())
}
