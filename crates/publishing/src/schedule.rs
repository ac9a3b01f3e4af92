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

        let commit = |tx: &mut Tx| {
            if self.is_overtaken(tx, &planned)? {
                return Err(overtaken());
            }
            self.check_indexes(tx, planned.merged.bundle.hash())?;
            self.commit(tx, &proposal, &planned, due).map(drop)
        };
        self.transact(commit).await
    }

    /// Returns the changes of a scheduled publication, which meets the version `before`.
    pub(crate) async fn scheduled_changes(&self, entry: &Publication, before: &Parts) -> Result<Vec<Change>> {
        if entry.is_planned {
            return Ok(entry.changes.iter().map(Change::from).collect());
        }

        let Some(own) = self.stored_parts(&entry.hash).await? else { return Ok(Vec::new()) };
        let base = self.stored_parts(&entry.base).await?.unwrap_or_default();
        let (catalog, releases) =
            self.transact(|tx| Ok((self.catalog(tx)?, self.read_releases(tx)?))).await?;

        let copied = &catalog.bundle(&entry.hash)?.kept;
        let unplanned = Unplanned { own: &own, base: &base, copied };
        Ok(unplanned.changes(before, &releases.digests, &catalog.versions))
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

/// A scheduled publication of 1859de7, which has only a bundle.
struct Unplanned<'a> {
    own: &'a Parts,
    /// The version that its author saw.
    base: &'a Parts,
    /// The parts that its upload has copied.
    copied: &'a [String],
}

impl Unplanned<'_> {
    /// It replaces all parts but the copied ones. A part that was released or published since stays, unless the scheduled
    /// publication has changed it too.
    fn changes(&self, before: &Parts, released: &Parts, versions: &[Publication]) -> Vec<Change> {
        let unscheduled = versions.iter().filter(|version| version.base.is_empty());
        let published: Vec<_> = unscheduled.flat_map(|version| &version.changes).collect();

        let mut changes = release::between(before, self.own);
        changes.retain(|Change { part, from, .. }| {
            let is_published = published.iter().any(|change| change.part == *part && change.to == *from);
            let is_later = part == CODE || released.get(part) == Some(from) || is_published;
            let is_unchanged = self.base.get(part) == self.own.get(part);
            !self.copied.contains(part) && !(is_later && is_unchanged)
        });
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::StoredChange;

    #[test]
    fn schedule_of_1859de7_keeps_a_later_publication() {
        let parts = |prices: &str, quests: &str| {
            Parts::from([("prices".to_owned(), prices.to_owned()), ("quests".to_owned(), quests.to_owned())])
        };
        let base = parts("usual", "faulty");
        let sale = Unplanned { own: &parts("sale", "faulty"), base: &base, copied: &[] };
        let fix = StoredChange { part: "quests".into(), from: "faulty".into(), to: "fixed".into() };
        let versions = [Publication { changes: vec![fix], ..Publication::default() }];

        let live = parts("usual", "fixed");
        let changes = sale.changes(&live, &base, &versions);
        assert_eq!(release::apply(&live, &changes), Ok(parts("sale", "fixed")));
    }
}
