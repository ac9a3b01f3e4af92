//! Splits a subject's bundles into parts, and joins parts into a bundle. It checks no rows.

use game_data::Bundle;
use release::{Cause, Change, Parts, Version};

use crate::declarations::Content;
use crate::error::{Result, invalid};
use crate::in_background;
use crate::records::{Catalog, Publication};
use crate::subject::Subject;

/// The bundles whose digests stay in memory. One release needs about this many.
const REMEMBERED_MAX: usize = 8;
/// The latest versions whose changes are computed from their bundles, if a provider of 1859de7 has made them.
const COMPLETED_MAX: usize = 20;

impl Subject {
    pub(crate) async fn parts_of(&self, bundle: &Bundle) -> Result<Parts> {
        let hash = bundle.hash().to_owned();
        if let Some((_, parts)) = self.digests.lock().iter().find(|(known, _)| *known == hash) {
            return Ok(parts.clone());
        }

        let parts = match &self.content {
            Content::Settings(section) => section.parts(bundle)?,
            Content::Tables(files) => {
                let schema = files.schema.clone();
                let bundle = bundle.clone();
                in_background(move || schema.parts(&bundle).map_err(invalid)).await?
            }
        };

        let mut remembered = self.digests.lock();
        remembered.truncate(REMEMBERED_MAX - 1);
        remembered.insert(0, (hash, parts.clone()));
        Ok(parts)
    }

    /// Returns `None` if the bundle is freed or damaged.
    pub(crate) async fn stored_parts(&self, hash: &str) -> Result<Option<Parts>> {
        match async { self.parts_of(&self.loaded_or_downloaded(hash).await?).await }.await {
            Err(error) if error.is_permanent() => Ok(None),
            parts => parts.map(Some),
        }
    }

    /// Returns `base` with the changed parts of `source`.
    pub(crate) async fn combine(&self, base: &Bundle, source: &Bundle, changes: &[Change]) -> Result<Bundle> {
        let names: Vec<_> = changes.iter().map(|change| change.part.clone()).collect();
        match &self.content {
            Content::Settings(section) => section.combine(base, source, &names),
            Content::Tables(files) => {
                let schema = files.schema.clone();
                let base = base.clone();
                let source = source.clone();
                in_background(move || schema.combine(&base, &source, &names).map_err(invalid)).await
            }
        }
    }

    /// Compares the bundles of two versions, if both are still stored.
    async fn changes_between(&self, before: &Publication, after: &Publication) -> Result<Vec<Change>> {
        let Some(before) = self.stored_parts(&before.hash).await? else { return Ok(Vec::new()) };
        let Some(after) = self.stored_parts(&after.hash).await? else { return Ok(Vec::new()) };
        Ok(release::between(&before, &after))
    }

    /// Returns the versions after the first kept one.
    pub(crate) async fn history(&self, catalog: &Catalog) -> Result<Vec<Version>> {
        let mut history = Vec::new();
        for (at, [before, entry]) in catalog.versions.array_windows().enumerate() {
            let is_recent = at + COMPLETED_MAX >= catalog.versions.len();
            let changes = match is_recent && !entry.is_planned {
                true => self.changes_between(before, entry).await?,
                false => entry.changes.iter().map(Change::from).collect(),
            };
            history.push(Version { number: entry.number, cause: entry.cause(), changes });
        }
        Ok(history)
    }
}

impl Publication {
    pub(crate) fn cause(&self) -> Cause {
        if self.is_rollback {
            Cause::Rollback
        } else if self.is_release {
            Cause::Folder
        } else {
            Cause::Publication
        }
    }
}
