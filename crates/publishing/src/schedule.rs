//! Publishes the scheduled changes at their times, and cancels them.

use std::sync::Arc;
use std::time::Duration;

use agent::protocol::truncated;
use release::{CODE, Cause, Change, Parts};
use tables::Tx;

use crate::error::{Result, invalid};
use crate::proposal::Proposal;
use crate::publish::overtaken;
use crate::records::Publication;
use crate::subject::Subject;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::data::publish";
/// The wall clock may jump, so a scheduled time is compared again after this long.
const CLOCK_POLL: Duration = Duration::from_secs(1);
const FAILURE_BYTES_MAX: usize = 2_000;

impl Subject {
    pub(crate) async fn follow_schedule(self: Arc<Self>) {
        let step = || async {
            let advanced = self.provider.clock.advanced();
            let (catalog, watch) = self.provider.db.watch(|tx| self.catalog(tx)).await?;
            let next = catalog?.pending().next().cloned();
            let wait_ms = next.as_ref().map_or(u64::MAX, |entry| entry.at_ms.saturating_sub(self.now_ms()));
            let wait = Duration::from_millis(wait_ms);

            match &next {
                Some(due) if wait.is_zero() => Box::pin(self.publish_due(due)).await?,
                _ => tokio::select! {
                    biased;
                    _ = watch.invalidated() => {}
                    () = advanced => {}
                    () = tokio::time::sleep(wait.min(CLOCK_POLL)), if next.is_some() => {}
                },
            }
            Ok(())
        };
        while self.persist("publish at the set time", step).await.is_ok() {}
    }

    /// Every provider calls this when the time has come, and one commits. They vote again, since builds may have changed.
    async fn publish_due(self: &Arc<Self>, due: &Publication) -> Result<()> {
        let refusal = match self.attempt_due(due).await {
            Ok(()) => return Ok(()),
            Err(error) => error.permanent_cause().map(str::to_owned).ok_or(error)?,
        };

        let dependents = self.dependents_of(due.number, "failed").await?;
        let fail = |tx: &mut Tx| {
            if !self.catalog(tx)?.scheduled.contains(due) {
                return Ok(false);
            }
            let failure = truncated(&refusal, FAILURE_BYTES_MAX).to_owned();
            let catalog = self.catalogs.get_or_default(tx, &self.name)?;
            catalog.fail_schedules(&[(due.number, failure)]);
            catalog.fail_schedules(&dependents);
            Ok(true)
        };
        if self.transact(fail).await? {
            tracing::error!(
                target: LOG_TARGET,
                subject = self.name,
                "failed to publish at the set time: {refusal}; publish a corrected bundle"
            );
        }
        Ok(())
    }

    async fn attempt_due(self: &Arc<Self>, due: &Publication) -> Result<()> {
        let changes = self.scheduled_changes(due, &self.forecast(0).await?.parts).await?;
        let source = self.loaded_or_downloaded(&due.hash).await?;
        let proposal =
            Proposal { due: Some(due.number), ..Proposal::new(source, changes, Cause::Publication) };

        let mut planned = self.prepare_publication(&proposal, &due.by).await?;
        if !planned.merged.before.catalog.scheduled.contains(due) {
            return Ok(());
        }
        // One of 1859de7 has no consents. Its author has seen the harms as warnings.
        if !due.is_planned {
            planned.plan.harms.clear();
        }
        planned.check(&due.accepted)?;
        self.approve(&proposal, &planned).await?;

        let commit = |tx: &mut Tx| match self.is_overtaken(tx, &planned)? {
            true => Err(overtaken()),
            false => self.commit(tx, &proposal, &planned, due).map(drop),
        };
        self.transact(commit).await
    }

    /// Returns the changes of a scheduled publication, which meets the version `before`.
    pub(crate) async fn scheduled_changes(&self, entry: &Publication, before: &Parts) -> Result<Vec<Change>> {
        if entry.is_planned {
            return Ok(entry.changes.iter().map(Change::from).collect());
        }

        // One of 1859de7 has only a bundle. That replaces all parts, apart from those that its upload has copied, and
        // from those that were released or published since, unless it has changed them itself.
        let Some(own) = self.stored_parts(&entry.hash).await? else { return Ok(Vec::new()) };
        let base = self.stored_parts(&entry.base).await?.unwrap_or_default();
        let (catalog, releases) =
            self.transact(|tx| Ok((self.catalog(tx)?, self.read_releases(tx)?))).await?;
        let copied = &catalog.bundle(&entry.hash)?.kept;

        let is_published = |part: &str| {
            let mut unscheduled = catalog.versions.iter().filter(|version| version.base.is_empty());
            unscheduled.any(|version| {
                version
                    .changes
                    .iter()
                    .any(|change| change.part == part && before.get(part) == Some(&change.to))
            })
        };

        let mut changes = release::between(before, &own);
        changes.retain(|Change { part, from, .. }| {
            let is_released = part == CODE || releases.digests.get(part) == Some(from) || is_published(part);
            !copied.contains(part) && !(is_released && base.get(part) == own.get(part))
        });
        Ok(changes)
    }

    /// Returns the scheduled publications that cannot be made without this one, each with that cause.
    async fn dependents_of(&self, number: u64, fate: &str) -> Result<Vec<(u64, String)>> {
        let mut now = self.forecast(0).await?;
        now.later.retain(|schedule| schedule.number != number);

        let cause = format!("it builds on the {fate} publication {number}; schedule it again");
        let broken = release::broken_schedules(now.parts, &now.later);
        Ok(broken.into_iter().map(|(dependent, _)| (dependent, cause.clone())).collect())
    }

    /// Also fails the later publications that build on it.
    pub(crate) async fn cancel(&self, number: u64) -> Result<()> {
        let broken = self.dependents_of(number, "cancelled").await?;
        let cancel = |tx: &mut Tx| {
            let catalog = self.catalogs.get_or_default(tx, &self.name)?;
            if catalog.scheduled.extract_if(.., |entry| entry.number == number).next().is_none() {
                return Err(invalid(format_args!("no scheduled publication has the number {number}")));
            }
            catalog.fail_schedules(&broken);
            Ok(())
        };
        self.transact(cancel).await
    }
}
