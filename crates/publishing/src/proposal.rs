//! A change as its author has made it, and the version that it leads to. The author names parts, and all others stay.

use std::collections::BTreeSet;
use std::sync::Arc;

use game_data::{Bundle, Document};
use release::{Cause, Change, Harm, Parts, Schedule, labels};
use tables::Tx;

use crate::error::{Result, invalid, refused};
use crate::records::{Catalog, StoredBundle};
use crate::subject::Subject;

/// The parts that a request changes.
pub(crate) enum Selection {
    /// Those for which the bundle was uploaded, or all for a rollback.
    Default,
    Named(Vec<String>),
    /// These, each with the digest that the author saw.
    Seen(Parts),
}

pub(crate) struct Proposal {
    /// It has the new content of the parts.
    pub source: Bundle,
    pub changes: Vec<Change>,
    pub cause: Cause,
    /// 0 for now.
    pub at_ms: u64,
    /// The number of the scheduled publication that it carries out.
    pub due: Option<u64>,
    /// The harms that only its author's request shows.
    pub harms: Vec<Harm>,
}

/// The version that will be current at some time, if no one publishes another.
pub(crate) struct Forecast {
    /// The state that it is based on.
    pub catalog: Arc<Catalog>,
    pub bundle: Bundle,
    pub parts: Parts,
    /// The publications that are scheduled after that time.
    pub later: Vec<Schedule>,
}

/// The version that a proposal leads to.
pub(crate) struct Merged {
    pub before: Forecast,
    pub bundle: Bundle,
    pub parts: Parts,
}

impl Proposal {
    pub fn new(source: Bundle, changes: Vec<Change>, cause: Cause) -> Self {
        Self { source, changes, cause, at_ms: 0, due: None, harms: Vec::new() }
    }
}

impl Merged {
    pub fn is_unchanged(&self) -> bool {
        self.bundle.hash() == self.before.bundle.hash()
    }
}

impl Subject {
    /// Proposes parts of a stored bundle, for `at_ms` or for now.
    pub(crate) async fn propose(
        &self,
        hash: &str,
        selection: Selection,
        cause: Cause,
        at_ms: u64,
    ) -> Result<Proposal> {
        let before = self.forecast(at_ms).await?;
        let stored = before.catalog.bundle(hash)?;
        let source = self.loaded_or_downloaded(&stored.hash).await?;
        let wanted = self.parts_of(&source).await?;

        let mut changes = release::between(&before.parts, &wanted);
        match selection {
            Selection::Default if cause == Cause::Rollback => {}
            Selection::Default => changes.retain(|change| stored.is_for(&change.part)),
            Selection::Named(mut names) => {
                let is_known = |name: &str| wanted.contains_key(name) || before.parts.contains_key(name);
                // A setting may have no override in either version.
                for name in names.iter_mut().filter(|name| !is_known(name) && self.files().is_ok()) {
                    if name != "code" || !is_known(release::CODE) {
                        let known: Vec<_> = wanted.keys().map(|part| part.trim_start_matches('_')).collect();
                        return Err(invalid(format_args!(
                            "there is no part {name:?}, only {}",
                            known.join(", ")
                        )));
                    }
                    release::CODE.clone_into(name);
                }
                changes.retain(|change| names.contains(&change.part));
            }
            Selection::Seen(base) => {
                changes = release::between(&base, &wanted);
                changes.retain(|change| base.contains_key(&change.part) && change.from != change.to);
            }
        }

        let mut proposal = Proposal { at_ms, ..Proposal::new(source, changes, cause) };
        if cause != Cause::Rollback {
            proposal.harms =
                self.overwritten_since_upload(stored, &before.catalog, &proposal.changes).await?;
        }
        Ok(proposal)
    }

    async fn overwritten_since_upload(
        &self,
        upload: &StoredBundle,
        catalog: &Catalog,
        changes: &[Change],
    ) -> Result<Vec<Harm>> {
        if upload.kept_from.is_empty() || upload.kept_from == catalog.current() {
            return Ok(Vec::new());
        }
        let Some(then) = self.stored_parts(&upload.kept_from).await? else { return Ok(Vec::new()) };
        let Some(now) = self.stored_parts(catalog.current()).await? else { return Ok(Vec::new()) };

        let mut harms = Vec::new();
        for Change { part, .. } in
            changes.iter().filter(|change| then.get(&change.part) != now.get(&change.part))
        {
            let text = format!("it would undo a change of {} since its upload", release::label(part));
            harms.push(Harm::new("undo", text));
        }
        Ok(harms)
    }

    /// Applies a proposal to the version of its time.
    ///
    /// # Errors
    ///
    /// Fails if one of its parts has changed since its author saw it.
    pub(crate) async fn merge(&self, proposal: &Proposal) -> Result<Merged> {
        let mut before = self.forecast(proposal.at_ms).await?;
        before.later.retain(|schedule| Some(schedule.number) != proposal.due);

        let parts = release::apply(&before.parts, &proposal.changes).map_err(|conflicts| {
            refused(format_args!(
                "nothing was published, because {} has changed since this request was made; compare it again",
                labels(conflicts)
            ))
        })?;
        // Equal rows may come with other empty columns, for which a restart makes no version.
        let bundle = match parts == before.parts && proposal.cause == Cause::Folder {
            true => before.bundle.clone(),
            false => self.combine(&before.bundle, &proposal.source, &proposal.changes).await?,
        };
        Ok(Merged { before, bundle, parts })
    }

    /// Returns the current version with the publications that are scheduled until `at_ms`.
    pub(crate) async fn forecast(&self, at_ms: u64) -> Result<Forecast> {
        let catalog = self.read_catalog().await?;
        let mut bundle = match self.loaded_or_downloaded(catalog.current()).await {
            // A damaged version must not prevent its own replacement.
            Err(error) if error.is_permanent() => Bundle::pack(&Document::new()).map_err(invalid)?,
            bundle => bundle?,
        };
        let mut parts = self.parts_of(&bundle).await?;

        let mut later = Vec::new();
        let mut expected = parts.clone();
        for entry in catalog.pending() {
            let changes = self.scheduled_changes(entry, &expected).await?;
            let changed = release::apply(&expected, &changes).ok();
            if entry.at_ms > at_ms {
                later.push(Schedule { number: entry.number, changes });
            } else if let Some(changed) = &changed {
                bundle =
                    self.combine(&bundle, &self.loaded_or_downloaded(&entry.hash).await?, &changes).await?;
                parts.clone_from(changed);
            }
            expected = changed.unwrap_or(expected);
        }
        Ok(Forecast { catalog, bundle, parts, later })
    }

    /// Notes for which parts a stored bundle was uploaded. Its author saw the bundle `from`, and has copied `kept` from it.
    pub(crate) async fn note_kept(&self, hash: &str, kept: &[String], from: &str) -> Result<()> {
        let own = self.stored_parts(hash).await?.unwrap_or_default();
        let base = self.stored_parts(from).await?.unwrap_or_default();

        // A table as it is now may be meant to end a scheduled change.
        let scheduled = self.read_catalog().await?;
        let scheduled =
            scheduled.pending().flat_map(|entry| &entry.changes).map(|change| change.part.clone());
        let changed = release::between(&base, &own).into_iter().map(|change| change.part);
        let mut parts: BTreeSet<_> = changed.chain(scheduled).filter(|part| !kept.contains(part)).collect();
        // Tables without code are not meant to remove it.
        parts.retain(|part| part != release::CODE || own.contains_key(part));
        if parts.is_empty() {
            parts = own.into_keys().filter(|part| !kept.contains(part)).collect();
        }

        let note = |tx: &mut Tx| {
            let catalog = self.catalogs.get_or_default(tx, &self.name)?;
            if let Some(bundle) = catalog.bundles.iter_mut().find(|bundle| bundle.hash == hash) {
                bundle.parts = parts.iter().cloned().collect();
                bundle.kept = kept.to_vec();
                from.clone_into(&mut bundle.kept_from);
            }
            Ok(())
        };
        self.transact(note).await
    }
}

impl StoredBundle {
    /// Returns whether it was uploaded for a part. An upload of 1859de7 lists only the parts that it has copied.
    pub(crate) fn is_for(&self, part: &str) -> bool {
        match self.parts.is_empty() {
            true => !self.kept.iter().any(|kept| kept == part),
            false => self.parts.iter().any(|own| own == part),
        }
    }
}
