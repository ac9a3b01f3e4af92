//! The new indexes of a version that the providers have prepared. A version becomes current only in a transaction that finds
//! them ready, and an index is removed only in one that finds a current version without it. The crate `tables` builds them.

use std::sync::Arc;
use std::time::Duration;

use tables::Tx;
use tables::jobs::{JobKind, JobState};
use tokio::time::Instant;
use wire::code;

use crate::error::{Error, Result, refused};
use crate::follow::LOG_TARGET;
use crate::subject::{Loaded, Subject};
use crate::votes::Withdrawn;

/// An operator waits this long for a new index, which is within the time limit of the request.
pub(crate) const INDEX_WAIT: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_millis(10);
const DUPLICATES_LISTED_MAX: usize = 10;

impl Subject {
    /// Keeps this provider from removing an index while its active version is not the cluster's current one.
    pub(crate) fn guard_indexes(self: &Arc<Self>) {
        let subject = Arc::downgrade(self);
        self.provider.db.check_activations(move |tx| {
            let subject = subject.upgrade().ok_or(tables::Error::Stopping)?;
            Ok(subject.active(tx)?.is_some())
        });
    }

    /// Waits until each new index of a version can be read. Duplicates in a unique one refuse and withdraw the version.
    pub(crate) async fn await_indexes(self: &Arc<Self>, hash: &str, wait: Duration) -> Result<()> {
        if !self.has_code() {
            return Ok(());
        }

        let version = self.load(hash).await?;
        let deadline = Instant::now() + wait;
        loop {
            let Some(index) = self.supervise_build(&version).await? else { return Ok(()) };
            if Instant::now() >= deadline {
                return Err(being_built(&index));
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Refuses a version if its build has found duplicates. Otherwise returns an index that is still being built.
    pub(crate) async fn supervise_build(&self, version: &Loaded) -> Result<Option<(String, String)>> {
        let hash = version.bundle.hash();
        self.check_not_refused(hash).await?;

        let unready = self.transact(|tx| self.unready_indexes(tx, version)).await?;
        if let Some(why) = self.describe_duplicates(&unready) {
            tracing::warn!(target: LOG_TARGET, hash, "a new version is refused: {why}");
            self.withdraw(hash, Withdrawn::Duplicates(&why)).await?;
            return Err(refused(why));
        }
        Ok(unready.into_iter().next())
    }

    /// Describes a duplicate that the build of a new unique index would find. It builds nothing.
    pub(crate) async fn find_duplicate(self: &Arc<Self>, hash: &str) -> Result<Option<String>> {
        let version = self.load(hash).await?;
        let Some(data) = version.data() else { return Ok(None) };

        for table in self.provider.game.record_tables(data)? {
            if let Some(duplicate) = self.provider.db.find_duplicate(&table).await? {
                return Ok(Some(duplicate));
            }
        }
        Ok(None)
    }

    /// Fails if another vote or a provider's start has removed a new index since it was awaited.
    pub(crate) fn check_indexes(&self, tx: &mut Tx, hash: &str) -> Result<()> {
        let Some(Ok(version)) = self.find(hash) else { return Ok(()) };
        match self.unready_indexes(tx, &version)?.first() {
            Some(index) => Err(being_built(index)),
            None => Ok(()),
        }
    }

    /// Returns the table and the name of each index that a version cannot read yet. Those that the current version cannot
    /// read either do not count.
    fn unready_indexes(&self, tx: &mut Tx, version: &Loaded) -> Result<Vec<(String, String)>> {
        let game = &self.provider.game;
        let Some(data) = version.data().filter(|_| self.has_code()) else { return Ok(Vec::new()) };
        let mut unready = game.unready_indexes(tx, data)?;
        if unready.is_empty() {
            return Ok(unready);
        }

        if let Some(current) = self.active(tx)?.as_ref().and_then(|active| active.data()) {
            let known = game.unready_indexes(tx, current)?;
            unready.retain(|index| !known.contains(index));
        }
        Ok(unready)
    }

    fn describe_duplicates(&self, unready: &[(String, String)]) -> Option<String> {
        let job = self.provider.db.jobs().into_iter().find(|job| {
            let is_listed = unready.iter().any(|(table, name)| job.table == table && job.name == *name);
            is_listed && job.kind == JobKind::Index && job.state == JobState::Duplicates
        })?;

        let mut lines = vec![format!(
            "the index {}.{} has duplicates; resolve them, and then publish the code, or restart with its folder",
            job.table, job.name
        )];
        for duplicate in job.duplicates.iter().take(DUPLICATES_LISTED_MAX) {
            let [first, second] = &duplicate.keys;
            lines.push(format!("records {first} and {second} have the value {}", duplicate.value));
        }
        if job.duplicates.len() > DUPLICATES_LISTED_MAX {
            lines.push("and more".to_owned());
        }
        Some(lines.join("\n"))
    }
}

fn being_built((table, name): &(String, String)) -> Error {
    let why = format!("the index {table}.{name} is being built; `linkstead record jobs` shows the progress");
    Error::framework(&code::BUSY, why)
}
