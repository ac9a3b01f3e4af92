//! Lists what a publication would take from players, and refuses one that would empty a table whose file is missing.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use agent::protocol::truncated;
use game_data::{CODE_TABLE, Data};

use crate::declarations::Content;
use crate::error::{Result, invalid, refused};
use crate::in_background;
use crate::subject::{Loaded, Subject};

/// These limits keep the warnings within the size of a function's result.
const LISTED_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 500;

/// The recipient of the warnings about a change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reader {
    Operator,
    /// An operator who returns to an earlier version.
    RollingBack,
    /// The log of a provider that publishes its own files, where new code is expected.
    Log,
}

impl Subject {
    /// Returns the [`change_warnings`](Self::change_warnings) and then those of the tables' rules, for an operator.
    pub(crate) async fn warnings(self: &Arc<Self>, hash: &str, reader: Reader) -> Result<Vec<String>> {
        let hash = self.read_catalog().await?.bundle(hash)?.hash.clone();
        let mut warnings = self.change_warnings(&hash, 0, reader).await?;
        if let Some(loaded) = self.load_if_accepted(&hash).await? {
            warnings.extend(loaded.warnings.iter().map(ToString::to_string));
        }
        Ok(listed(&warnings))
    }

    /// Returns the warnings about making a stored bundle current at `at_ms`, or now if that is 0. It does not compare
    /// a bundle that this build refuses, since the publication reports that.
    pub(crate) async fn change_warnings(
        self: &Arc<Self>,
        hash: &str,
        at_ms: u64,
        reader: Reader,
    ) -> Result<Vec<String>> {
        let catalog = self.read_catalog().await?;
        let hash = &catalog.bundle(hash)?.hash;
        let at_ms = at_ms.max(self.now_ms());

        let later = catalog
            .scheduled
            .iter()
            .filter(|it| it.failure.is_empty() && it.at_ms > at_ms && it.hash != *hash);
        let mut warnings = Vec::from_iter(later.map(|it| {
            let time = wire::timestamp::format_seconds(it.at_ms / 1_000);
            format!(
                "the scheduled publication {} replaces this version at {time}; cancel it if it is outdated",
                it.number
            )
        }));

        if let Content::Tables(files) = &self.content
            && let Some(after) = self.load_if_accepted(hash).await?
        {
            warnings.splice(..0, self.code_warnings(&after, reader).await?);
            if reader != Reader::RollingBack {
                warnings.extend(self.rollback_warnings(&after.bundle).await?);
            }
            let emptied = self.emptied_tables(&after).await?;
            warnings.extend(
                emptied.iter().map(|table| format!("table {table} has no file, and loses all its rows")),
            );

            if let Some(before) = self.load_if_accepted(catalog.current()).await? {
                let schema = files.schema.clone();
                let versions = [&before, &after].map(|it| it.value.downcast_ref::<Data>().cloned());
                let compare = move || match &versions {
                    [Some(before), Some(after)] => Ok(schema.change_warnings(before, after, time_of(at_ms))),
                    _ => Ok(Vec::new()),
                };
                match in_background(compare).await {
                    Ok(changes) => warnings.extend(changes),
                    // A panic in the game's comparison must not prevent a rollback.
                    Err(error) => warnings.push(format!("failed to compare the versions: {error}")),
                }
            }
        }

        Ok(warnings)
    }

    /// Names the tables in which a stored bundle differs from the current one.
    pub(crate) async fn changed_tables(&self, hash: &str) -> Result<Vec<String>> {
        let catalog = self.read_catalog().await?;
        let before = self.digests(self.loaded_or_downloaded(catalog.current()).await?).await?;
        let after = self.digests(self.loaded_or_downloaded(hash).await?).await?;

        let names = before.keys().chain(after.keys().filter(|name| !before.contains_key(*name)));
        let changed = names.filter(|name| *name != CODE_TABLE && before.get(*name) != after.get(*name));
        Ok(changed.cloned().collect())
    }

    /// Fails if the bundle lacks a table that has rows now. An empty file is deliberate, but a missing one may not be.
    pub(crate) async fn check_omitted(self: &Arc<Self>, hash: &str) -> Result<()> {
        match self.emptied_tables(&*self.load(hash).await?).await?.first() {
            None => Ok(()),
            Some(table) => Err(refused(format_args!(
                "nothing was published, because table {table} has no file, but its current version has rows; add the \
                 file, or one with only the header to remove the rows"
            ))),
        }
    }

    async fn emptied_tables(&self, new: &Loaded) -> Result<Vec<String>> {
        let Content::Tables(files) = &self.content else { return Ok(Vec::new()) };
        if new.omitted.is_empty() {
            return Ok(Vec::new());
        }

        // Not the loaded tables, since this build may refuse the current version.
        let current = self.download(self.read_catalog().await?.current()).await?;
        let schema = files.schema.clone();
        let omitted = new.omitted.clone();
        in_background(move || schema.emptied_tables(&omitted, &current).map_err(invalid)).await
    }

    pub(crate) async fn load_if_accepted(self: &Arc<Self>, hash: &str) -> Result<Option<Arc<Loaded>>> {
        match self.load(hash).await {
            Err(error) if error.is_permanent() => Ok(None),
            result => result.map(Some),
        }
    }
}

pub(crate) fn listed(warnings: &[String]) -> Vec<String> {
    let mut listed =
        Vec::from_iter(warnings.iter().take(LISTED_MAX).map(|it| truncated(it, TEXT_BYTES_MAX).to_owned()));
    if warnings.len() > LISTED_MAX {
        listed.push(format!("and {} more", warnings.len() - LISTED_MAX));
    }
    listed
}

fn time_of(unix_ms: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(unix_ms)
}
