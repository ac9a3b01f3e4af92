//! The claim by which one process becomes a database's only user. `docs/design/serve.md` has the protocol.
//!
//! A record elects the holder, the global fence rejects the writes of earlier ones, and the format keeps clusters out.

mod adoption;
mod record;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::{Epoch, Fence};
use net::InOrder;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep};

use super::Database;
use super::driver::FORMAT_CLAIMED;
use super::users::{CLUSTER_WATCH, FormatSwitch};
use super::work::Request;
use crate::owner::{self, OwnerError, Standalone};
use crate::{Backend, BackendError, LOG_TARGET, UNFINISHED};
use record::Record;
pub(crate) use record::TABLE;

const RENEW_INTERVAL: Duration = Duration::from_secs(2);
/// How long the holder may commit after it has sent a successful renewal.
const COMMIT_LEASE: Duration = Duration::from_secs(5);
/// The time for the holder's last flush after its lease, or for its renewal after a statement that timed out.
const TAKEOVER_MARGIN: Duration = Duration::from_secs(3);
/// The interval of a standby's reads, and of all retries.
const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// A global cache may use this many epochs above its stored one.
const EPOCHS_SKIPPED: u64 = 1 << 16;

/// Why a process cannot get or keep the claim.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum ClaimError {
    #[error(
        "failed to claim the database: a cluster or another program uses it ({0}); stop all its providers and control \
         instances first"
    )]
    InUse(String),
    #[error("failed to claim the database: {0}")]
    Owned(OwnerError),
    #[error("lost the claim on the database: {0}; restart this process, which then waits for the claim")]
    Lost(String),
    #[error("failed to update the claim on the database: {0}")]
    Backend(#[from] BackendError),
}

impl From<OwnerError> for ClaimError {
    fn from(error: OwnerError) -> Self {
        match error {
            OwnerError::Backend(error) => Self::Backend(error),
            refusal => Self::Owned(refusal),
        }
    }
}

/// This process's claim. It is renewed until it is released, lost or dropped.
#[derive(Debug)]
pub struct Claim {
    database: Arc<Database>,
    record: Record,
    /// The record's version, or why this process must not write it again. The lock orders the writes.
    version: Mutex<Result<u64, ClaimError>>,
    lease: watch::Sender<Result<Instant, ClaimError>>,
    last_user: LastUser,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LastUser {
    None,
    Holder,
    Cluster,
}

impl Claim {
    /// Waits until the claim is free or has expired, and takes it. `database` was opened for
    /// [`Purpose::Claim`](crate::Purpose::Claim), and `on_wait` receives the name of each other holder. Call
    /// [`exclude_others`](Self::exclude_others) before any other use of the database.
    ///
    /// # Errors
    ///
    /// Fails if the stored claim is damaged, or a deployment of `serve` other than `own` owns the database. It waits
    /// through an outage.
    pub async fn take(
        database: Arc<Database>,
        own: &Standalone,
        name: &str,
        on_wait: &(dyn Fn(&str) + Sync),
    ) -> Result<Arc<Self>, ClaimError> {
        // As a standby, this process would take the claim during the owner's next restart.
        retry(|| async { Ok(owner::check_for_serve(&*database, own).await?) }).await?;

        let token = net::machine::random_number();
        let claim = Arc::new(retry(|| Self::try_take(&database, name, token, on_wait)).await?);

        let renewed = Arc::downgrade(&claim);
        database.runtime.spawn(async move {
            loop {
                sleep(RENEW_INTERVAL).await;
                let Some(claim) = renewed.upgrade() else { return };
                if let Err(error) = retry(|| claim.write(&claim.record)).await {
                    return drop(claim.lease.send_replace(Err(error)));
                }
            }
        });
        Ok(claim)
    }

    async fn try_take(
        database: &Arc<Database>,
        name: &str,
        token: u64,
        on_wait: &(dyn Fn(&str) + Sync),
    ) -> Result<Self, ClaimError> {
        loop {
            let (version, previous) = wait_until_free(database, token, on_wait).await?;
            let newest = database.newest_epoch().await?.unwrap_or_default();
            let last_user = match newest {
                Epoch::NONE => LastUser::None,
                _ if newest == previous.fenced || newest == previous.epoch => LastUser::Holder,
                _ => LastUser::Cluster,
            };

            let record = Record {
                epoch: Self::epoch_after(newest.max(previous.epoch)),
                fenced: if last_user == LastUser::Holder { newest } else { Epoch::NONE },
                token,
                holder: Some(name.to_owned()),
            };
            if record.write(database, version).await? {
                let version = Mutex::new(Ok(version + 1));
                let lease = watch::Sender::new(Ok(Instant::now()));
                return Ok(Self { database: database.clone(), record, version, lease, last_user });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the epoch for the next only user of a storage. The clock keeps it above the epochs of earlier nodes.
    pub fn epoch_after(newest: Epoch) -> Epoch {
        Epoch((newest.0 + EPOCHS_SKIPPED + 1).max(node::clock::unix_micros()))
    }

    /// Closes the database to clusters, and fences all earlier writers. Their writes land before this returns, or never.
    ///
    /// # Errors
    ///
    /// [`InUse`](ClaimError::InUse) if a cluster is running, and [`Owned`](ClaimError::Owned) if a stopped one or another
    /// `serve` owns the database. [Release](Self::release) the claim then.
    pub async fn exclude_others(&self, own: &Standalone) -> Result<(), ClaimError> {
        let watch = retry(|| self.cluster_watch()).await?;
        if let Some(watch) = watch {
            retry(|| self.check_unused(watch)).await?;
        }

        retry(|| async { Ok(owner::take_for_serve(&*self.database, own).await?) }).await?;
        retry(|| self.switch_format(true)).await?;
        if watch.is_some() {
            // A provider may have connected just before the switch.
            retry(|| self.check_unused(Duration::ZERO)).await?;
        }

        retry(|| async { Ok(self.database.raise_fence(None, Fence::new(self.epoch(), 0)).await?) }).await?;
        self.database.claim_epoch.store(self.epoch().0, Ordering::Release);
        retry(|| self.write(&self.record)).await
    }

    /// Returns the epoch that the holder's batches must have.
    pub fn epoch(&self) -> Epoch {
        self.record.epoch
    }

    /// Returns the number that identifies this holder in [`report_exit`](Self::report_exit).
    pub fn token(&self) -> u64 {
        self.record.token
    }

    /// Returns the time until which the holder may acknowledge commits that are not durable yet, or why the claim is lost.
    pub fn lease(&self) -> watch::Receiver<Result<Instant, ClaimError>> {
        self.lease.subscribe()
    }

    /// Waits until the claim is lost.
    pub async fn lost(&self) -> ClaimError {
        let mut lease = self.lease();
        loop {
            if let Err(error) = &*lease.borrow_and_update() {
                return error.clone();
            }
            // The sender lives in `self`.
            let _ = lease.changed().in_order().await;
        }
    }

    /// Opens the database to clusters again, and frees the claim for a standby. It waits through an outage.
    ///
    /// # Errors
    ///
    /// Fails if the claim is lost. The successor's claim and format then stay as they are.
    pub async fn release(&self) -> Result<(), ClaimError> {
        retry(|| self.switch_format(false)).await?;

        let free = Record { holder: None, ..self.record.clone() };
        retry(|| self.write(&free)).await
    }

    /// Frees the claim of a process that has exited, so that a standby need not wait for it to expire.
    ///
    /// # Errors
    ///
    /// Fails if the database is unavailable.
    pub async fn report_exit(database: &Database, token: u64) -> Result<(), BackendError> {
        loop {
            let (version, record) = Record::read(database).await?;
            if record.token != token || (Record { holder: None, ..record }).write(database, version).await? {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Renews the claim, or frees it if `record` has no holder.
    async fn write(&self, record: &Record) -> Result<(), ClaimError> {
        let mut version = self.version.lock().await;
        loop {
            let expected = version.clone()?;
            let sent = Instant::now();
            if record.write(&self.database, expected).await? {
                let released = || ClaimError::Lost("it was released".to_owned());
                *version = record.holder.as_ref().map(|_| expected + 1).ok_or_else(released);
                drop(self.lease.send_replace(version.clone().map(|_| sent + COMMIT_LEASE)));
                return Ok(());
            }

            *version = self.version_after_conflict(expected).await?.map_err(ClaimError::Lost);
            if version.is_ok() {
                sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Returns the stored version, which is higher after a lost reply, or why the claim is lost.
    async fn version_after_conflict(&self, expected: u64) -> Result<Result<u64, String>, BackendError> {
        let (version, stored) = Record::read(&self.database).await?;
        Ok(if version < expected {
            Err("the database has lost commits, as after a restore or a failover to an asynchronous standby"
                .to_owned())
        } else if stored.token != self.token() {
            Err(format!("{} has taken over", stored.holder.as_deref().unwrap_or("another process")))
        } else if stored.holder.is_none() {
            Err("it was released".to_owned())
        } else if self.database.newest_epoch().await? > Some(self.epoch()) {
            Err("a cluster has taken over".to_owned())
        } else {
            Ok(version)
        })
    }

    /// Every holder's switch advances the schema's revision. A renewal after reading that revision therefore proves that
    /// this switch cannot undo a successor's.
    async fn switch_format(&self, is_claimed: bool) -> Result<(), ClaimError> {
        loop {
            let (revision, schema) = self.database.peek_schema().await?;
            if is_claimed && *schema == *UNFINISHED {
                return Err(ClaimError::InUse("an import has not ended".to_owned()));
            }

            self.write(&self.record).await?;
            let switch = FormatSwitch { revision, schema, is_claimed };
            if self.database.ask(|reply| Request::SwitchFormat { switch, reply }).await? {
                return Ok(());
            }
        }
    }

    /// Returns how long to look for a cluster, or `None` not to look.
    async fn cluster_watch(&self) -> Result<Option<Duration>, ClaimError> {
        Ok(match self.last_user {
            LastUser::Cluster => Some(CLUSTER_WATCH),
            LastUser::None => Some(Duration::ZERO),
            // Other servers cannot distinguish a cluster from an operator's client, which must not block a restart.
            LastUser::Holder if self.database.name() != "postgres" => None,
            LastUser::Holder => {
                let format = self.database.ask(|reply| Request::Format { reply }).await?;
                (format != FORMAT_CLAIMED).then_some(Duration::ZERO)
            }
        })
    }

    async fn check_unused(&self, watch: Duration) -> Result<(), ClaimError> {
        self.database.find_user(watch).await?.map_or(Ok(()), |evidence| Err(ClaimError::InUse(evidence)))
    }
}

/// Returns the record and its version once it is free, has expired, or has this token after a lost reply.
async fn wait_until_free(
    database: &Database,
    token: u64,
    on_wait: &(dyn Fn(&str) + Sync),
) -> Result<(u64, Record), BackendError> {
    // A renewal may wait behind a slow batch, or behind a statement that an outage has left without a reply.
    let silence_max = COMMIT_LEASE.max(database.statement_timeout);
    let mut seen_version = 0;
    let mut seen_token = token;
    let mut unchanged_since = Instant::now();
    loop {
        let began = Instant::now();
        let (version, record) = Record::read(database).await?;
        let Some(holder) = record.holder.as_ref().filter(|_| record.token != token) else {
            return Ok((version, record));
        };
        if std::mem::replace(&mut seen_token, record.token) != record.token {
            on_wait(holder);
        }

        if version == seen_version && unchanged_since.elapsed() > silence_max {
            record::probe_writes(database).await?;
        }
        // A stalled database has also kept the holder from renewing.
        if std::mem::replace(&mut seen_version, version) != version || began.elapsed() > RENEW_INTERVAL {
            unchanged_since = Instant::now();
        }
        if unchanged_since.elapsed() >= silence_max + TAKEOVER_MARGIN {
            return Ok((version, record));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Repeats a step for as long as the database is unavailable or denies access, as the flusher does. An exit would
/// lose the commits that are not written yet, and the lease already stops new ones.
async fn retry<T, F: Future<Output = Result<T, ClaimError>>>(step: impl Fn() -> F) -> Result<T, ClaimError> {
    let mut last_warning = None;
    loop {
        match step().await {
            Err(ClaimError::Backend(error @ (BackendError::Database { .. } | BackendError::Busy { .. }))) => {
                if last_warning.replace(error.clone()).as_ref() != Some(&error) {
                    tracing::warn!(target: LOG_TARGET, %error, "failed to access the claim on the database; retrying");
                }
            }
            done => return done,
        }
        sleep(POLL_INTERVAL).await;
    }
}
