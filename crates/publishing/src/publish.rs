//! Carries a proposal out: plans it, collects the providers' votes, and makes it the current version or schedules it.

use std::sync::Arc;

use release::{Cause, Harm, Plan};
use serde::Serialize;
use tables::Tx;
use wire::code;

use crate::error::{Error, Result, invalid, refused};
use crate::indexes::INDEX_WAIT;
use crate::proposal::{Merged, Proposal};
use crate::records::{Catalog, Deployed, Head, Publication, StoredChange};
use crate::subject::Subject;
use crate::votes::Withdrawn;

const VERSIONS_MAX: usize = 200;
const SCHEDULED_MAX: usize = 20;
/// Above this number of changed parts in all versions, the oldest versions lose theirs.
const CHANGES_MAX: usize = 2_000;
/// Publications of different parts may overtake each other this often.
const ATTEMPTS_MAX: u32 = 3;

/// The result of a publication.
#[derive(Serialize, schemars::JsonSchema)]
pub struct Outcome {
    /// The version, or the number with which a scheduled publication is cancelled.
    pub number: u64,
    pub hash: String,
    /// "published", "scheduled" or "unchanged".
    pub state: &'static str,
}

/// A proposal with its result and its plan. Its bundle is stored.
pub(crate) struct Planned {
    pub merged: Merged,
    pub plan: Plan,
}

impl Planned {
    /// Fails if the plan has a refusal, or a harm that is not among the `accepted` names.
    pub fn check(&self, accepted: &[String]) -> Result<()> {
        if !self.plan.refusals.is_empty() {
            return Err(refused(format_args!(
                "nothing was published, because {}",
                self.plan.refusals.join("\n")
            )));
        }

        let remedy = |names: &[&str]| format!("to go on, repeat it with `--accept {}`", names.join(","));
        match Harm::unaccepted(&self.plan.harms, accepted, remedy) {
            Some(why) => Err(refused(format_args!("nothing was published, because {why}"))),
            None => Ok(()),
        }
    }
}

impl Subject {
    /// `entry` has the author and the accepted harms.
    pub(crate) async fn publish(
        self: &Arc<Self>,
        proposal: &Proposal,
        entry: &Publication,
    ) -> Result<Outcome> {
        let mut attempts = 0;
        loop {
            let planned = self.prepare_publication(proposal, &entry.by).await?;
            planned.check(&entry.accepted)?;
            if !planned.merged.is_unchanged() || proposal.at_ms != 0 {
                self.approve(proposal, &planned).await?;
            }

            let commit = |tx: &mut Tx| {
                if self.is_overtaken(tx, &planned)? {
                    return Ok(None);
                }
                if proposal.at_ms == 0 {
                    self.check_indexes(tx, planned.merged.bundle.hash())?;
                }
                self.commit(tx, proposal, &planned, entry).map(Some)
            };
            if let Some(outcome) = self.transact(commit).await? {
                return Ok(outcome);
            }

            attempts += 1;
            if attempts == ATTEMPTS_MAX {
                return Err(overtaken());
            }
        }
    }

    /// Stores the version that a proposal leads to, and plans the step to it.
    pub(crate) async fn prepare_publication(
        self: &Arc<Self>,
        proposal: &Proposal,
        by: &str,
    ) -> Result<Planned> {
        let merged = self.merge(proposal).await?;
        if merged.before.catalog.bundle(merged.bundle.hash()).is_err() {
            self.upload(&merged.bundle, by).await?;
        }

        let plan = self.plan(proposal, &merged).await?;
        Ok(Planned { merged, plan })
    }

    /// Runs the checks that need the providers and the records.
    pub(crate) async fn approve(self: &Arc<Self>, proposal: &Proposal, planned: &Planned) -> Result<()> {
        let hash = planned.merged.bundle.hash();
        self.agree(hash).await?;
        if proposal.at_ms != 0 {
            self.preview(hash).await?;
            return self.withdraw(hash, Withdrawn::Scheduled).await;
        }

        self.await_indexes(hash, INDEX_WAIT).await.map_err(|error| match error {
            Error::Framework { code, text } => Error::framework(
                code,
                format!("{text}. Repeat the request later, unless `data list` shows a refusal"),
            ),
            refusal => refusal,
        })?;

        // The plan of a rollback has these problems as harms, since records must not prevent it.
        if proposal.cause != Cause::Rollback {
            self.preview(hash).await?;
        }
        Ok(())
    }

    /// Returns whether a version or a schedule has changed since the plan was made.
    pub(crate) fn is_overtaken(&self, tx: &mut Tx, planned: &Planned) -> Result<bool> {
        let now = self.catalog(tx)?;
        let then = &planned.merged.before.catalog;
        Ok(now.versions.last() != then.versions.last() || now.scheduled != then.scheduled)
    }

    pub(crate) fn commit(
        &self,
        tx: &mut Tx,
        proposal: &Proposal,
        planned: &Planned,
        entry: &Publication,
    ) -> Result<Outcome> {
        let Planned { merged, plan } = planned;
        let is_offered = |entry: &Deployed| entry.bundle == proposal.source.hash();
        let is_release = proposal.cause == Cause::Folder
            || proposal.cause == Cause::Publication
                && self.read_releases(tx)?.providers.iter().any(is_offered);
        let entry = Publication {
            hash: merged.bundle.hash().to_owned(),
            at_ms: proposal.at_ms,
            is_rollback: proposal.cause == Cause::Rollback,
            is_release,
            is_planned: true,
            changes: plan.changes.iter().map(StoredChange::from).collect(),
            ..entry.clone()
        };

        let catalog = self.catalogs.get_or_default(tx, &self.name)?;
        catalog.fail_schedules(&plan.broken_schedules);
        catalog.scheduled.retain(|scheduled| Some(scheduled.number) != proposal.due);
        // Its upload is used, so a later publication of it is deliberate.
        for upload in catalog.bundles.iter_mut().filter(|bundle| bundle.hash == proposal.source.hash()) {
            upload.kept_from.clear();
        }

        if proposal.at_ms != 0 {
            return catalog.schedule(Publication { base: merged.before.bundle.hash().to_owned(), ..entry });
        }
        if !merged.is_unchanged() {
            self.store_meanings(tx, &plan.meanings)?;
        }
        self.make_current(tx, &entry)
    }

    pub(crate) fn make_current(&self, tx: &mut Tx, wanted: &Publication) -> Result<Outcome> {
        let catalog = self.catalogs.get_or_default(tx, &self.name)?;
        let hash = catalog.bundle(&wanted.hash)?.hash.clone();
        let before = catalog.versions.last().cloned().unwrap_or_default();
        if before.hash == hash {
            return Ok(Outcome { number: before.number, hash, state: "unchanged" });
        }

        let number = before.number + 1;
        let at_ms = self.now_ms();
        catalog.mark_used(&before.hash, at_ms);
        catalog.versions.push(Publication { number, at_ms, accepted: Vec::new(), ..wanted.clone() });
        catalog.trim_versions();

        self.heads.put(tx, &self.name, Head { hash: hash.clone() })?;
        Ok(Outcome { number, hash, state: "published" })
    }
}

impl Catalog {
    fn schedule(&mut self, wanted: Publication) -> Result<Outcome> {
        let hash = self.bundle(&wanted.hash)?.hash.clone();
        if let Some(same) = self.pending().find(|entry| entry.hash == hash && entry.at_ms == wanted.at_ms) {
            return Ok(Outcome { number: same.number, hash, state: "scheduled" });
        }
        if wanted.changes.is_empty() {
            return Err(invalid(
                "it would change nothing at that time; to end a change, schedule its start first",
            ));
        }
        if self.scheduled.len() >= SCHEDULED_MAX {
            return Err(invalid(format_args!("{SCHEDULED_MAX} publications are scheduled; cancel one")));
        }

        self.last_scheduled += 1;
        self.scheduled.push(Publication { number: self.last_scheduled, ..wanted });
        self.scheduled.sort_by_key(|entry| entry.at_ms);
        Ok(Outcome { number: self.last_scheduled, hash, state: "scheduled" })
    }

    pub(crate) fn fail_schedules(&mut self, broken: &[(u64, String)]) {
        for (number, cause) in broken {
            if let Some(entry) = self.scheduled.iter_mut().find(|entry| entry.number == *number) {
                entry.failure.clone_from(cause);
            }
        }
    }

    fn trim_versions(&mut self) {
        self.versions.drain(..self.versions.len().saturating_sub(VERSIONS_MAX));

        let mut count = 0;
        for version in self.versions.iter_mut().rev() {
            count += version.changes.len();
            if count > CHANGES_MAX {
                version.changes.clear();
            }
        }
    }
}

pub(crate) fn overtaken() -> Error {
    Error::framework(&code::BUSY, "another publication ran at the same time; nothing was published")
}
