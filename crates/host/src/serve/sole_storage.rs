//! Makes this process the only user of its storage: by the lock of a directory, or by a claim on a database.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Epoch;
use node::ops::Readiness;
use storage::owner::dir::DirError;
use storage::owner::{self, Standalone};
use storage::{Backend, Claim, ClaimError, Database, LocalError, LocalKind, LocalOptions, StoreError};

use super::Error;

const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(200);
const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// A storage that this process has locked or claimed.
#[non_exhaustive]
pub struct Storage {
    pub backend: Arc<dyn Backend>,
    /// `None` for a directory.
    pub claim: Option<Arc<Claim>>,
    /// The name under which the holder of `claim` owns the database.
    owner: Option<Standalone>,
    /// Whether this process has waited for a predecessor.
    pub(crate) was_standby: bool,
}

impl Storage {
    /// The readiness condition that a standby fails.
    pub const CONDITION: &str = "storage";

    /// Opens a directory as soon as no other process has it open.
    ///
    /// # Errors
    ///
    /// Fails if the directory is unusable, has another owner, or disappears meanwhile.
    pub async fn lock(
        kind: LocalKind,
        dir: &Path,
        cluster: &str,
        mut options: LocalOptions,
        readiness: &Readiness,
    ) -> Result<Self, Error> {
        options.is_exclusive = true;
        let mut was_standby = false;
        let mut had_store = false;
        loop {
            // Opening it would create an empty store, while the other process still serves the moved one.
            let has_store = !storage::is_new_local(dir);
            if std::mem::replace(&mut had_store, has_store) && !has_store {
                let cause = format!(
                    "provider.records.data_dir: the store in {} was moved or removed while another process had it \
                     open; stop that process, put a store there, and start again",
                    dir.display()
                );
                return Err(Error::new(cause, true));
            }

            // Before the lock too, so that this process does not become the standby of another cluster.
            owner::dir::check(dir, cluster)?;
            match storage::open_with(kind, dir, &options) {
                Ok(backend) => {
                    owner::dir::take(dir, cluster)?;
                    if !has_store {
                        announce_new_store(dir);
                    }
                    return Ok(Self { backend, claim: None, owner: None, was_standby });
                }
                Err(LocalError::Store(StoreError::InUse { .. })) => {}
                Err(error) => {
                    let may_pass =
                        matches!(error, LocalError::System(_) | LocalError::Store(StoreError::Full { .. }));
                    return Err(Error::new(format!("provider.records.data_dir: {error}"), !may_pass));
                }
            }

            if !std::mem::replace(&mut was_standby, true) {
                announce_standby(readiness, &format!("another process has {} open", dir.display()));
            }
            tokio::time::sleep(LOCK_POLL_INTERVAL).await;
        }
    }

    /// Claims a database as soon as no other process renews its claim. `name` appears in the messages of the others.
    ///
    /// # Errors
    ///
    /// Fails if the stored claim is damaged, or another deployment of `serve` owns the database.
    pub async fn claim(
        database: Database,
        own: Standalone,
        name: &str,
        readiness: &Readiness,
    ) -> Result<Self, Error> {
        let database = Arc::new(database);
        let was_standby = AtomicBool::new(false);
        let on_wait = |holder: &str| {
            was_standby.store(true, Ordering::Relaxed);
            announce_standby(readiness, &format!("{holder} has claimed the database"));
        };

        let claim = Claim::take(database.clone(), &own, name, &on_wait).await?;
        Ok(Self {
            backend: database,
            claim: Some(claim),
            owner: Some(own),
            was_standby: was_standby.into_inner(),
        })
    }

    /// Fences the earlier users, and returns an epoch above theirs.
    pub(crate) async fn exclude_others(&self) -> Result<Epoch, ClaimError> {
        match self.claim.as_ref().zip(self.owner.as_ref()) {
            Some((claim, owner)) => claim.exclude_others(owner).await.map(|()| claim.epoch()),
            None => Ok(Claim::epoch_after(self.backend.newest_epoch().await?.unwrap_or_default())),
        }
    }

    /// Waits until another process has taken over, or until a local store has failed, as on a full disk.
    pub async fn lost(&self) -> Error {
        match &self.claim {
            Some(claim) => claim.lost().await.into(),
            None => {
                let cause = self.backend.failure().await;
                let text = format!(
                    "failed to write the records: {cause}; exiting, so that a restart or a standby opens the store \
                     again; unwritten commits are lost"
                );
                Error::new(text, false)
            }
        }
    }

    /// Leaves a database to a standby or a cluster, and returns whether that succeeded.
    pub async fn release(&self) -> bool {
        let Some(claim) = &self.claim else { return true };
        let cause = match tokio::time::timeout(RELEASE_TIMEOUT, claim.release()).await {
            Ok(Ok(())) => return true,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the database is unavailable".to_owned(),
        };

        tracing::warn!(
            cause,
            "failed to release the claim on the database; the next `serve` waits until it expires, and a cluster can \
             start only after `linkstead store adopt`"
        );
        false
    }
}

/// A start in another working directory would otherwise look as if all players were lost.
fn announce_new_store(dir: &Path) {
    let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    node::output::print_line(&format!(
        "created an empty store in {}; if the game has players, stop it and set provider.records.data_dir",
        dir.display()
    ));
}

fn announce_standby(readiness: &Readiness, why: &str) {
    let text = format!("standby: {why}; waiting to take over");
    node::output::print_line(&text);
    readiness.unmet(Storage::CONDITION, text);
}

impl From<ClaimError> for Error {
    fn from(error: ClaimError) -> Self {
        // A supervisor that kept restarting this process would take the database during the cluster's next stop.
        Self::new(&error, matches!(error, ClaimError::InUse(_) | ClaimError::Owned(_)))
    }
}

impl From<DirError> for Error {
    fn from(error: DirError) -> Self {
        Self::new(format!("provider.records.data_dir: {error}"), !matches!(error, DirError::Store(_)))
    }
}
