//! Collects the providers' votes on a bundle.

use std::collections::BTreeSet;
use std::time::Duration;

use agent::protocol::truncated;
use tables::Tx;
use tokio::time::Instant;
use wire::code;

use crate::MODULE_ID;
use crate::error::{Error, Result, refused};
use crate::records::Withdrawal;
use crate::subject::Subject;

/// Longer than the eviction of a dead provider and the check of the largest bundle.
const VOTE_TIMEOUT: Duration = Duration::from_secs(60);
const VOTE_POLL: Duration = Duration::from_millis(25);
pub(crate) const REFUSAL_BYTES_MAX: usize = 2_000;
/// The key and the value in the service's metadata with which a provider lists that it lacks its records.
const WITHOUT_RECORDS: (&str, &str) = ("records_unavailable", "without_records");

/// Why a version that the providers have accepted does not become current now.
#[derive(Clone, Copy)]
pub(crate) enum Withdrawn<'a> {
    Scheduled,
    /// The game's checks refuse it.
    Checks(&'a str),
    Duplicates(&'a str),
}

impl Subject {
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
            catalog.withdrawn = None;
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

    /// Makes all providers drop a version that they have prepared, since its indexes may refuse the running code's writes.
    pub(crate) async fn withdraw(&self, hash: &str, cause: Withdrawn<'_>) -> Result<()> {
        if !self.has_code() {
            return Ok(());
        }

        let refusal = match cause {
            Withdrawn::Scheduled => None,
            Withdrawn::Checks(why) | Withdrawn::Duplicates(why) => Some(truncated(why, REFUSAL_BYTES_MAX)),
        };
        let store = |tx: &mut Tx| {
            let catalog = self.catalogs.get_or_default(tx, &self.name)?;
            catalog.withdrawn = Some(Withdrawal {
                hash: hash.to_owned(),
                round: catalog.round,
                refusal: refusal.map(str::to_owned),
                has_duplicates: matches!(cause, Withdrawn::Duplicates(_)),
            });
            Ok(())
        };
        self.transact(store).await
    }

    /// Fails if a version was refused after the latest vote.
    pub(crate) async fn check_not_refused(&self, hash: &str) -> Result<()> {
        let catalog = self.read_catalog().await?;
        match catalog.withdrawal().filter(|withdrawal| withdrawal.hash == hash) {
            Some(Withdrawal { refusal: Some(why), .. }) => Err(refused(why)),
            _ => Ok(()),
        }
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

    /// Returns whether a provider has refused the bundle of a round.
    pub(crate) async fn was_refused(&self, round: u64) -> Result<bool> {
        let providers = self.providers().await.unwrap_or_default();
        match self.transact(|tx| self.missing_votes(tx, round, &providers)).await {
            Err(Error::Refused(_)) => Ok(true),
            counted => counted.map(|_| false),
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
