//! Keeps clusters, and the holder of a [claim](super::claim), out of each other's database.

use std::time::Duration;

use base::Epoch;
use bytes::Bytes;

use super::Database;
use super::driver::{Driver, FORMAT_CLAIMED, Fault, IfEmpty, Session};
use super::work::Request;
use crate::owner::{self, OwnerError};
use crate::{Backend, BackendError, FailureKind};

/// How long a server may still list the connections of a process that has just exited.
const CLOSE_DELAY: Duration = Duration::from_secs(2);
/// Longer than the interval in which an idle provider probes its database, and reconnects to it.
pub(super) const CLUSTER_WATCH: Duration = Duration::from_secs(3);

/// Why a process opens a database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Purpose {
    /// To write beside other processes. A claimed database refuses it.
    Share,
    /// To take or to wait for the [`Claim`](crate::Claim).
    Claim,
    /// Only to read, which a claimed database allows.
    Read,
    /// Like `Share`, for a provider. PostgreSQL refuses it while only another cluster's providers are connected.
    #[doc(hidden)]
    Provide { cluster_hash: u32 },
}

impl Purpose {
    #[doc(hidden)]
    pub fn provider_of(cluster: &str) -> Self {
        // All releases must compute the same number, and it must fit a signed one.
        Self::Provide { cluster_hash: (base::hash::bytes(cluster.as_bytes()) >> 33) as u32 }
    }

    pub(super) fn is_shared(self) -> bool {
        matches!(self, Self::Share | Self::Provide { .. })
    }
}

/// The server's evidence of processes that share the database. Providers of earlier releases leave it too.
#[derive(Debug, Default)]
pub(super) struct Users {
    /// The addresses of their connections.
    pub connections: Vec<String>,
    /// The reads of the writers so far, from a server that does not list a database's connections. Even an idle provider
    /// reads its writer.
    pub writer_reads: i64,
}

impl Database {
    /// Marks the database as one for development. It was opened for [`Purpose::Read`].
    ///
    /// # Errors
    ///
    /// Fails if production has used it, or another program uses it. Providers of release 1859de7 leave no mark and
    /// ignore that of `dev`, so only their activity shows them.
    pub async fn take_for_dev(&self) -> Result<(), OwnerError> {
        owner::check_for_dev(self).await?;

        let is_new = self.newest_epoch().await?.unwrap_or_default() == Epoch::NONE;
        if let Some(evidence) = self.find_user(if is_new { Duration::ZERO } else { CLUSTER_WATCH }).await? {
            return Err(OwnerError::Running(format!("program ({evidence})")));
        }
        owner::take_for_dev(self).await
    }

    /// Returns the evidence of a process that shares the database. It looks twice, because a standby's new connection
    /// and one that is closing are both visible for a moment.
    pub(super) async fn find_user(&self, watch: Duration) -> Result<Option<String>, BackendError> {
        if self.watch_users(watch).await?.is_none() {
            return Ok(None);
        }
        self.watch_users(CLUSTER_WATCH).await
    }

    async fn watch_users(&self, watch: Duration) -> Result<Option<String>, BackendError> {
        let users = || self.ask(|reply| Request::Users { reply });
        let writers = self.writers().await?;
        let first = users().await?.writer_reads;
        let before = users().await?.writer_reads;
        tokio::time::sleep(watch).await;

        let Users { connections, writer_reads } = users().await?;
        if !connections.is_empty() {
            return Ok(Some(format!("it has connections from {}", connections.join(", "))));
        }

        // Fetching the count is itself a read.
        let is_active = writer_reads - before > before - first || self.writers().await? != writers;
        Ok(is_active.then(|| "a provider has just accessed it".to_owned()))
    }
}

pub(super) async fn connect<D: Driver>(
    driver: &D,
    purpose: Purpose,
    if_empty: IfEmpty,
) -> Result<D::Session, Fault> {
    let mut session = driver.connect(if_empty).await?;
    admit(&mut session, purpose).await?;

    if let Purpose::Provide { cluster_hash } = purpose {
        // A running provider is never refused. The mark comes last, so that a refused one keeps no other out.
        if if_empty == IfEmpty::Create {
            refuse_other_cluster(&mut session, cluster_hash).await?;
        }
        session.mark_cluster(cluster_hash).await?;
    }
    Ok(session)
}

async fn refuse_other_cluster<S: Session>(session: &mut S, cluster_hash: u32) -> Result<(), Fault> {
    if session.other_clusters(cluster_hash).await?.is_empty() {
        return Ok(());
    }

    tokio::time::sleep(CLOSE_DELAY).await;
    let addresses = session.other_clusters(cluster_hash).await?.join(", ");
    if addresses.is_empty() {
        return Ok(());
    }

    let text = format!(
        "providers with another node.cluster use this database, from {addresses}; give each cluster its own \
         database, or stop those providers first"
    );
    Err(Fault::new(FailureKind::Denied, text, true))
}

/// Checks that a connection may be used for its purpose.
pub(super) async fn admit<S: Session>(session: &mut S, purpose: Purpose) -> Result<(), Fault> {
    match purpose {
        Purpose::Claim => session.mark_as_standalone().await,
        Purpose::Share | Purpose::Provide { .. } if session.format().await? == FORMAT_CLAIMED => {
            let text = "a `serve` process has claimed it; use its console and ops port, or stop that process and its standbys first, or after a crash \
                        or a restore run `linkstead store adopt URL`";
            Err(Fault::new(FailureKind::Denied, text, true))
        }
        // A reader must not block a restart of `serve`, and must also work on a server that refuses the mark.
        Purpose::Read => session.mark_as_standalone().await.or(Ok(())),
        Purpose::Share | Purpose::Provide { .. } => Ok(()),
    }
}

/// A change between the claimed format and the shared one. It applies only to this revision of the schema.
pub(super) struct FormatSwitch {
    pub revision: u64,
    pub schema: Bytes,
    pub is_claimed: bool,
}

/// Returns false if the schema has another revision.
pub(super) async fn switch<S: Session>(session: &mut S, switch: &FormatSwitch) -> Result<bool, Fault> {
    if !switch.is_claimed && session.format().await? != FORMAT_CLAIMED {
        return Ok(true);
    }
    session.switch_claimed(switch).await
}
