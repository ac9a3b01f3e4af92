//! Collects the providers' votes on a bundle, and makes it the current version, now or at a set time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tables::Tx;
use tokio::time::Instant;
use wire::code;

use crate::MODULE_ID;
use crate::error::{Error, Result, invalid, refused};
use crate::preview::Checks;
use crate::records::{Head, Publication};
use crate::subject::Subject;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::data::publish";
pub(crate) const VERSIONS_MAX: usize = 200;
const SCHEDULED_MAX: usize = 20;
/// Longer than the eviction of a dead provider and the check of the largest bundle.
const VOTE_TIMEOUT: Duration = Duration::from_secs(60);
const VOTE_POLL: Duration = Duration::from_millis(25);
/// The key and the value in the service's metadata with which a provider lists that it lacks its records.
const WITHOUT_RECORDS: (&str, &str) = ("records_unavailable", "without_records");

/// The result of a publication.
#[derive(Serialize, schemars::JsonSchema)]
pub struct Outcome {
    /// The version, or the number with which a scheduled publication is cancelled.
    pub number: u64,
    pub hash: String,
    /// "published", "scheduled" or "unchanged".
    pub state: &'static str,
}

impl Subject {
    /// Publishes at `wanted.at_ms`, or now if that is 0.
    pub(crate) async fn publish(
        self: &Arc<Self>,
        mut wanted: Publication,
        checks: Checks,
    ) -> Result<Outcome> {
        let catalog = self.read_catalog().await?;
        wanted.hash = catalog.bundle(&wanted.hash)?.hash.clone();

        if let Some(current) =
            catalog.versions.last().filter(|it| it.hash == wanted.hash && wanted.at_ms == 0)
        {
            return Ok(Outcome { number: current.number, hash: wanted.hash, state: "unchanged" });
        }

        self.agree(&wanted.hash).await?;
        let mut checked = None;
        if checks == Checks::Run {
            self.check_omitted(&wanted.hash).await?;
            self.preview(&wanted.hash).await?;
            checked = self.check_kept(&wanted.hash).await?;
        }

        let commit = |tx: &mut Tx| {
            self.require_current(tx, checked.as_deref())?;
            if wanted.at_ms == 0 { self.make_current(tx, &wanted) } else { self.schedule(tx, &wanted) }
        };
        self.transact(commit).await
    }

    /// Every provider calls this when the time has come, and one commits. They vote again, since builds may have changed.
    pub(crate) async fn publish_due(self: &Arc<Self>, due: &Publication) -> Result<()> {
        let mut wanted = due.clone();
        let accept = async {
            wanted.hash = self.with_released_tables(due).await?;
            self.agree(&wanted.hash).await?;
            self.check_omitted(&wanted.hash).await?;
            self.preview(&wanted.hash).await?;
            self.check_kept(&wanted.hash).await
        };
        let (checked, refusal) = match accept.await {
            Ok(checked) => (checked, None),
            Err(error) => (None, Some(error.permanent_cause().map(str::to_owned).ok_or(error)?)),
        };

        let commit = |tx: &mut Tx| {
            let Some(at) = self.catalog(tx)?.scheduled.iter().position(|it| it == due) else { return Ok(()) };
            self.require_current(tx, checked.as_deref())?;
            let scheduled = &mut self.catalogs.get_or_default(tx, &self.name)?.scheduled;
            let Some(refusal) = &refusal else {
                scheduled.remove(at);
                return self.make_current(tx, &wanted).map(drop);
            };
            scheduled[at].failure.clone_from(refusal);
            Ok(())
        };
        self.transact(commit).await?;

        if let Some(refusal) = refusal {
            tracing::error!(
                target: LOG_TARGET,
                subject = self.name,
                "failed to publish at the set time: {refusal}; publish a corrected bundle"
            );
        }
        Ok(())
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
        // To publish a former version again is a deliberate return to all its tables.
        catalog.bundles.iter_mut().filter(|it| it.hash == hash).for_each(|it| it.kept.clear());

        catalog.versions.push(Publication { number, at_ms, ..wanted.clone() });
        catalog.versions.drain(..catalog.versions.len().saturating_sub(VERSIONS_MAX));
        self.heads.put(tx, &self.name, Head { hash: hash.clone() })?;
        Ok(Outcome { number, hash, state: "published" })
    }

    fn schedule(&self, tx: &mut Tx, wanted: &Publication) -> Result<Outcome> {
        let catalog = self.catalogs.get_or_default(tx, &self.name)?;
        let hash = catalog.bundle(&wanted.hash)?.hash.clone();
        if let Some(same) = catalog.scheduled.iter().find(|it| it.hash == hash && it.at_ms == wanted.at_ms) {
            return Ok(Outcome { number: same.number, hash, state: "scheduled" });
        }

        if catalog.scheduled.len() >= SCHEDULED_MAX {
            return Err(invalid(format_args!("{SCHEDULED_MAX} publications are scheduled; cancel one")));
        }

        catalog.last_scheduled += 1;
        let base = catalog.current().to_owned();
        catalog.scheduled.push(Publication { number: catalog.last_scheduled, base, ..wanted.clone() });
        catalog.scheduled.sort_by_key(|it| it.at_ms);
        Ok(Outcome { number: catalog.last_scheduled, hash, state: "scheduled" })
    }

    /// Waits until every provider with its records has loaded the bundle.
    ///
    /// All providers hold the catalog, so its write also outwaits one that has just died. The write of the head would
    /// otherwise do that, while the players' requests queue behind it.
    pub(crate) async fn agree(&self, hash: &str) -> Result<()> {
        let deadline = Instant::now() + VOTE_TIMEOUT;
        let propose = |tx: &mut Tx| {
            let catalog = self.catalogs.get_or_default(tx, &self.name)?;
            catalog.round += u64::from(catalog.proposal != hash);
            catalog.proposal = hash.to_owned();
            Ok(catalog.round)
        };
        let round = self.transact_until(deadline, propose).await?;

        let result = self.collect_votes(round, deadline).await;

        let close = |tx: &mut Tx| {
            let catalog = self.catalogs.get_or_default(tx, &self.name)?;
            if catalog.round == round {
                catalog.proposal.clear();
            }
            Ok(())
        };
        result.and(self.transact_until(deadline, close).await)
    }

    async fn collect_votes(&self, round: u64, deadline: Instant) -> Result<()> {
        let stopped = |code, why: &str| Err(Error::framework(code, format!("{why}; nothing was published")));
        loop {
            let Some(providers) = self.providers().await else {
                return stopped(&code::BUSY, "the service manager lists no providers");
            };

            let count = |tx: &mut Tx| Ok((self.missing_votes(tx, round, &providers)?, self.catalog(tx)?));
            let (missing, catalog) = match self.transact(count).await {
                // A provider that keeps its own vote locked may no longer count.
                Err(error) if !error.is_permanent() && Instant::now() < deadline => {
                    tokio::time::sleep(VOTE_POLL).await;
                    continue;
                }
                counted => counted?,
            };
            if missing.is_empty() {
                return Ok(());
            }
            if catalog.round != round || catalog.proposal.is_empty() {
                return stopped(&code::BUSY, "another publication ran at the same time");
            }
            if Instant::now() >= deadline {
                return stopped(
                    &code::BUSY,
                    &format!("{} did not check the bundle in time", missing.join(", ")),
                );
            }

            tokio::time::sleep(VOTE_POLL).await;
        }
    }

    /// A provider without an entry does not declare the subject, or has other records.
    fn missing_votes(&self, tx: &mut Tx, round: u64, providers: &BTreeSet<String>) -> Result<Vec<String>> {
        let records: Vec<_> = providers.iter().map(|node| self.votes.get(tx, node)).collect();
        let mut missing = Vec::new();
        for (node, record) in providers.iter().zip(records) {
            let record = record?.unwrap_or_default();
            let Some(vote) = record.votes.iter().find(|vote| vote.subject == self.name) else { continue };
            if vote.round != round {
                missing.push(node.clone());
            } else if let Some(refusal) = &vote.refusal {
                return Err(refused(format_args!(
                    "nothing was published, because {node} refuses it: {refusal}"
                )));
            }
        }
        Ok(missing)
    }

    /// Returns the running providers that have their records. The others load the current versions before they serve
    /// again. Returns `None` while the service manager's list is unknown.
    pub(crate) async fn providers(&self) -> Option<BTreeSet<String>> {
        let Some(service_manager) = &self.provider.service_manager else { return Some([self.node()].into()) };

        let nodes = service_manager.nodes().await;
        let module = MODULE_ID.to_string();
        // With any prefix, since provider groups may share their records.
        let (key, lacking) = WITHOUT_RECORDS;
        let votes = |it: &node::Service| {
            it.name.ends_with(&module) && it.extra.get(key).is_none_or(|it| it != lacking)
        };
        let listed = nodes.iter().filter(|node| node.services.iter().any(votes));
        (!nodes.is_empty()).then(|| listed.map(|it| it.node.to_string()).chain([self.node()]).collect())
    }

    async fn transact_until<T>(
        &self,
        deadline: Instant,
        mut code: impl FnMut(&mut Tx) -> Result<T>,
    ) -> Result<T> {
        loop {
            match self.transact(&mut code).await {
                Err(error) if !error.is_permanent() && Instant::now() < deadline => {
                    tokio::time::sleep(VOTE_POLL).await
                }
                result => return result,
            }
        }
    }
}
