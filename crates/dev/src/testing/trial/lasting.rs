//! The phase in which one provider's fault stays. The bots play three times: before it, through its start, and after
//! its bound.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::Bound;
use std::time::Duration;

use crate::simulation::Simulation;
use crate::simulation::lasting::LastingFault;
use crate::simulation::search::Violation;
use bytes::Bytes;
use client::bots::{Faults, Plan, Summary};
use node::task::boxed_local;
use tables::delayed::Counter;
use tables::{Key, Record, TableId};
use tokio::time::{sleep, timeout};

use super::locks::Samples;
use super::{Checked, RECOVERY, Trial, check_bots, check_views, conditions, until_it_holds};
use crate::cluster::Provider;
use crate::testing::{Cluster, Failure, Result};
use engine::launch::Pending;
use engine::launch::StoredJob;

const SERVED: &str = "the others serve in place of a sick provider";
const LOCKED: &str = "only the records of seen commits stay locked";
const PUBLISHED: &str = "data is published and rolled back";
/// The bots play this long before the fault, and after its bound.
const PLAY: Duration = Duration::from_secs(5);
/// A step may take twice its time in a healthy cluster, and this much more. Any timeout is longer.
const LATENCY_MARGIN: Duration = Duration::from_secs(2);
/// The time for the bots' last rounds.
const LAST_ROUNDS: Duration = Duration::from_secs(60);
/// Longer than an outbox waits for a sender that makes no progress.
const BACKGROUND_BOUND: Duration = Duration::from_secs(30);
/// Longer than a provider takes to find the clock of delayed removals stopped, and to take it over.
const CLOCK_BOUND: Duration = Duration::from_secs(90);
const ROWS_MAX: usize = 100_000;

/// Whether the bound applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Served,
    /// The provider had seen commits that it could not write, so this many records of the game stayed locked.
    Locked(usize),
}

pub(super) struct Phase<'a> {
    pub trial: &'a Trial,
    pub cluster: &'a Cluster,
    pub simulation: &'a Simulation,
    pub fault: &'a LastingFault,
    /// The provider that joins during the fault.
    pub joined: &'a RefCell<Option<Provider>>,
}

impl Phase<'_> {
    /// Ends the fault if all checks pass.
    pub async fn run(&self) -> Result<Outcome, Violation> {
        self.within_bound(PUBLISHED, self.publish(true)).await?;
        if let Some(samples) = self.samples() {
            self.within_bound(LOCKED, samples.prepare(self.cluster)).await?;
        }

        let healthy = self.play_without_errors("healthy-").await?;
        let outcome = self.play_through_the_start(&healthy).await?;
        if outcome == Outcome::Served {
            self.play_late(&healthy).await?;
            self.fault.end(self.simulation).map_err(|cause| Violation::new(SERVED, cause))?;
        }

        if let Some(samples) = self.samples() {
            let stored = async || samples.check_values(self.cluster).await;
            until_it_holds("exactly the seen commits are stored", RECOVERY, stored).await?;
        }
        Ok(outcome)
    }

    async fn play_late(&self, healthy: &Summary) -> Checked {
        let due = background_work(self.cluster).await.map_err(|cause| Violation::new(SERVED, cause))?;
        let late = self.play_without_errors("late-").await?;
        check_latency(&late, healthy, LATENCY_MARGIN)?;

        let checks: [(_, &[TableId], _); 3] = [
            ("timers and outboxes go on", &[tables::sim::OUTBOX_ENTRIES, Pending::ID], BACKGROUND_BOUND),
            ("jobs go on", &[StoredJob::ID], RECOVERY),
            ("delayed removals go on", &[Counter::ID], CLOCK_BOUND),
        ];
        for (check, tables, bound) in checks {
            let is_done = async || {
                let work = background_work(self.cluster).await?;
                match work.intersection(&due).filter(|(table, ..)| tables.contains(table)).count() {
                    0 => Ok(()),
                    count => Err(Failure(format!("{count} of their records have not changed"))),
                }
            };
            until_it_holds(check, bound, is_done).await?;
        }
        Ok(())
    }

    async fn play_without_errors(&self, accounts: &str) -> Result<Summary, Violation> {
        let conditions = conditions(&self.cluster.game());
        conditions.demand_service();
        self.play(Plan { grace: PLAY, ..self.plan(accounts, PLAY) }, &conditions).await
    }

    async fn play_through_the_start(&self, healthy: &Summary) -> Result<Outcome, Violation> {
        let conditions = conditions(&self.cluster.game());
        let plan = Plan { grace: RECOVERY, ..self.plan("early-", PLAY + self.fault.bound + PLAY) };
        let striking = async {
            // Sleep: in virtual time, as is the next one.
            sleep(PLAY).await;
            self.fault.begin(self.simulation).map_err(|cause| Violation::new(SERVED, cause))?;
            // Sleep: the bound.
            let bound = sleep(self.fault.bound);
            if let Some(samples) = self.samples() {
                self.within_bound(LOCKED, samples.commit(self.cluster)).await?;
            }
            bound.await;

            let outcome = boxed_local(self.check_at_the_bound(&conditions)).await?;
            if outcome != Outcome::Served {
                self.fault.end(self.simulation).map_err(|cause| Violation::new(SERVED, cause))?;
            }
            Ok(outcome)
        };

        let (outcome, summary) = tokio::try_join!(biased; striking, self.play(plan, &conditions))?;
        if outcome == Outcome::Served {
            check_latency(&summary, healthy, self.fault.bound)?;
        }
        Ok(outcome)
    }

    /// Each play has accounts of its own, because a scenario may count from the start of its run.
    fn plan(&self, accounts: &str, duration: Duration) -> Plan {
        let plan = self.cluster.bot_plan(self.trial.bots, duration.as_secs(), self.trial.seed);
        Plan { account: accounts.to_owned(), ramp: self.trial.bots, ..plan.resumable() }
    }

    async fn play(&self, plan: Plan, conditions: &Faults) -> Result<Summary, Violation> {
        let found = self.cluster.game().program.bots.find(self.trial.scenario.as_deref());
        let play = found.map_err(|cause| Violation::new(SERVED, cause))?;
        let limit = Duration::from_secs(plan.seconds) + LAST_ROUNDS;

        let played = timeout(limit, play(plan, Some(conditions.clone()))).await;
        let overdue = format!("a bot is still playing {} s after the end", LAST_ROUNDS.as_secs());
        let summary = played.map_err(|_| Violation::new(SERVED, overdue))?;

        check_bots(&summary).map_err(|failed| Violation::new(SERVED, failed.cause))?;
        check_views(self.cluster, conditions)?;
        Ok(summary)
    }

    /// Returns the check's own commits, if a provider with records loses its storage.
    fn samples(&self) -> Option<Samples> {
        let has_seen = self.trial.seed % 10 >= 5;
        let samples = Samples { sick: self.sick(), healthy: self.healthy(), has_seen };
        (self.fault.is_of_storage() && self.cluster.db().is_ok()).then_some(samples)
    }

    fn sick(&self) -> usize {
        self.cluster
            .nodes()
            .providers
            .iter()
            .position(|name| *name == self.fault.provider)
            .unwrap_or_default()
    }

    fn healthy(&self) -> usize {
        usize::from(self.sick() == 0)
    }

    /// Checks the cluster at the bound, while the bots play on.
    async fn check_at_the_bound(&self, conditions: &Faults) -> Result<Outcome, Violation> {
        let locks = self.samples().map(|samples| Ok((samples, samples.locks(self.cluster)?))).transpose();
        let locks = locks.map_err(|cause: Failure| Violation::new(LOCKED, cause))?;
        let locked = locks.as_ref().map_or(0, |(_, locks)| locks.of_game());
        if locked == 0 {
            conditions.demand_service();
        }

        self.check_no_matches().map_err(|cause| Violation::new(SERVED, cause))?;
        if let Some((samples, locks)) = &locks {
            samples.check_locks(self.cluster, locks).await.map_err(|cause| Violation::new(LOCKED, cause))?;
        }
        self.within_bound(PUBLISHED, self.publish(locked == 0)).await?;
        self.within_bound("a provider joins", self.join()).await?;
        Ok(if locked == 0 { Outcome::Served } else { Outcome::Locked(locked) })
    }

    fn check_no_matches(&self) -> Result {
        let parts = self.cluster.provider(self.sick())?.parts();
        let matches: u32 = parts.match_hosts().iter().map(arena::host::Host::hosted).sum();
        if matches > 0 && self.fault.is_of_storage() {
            return Err(Failure(format!("{} still hosts {matches} matches or zones", self.fault.provider)));
        }
        Ok(())
    }

    /// The game's checks of a publication may need its locked records. A rollback runs none.
    async fn publish(&self, has_all_records: bool) -> Result {
        let provider = self.cluster.provider(self.healthy())?;
        if has_all_records {
            super::publications::override_settings(provider).await?;
        }
        super::publications::exercise(provider, has_all_records).await
    }

    async fn join(&self) -> Result {
        let host = self.cluster.host(self.cluster.providers.len(), None).await?;
        let ready = host.ready().await;
        self.joined.replace(Some(host));
        Ok(ready?)
    }

    async fn within_bound(&self, check: &str, work: impl Future<Output = Result>) -> Checked {
        let late = || Failure(format!("it has not ended after {} s", self.fault.bound.as_secs()));
        let ended = timeout(self.fault.bound, boxed_local(work)).await.unwrap_or_else(|_| Err(late()));
        ended.map_err(|cause| Violation::new(check, cause))
    }
}

/// Checks that no step has taken longer than twice its longest time in the healthy cluster, plus `margin`.
fn check_latency(played: &Summary, healthy: &Summary, margin: Duration) -> Checked {
    for (name, step) in &played.steps {
        let Some(usual) = healthy.steps.get(name).map(|usual| Duration::from_micros(usual.max_us)) else {
            continue;
        };
        let took = Duration::from_micros(step.max_us);
        if took > usual * 2 + margin {
            let cause = format!("{name} took {took:.1?}, and at most {usual:.1?} without the fault");
            return Err(Violation::new(SERVED, cause));
        }
    }
    Ok(())
}

/// Returns the stored outbox entries, the timers that are due, the jobs and the clock of delayed removals. Each must end
/// or change.
async fn background_work(cluster: &Cluster) -> Result<BTreeSet<(TableId, Bytes, Bytes)>> {
    let now_ms = cluster.now().duration_since(std::time::UNIX_EPOCH)?.as_millis();
    let is_due = |mut key: &[u8]| {
        <Pending as Record>::Key::decode(&mut key).is_some_and(|(_, due_ms, _)| u128::from(due_ms) <= now_ms)
    };

    let mut work = BTreeSet::new();
    for table in [tables::sim::OUTBOX_ENTRIES, Pending::ID, StoredJob::ID, Counter::ID] {
        let must_end = table == tables::sim::OUTBOX_ENTRIES || table == Pending::ID;
        for (key, row) in cluster.storage.scan(table, Bound::Unbounded, ROWS_MAX).await? {
            if table != Pending::ID || is_due(&key) {
                work.insert((table, key, if must_end { Bytes::new() } else { row.value }));
            }
        }
    }
    Ok(work)
}
