//! The phase in which one provider's fault stays. The bots play three times: before it, through its start, and after
//! its bound.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::time::Duration;

use bytes::Bytes;
use client::bots::{Faults, Plan, Summary};
use dev::simulation::Simulation;
use dev::simulation::lasting::LastingFault;
use dev::simulation::search::Violation;
use tables::{Key, Record, TableId};
use tokio::time::{sleep, timeout};

use super::{Checked, RECOVERY, Trial, check_bots, check_views, conditions, until_it_holds};
use crate::testing::{Cluster, Failure, Result};
use crate::timers::durable::Pending;

const SERVED: &str = "the others serve in place of a sick provider";
/// The bots play this long before the fault, and after its bound.
const PLAY: Duration = Duration::from_secs(5);
/// A step may take twice its time in a healthy cluster, and this much more. Any timeout is longer.
const LATENCY_MARGIN: Duration = Duration::from_secs(2);
/// The time for the bots' last rounds.
const LAST_ROUNDS: Duration = Duration::from_secs(60);
/// Longer than an outbox waits for a sender that makes no progress.
const BACKGROUND_BOUND: Duration = Duration::from_secs(30);
const ROWS_MAX: usize = 100_000;

/// Whether the bound applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Served,
    /// The provider had acknowledged commits that it could not write, so their records stayed locked.
    Locked,
}

pub(super) struct Phase<'a> {
    pub trial: &'a Trial,
    pub cluster: &'a Cluster,
    pub simulation: &'a Simulation,
    pub fault: &'a LastingFault,
}

impl Phase<'_> {
    /// Ends the fault if all checks pass.
    pub async fn run(&self) -> Result<Outcome, Violation> {
        let healthy = self.play_without_errors("healthy-").await?;
        if self.play_through_the_start(&healthy).await? == Outcome::Locked {
            return Ok(Outcome::Locked);
        }

        let due = background_work(self.cluster).await.map_err(|cause| Violation::new(SERVED, cause))?;
        let late = self.play_without_errors("late-").await?;
        check_latency(&late, &healthy, LATENCY_MARGIN)?;

        let is_done = async || match background_work(self.cluster).await?.intersection(&due).count() {
            0 => Ok(()),
            count => Err(Failure(format!("{count} due timers or outbox entries are left"))),
        };
        until_it_holds("timers and outboxes go on", BACKGROUND_BOUND, is_done).await?;

        self.fault.end(self.simulation).map_err(|cause| Violation::new(SERVED, cause))?;
        Ok(Outcome::Served)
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
            self.fault.begin(self.simulation)?;
            // Sleep: the bound.
            sleep(self.fault.bound).await;

            let outcome = self.check_sick_provider()?;
            match outcome {
                Outcome::Served => conditions.demand_service(),
                Outcome::Locked => self.fault.end(self.simulation)?,
            }
            Ok::<_, Failure>(outcome)
        };
        let striking = async { striking.await.map_err(|cause| Violation::new(SERVED, cause)) };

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

    /// Checks that a provider without its storage has no match left, and returns whether it locks records.
    fn check_sick_provider(&self) -> Result<Outcome> {
        let is_sick = |name: &String| *name == self.fault.provider && self.fault.is_of_storage();
        let Some(index) = self.cluster.nodes().providers.iter().position(is_sick) else {
            return Ok(Outcome::Served);
        };

        let parts = &self.cluster.provider(index)?.parts;
        let matches: u32 = parts.matches.hosts().iter().map(arena::host::Host::hosted).sum();
        if matches > 0 {
            return Err(Failure(format!("{} still hosts {matches} matches or zones", self.fault.provider)));
        }

        let is_locked = parts.common.db.get().is_some_and(tables::Db::has_unwritten_acknowledgements);
        Ok(if is_locked { Outcome::Locked } else { Outcome::Served })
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

/// Returns the stored outbox entries, and the timers that are due.
async fn background_work(cluster: &Cluster) -> Result<BTreeSet<(TableId, Bytes)>> {
    let now_ms = cluster.now().duration_since(std::time::UNIX_EPOCH)?.as_millis();
    let is_due = |mut key: &[u8]| {
        <Pending as Record>::Key::decode(&mut key).is_some_and(|(_, due_ms, _)| u128::from(due_ms) <= now_ms)
    };

    let mut work = BTreeSet::new();
    for table in [tables::sim::OUTBOX_ENTRIES, Pending::ID] {
        let rows = cluster.storage.scan(table, Bound::Unbounded, ROWS_MAX).await?;
        let keys = rows.into_iter().map(|(key, _)| key).filter(|key| table != Pending::ID || is_due(key));
        work.extend(keys.map(|key| (table, key)));
    }
    Ok(work)
}
