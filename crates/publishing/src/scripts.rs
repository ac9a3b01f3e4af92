//! The rules for a bundle with code: a designer's tables keep the current code, and new code must fit the declarations
//! of every provider.

use std::sync::Arc;
use std::time::Duration;

use game_data::{CODE_TABLE, Data};
use node::task::Boxed;
use tables::jobs::{JobKind, JobState};
use tokio::time::Instant;

use crate::declarations::Content;
use crate::error::{Error, Result, invalid, refused};
use crate::in_background;
use crate::subject::{Loaded, Subject};

const INDEX_POLL: Duration = Duration::from_millis(20);

impl Subject {
    /// Stores the tables of a stored bundle with the current code, and returns the hash of the result.
    pub(crate) async fn keep_code(&self, hash: &str, by: &str) -> Result<String> {
        let tables = self.download(hash).await?;
        let current = self.download(self.read_catalog().await?.current()).await?;
        let base = current.hash().to_owned();
        let Some(bundle) = in_background(move || tables.with_code_of(&current).map_err(invalid)).await?
        else {
            return Ok(hash.to_owned());
        };

        self.upload(&bundle, by).await?;
        self.note_kept(bundle.hash(), &[CODE_TABLE.to_owned()], &base).await?;
        Ok(bundle.hash().to_owned())
    }

    /// Fails if new code declares something that this process lacks, or does not fit its tables. An earlier version
    /// only has to run, so that a changed queue does not prevent a rollback.
    pub(crate) async fn check_code(self: &Arc<Self>, proposed: &Loaded) -> Result<()> {
        let (Content::Tables(files), Some(data)) = (&self.content, proposed.data()) else { return Ok(()) };
        let is_earlier =
            self.read_catalog().await?.versions.iter().any(|it| it.hash == proposed.bundle.hash());
        if let Some(misfit) = proposed.misfit.as_ref().filter(|_| !is_earlier) {
            return Err(refused(format_args!(
                "its tables do not fit its code; publish both with `data publish --code`:\n{misfit}"
            )));
        }

        let mut lacking = if is_earlier { files.schema.needs(data) } else { files.schema.lacks(data) };
        let removed = self
            .indexes(data)?
            .into_iter()
            .filter(|(_, it)| matches!(it, JobState::Removing | JobState::Removed));
        lacking.extend(removed.map(|(name, _)| name));
        if lacking.is_empty() || self.current_code().await?.as_deref() == data.code_hash() {
            return Ok(());
        }

        Err(refused(format_args!(
            "its code changes declarations ({}); restart the providers with this code, which releases it",
            lacking.join(", ")
        )))
    }

    /// Returns the declaration and the state of each index of a version's code that this process has.
    pub(crate) fn indexes(&self, data: &Data) -> Result<Vec<(String, JobState)>> {
        let declared = self.files()?.schema.declarations(data);
        let jobs = self.provider.db.jobs().into_iter().filter(|job| job.kind == JobKind::Index);
        let named = jobs.map(|job| (format!("index {}.{}", job.table, job.name), job.state));
        Ok(named.filter(|(name, _)| declared.contains_key(name)).collect())
    }

    /// Makes the gateways avoid this provider while it cannot serve the current version. Returns the cause.
    pub(crate) fn note_outdated(&self, current: &Result<Arc<Loaded>>) -> Option<String> {
        self.files().ok()?;
        let why = self.outdated(current);
        self.provider.game.set_outdated(why.clone());
        why
    }

    /// Returns why this provider cannot serve a version.
    pub(crate) fn outdated(&self, version: &Result<Arc<Loaded>>) -> Option<String> {
        let Ok(version) = version else {
            return Some("this build refuses the current version of the tables".to_owned());
        };
        let needed = self.files().ok()?.schema.needs(version.data()?).join(", ");
        (!needed.is_empty()).then(|| format!("the published code needs other declarations ({needed})"))
    }

    /// Returns the version that was current last among the stored ones that satisfy a condition.
    pub fn find_replaced<'a>(
        self: &'a Arc<Self>,
        is_wanted: &'a (dyn Fn(&Data) -> bool + Sync),
    ) -> Boxed<'a, Result<Option<Arc<Loaded>>>> {
        Box::pin(async move {
            let catalog = self.read_catalog().await?;
            let mut replaced: Vec<_> = catalog.bundles.iter().filter(|it| it.replaced_ms != 0).collect();
            replaced.sort_by_key(|it| it.replaced_ms);

            for bundle in replaced.into_iter().rev() {
                match self.version_for_code(&bundle.hash).await {
                    Ok(loaded) if loaded.data().is_some_and(is_wanted) => return Ok(Some(loaded)),
                    Err(error) if !error.is_permanent() => return Err(error),
                    _ => {}
                }
            }
            Ok(None)
        })
    }

    /// Waits until each new index of a version's code can be read. A duplicate in a unique one is a refusal.
    pub(crate) async fn await_indexes(self: &Arc<Self>, hash: &str, wait: Duration) -> Result<()> {
        let schema = &self.files()?.schema;
        let live = self.load_if_accepted(self.read_catalog().await?.current()).await?;
        let known = live.and_then(|it| Some(schema.declarations(it.data()?))).unwrap_or_default();
        let planned = self.load(hash).await?;
        let Some(data) = planned.data() else { return Ok(()) };

        let deadline = Instant::now() + wait;
        loop {
            // The votes refuse an index that was removed.
            let is_unready = |(name, state): &(String, JobState)| {
                !known.contains_key(name) && !matches!(state, JobState::Done | JobState::Removed)
            };
            let Some((name, state)) = self.indexes(data)?.into_iter().find(is_unready) else { return Ok(()) };
            if state == JobState::Duplicates {
                return Err(refused(format_args!("the {name} has duplicates; see `linkstead record jobs`")));
            }
            if Instant::now() >= deadline {
                let why = format!("the {name} is being built; see `linkstead record jobs`");
                return Err(Error::framework(&wire::code::BUSY, why));
            }
            tokio::time::sleep(INDEX_POLL).await;
        }
    }

    async fn current_code(self: &Arc<Self>) -> Result<Option<String>> {
        let current = self.load_if_accepted(self.read_catalog().await?.current()).await?;
        Ok(current.and_then(|it| Some(it.value.downcast_ref::<Data>()?.code_hash()?.to_owned())))
    }
}
