//! The periodic work of an instance. Each job has its own loop, so a slow one cannot delay the lease.

use std::sync::atomic::Ordering;
use std::time::Duration;

use control_store::{Error, Write};
use node::ticker::pause;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::registry::{OWNERS, Owner, SNAPSHOTS, Snapshot};
use super::sessions::TOUCHES_PER_TTL;
use super::staleness::Staleness;
use super::{Cluster, idempotency, millis, tasks};
use crate::now_ms;

/// The interval at which expired tasks and idempotency keys are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(3_600);
/// An agent without a claim stays listed for this many times `owner_ttl`.
const SNAPSHOT_TTLS: u32 = 5;
/// The interval of a job without work in an exclusive store, where no other instance writes or reads.
const EXCLUSIVE_INTERVAL: Duration = Duration::from_secs(600);

/// Runs all jobs. It never returns.
pub(super) async fn run(cluster: &Cluster) {
    let reported = Notify::new();
    tokio::join!(
        renew_lease(cluster),
        poll_members(cluster),
        release_agents_if_isolated(cluster),
        publish_report(cluster, &reported),
        detect_drift(cluster, &reported),
        reconcile_agents(cluster),
        reconcile_tasks(cluster),
        sweep(cluster),
    );
}

/// The interval of the frequent jobs: 1 s by default.
fn poll_interval(cluster: &Cluster) -> Duration {
    (cluster.0.config.cluster.heartbeat.0 / 5).min(Duration::from_secs(1))
}

/// Returns the time until a job's next run. A job `is_settled` if it has succeeded and awaits no expiry.
fn next_run(cluster: &Cluster, usual: Duration, is_settled: bool) -> Duration {
    if is_settled && cluster.0.store.is_exclusive() { usual.max(EXCLUSIVE_INTERVAL) } else { usual }
}

/// Logs an error of a job that runs again anyway. The membership poll reports an outage. Returns whether the
/// job has succeeded.
fn check(job: &str, result: Result<(), Error>) -> bool {
    match &result {
        Ok(()) => {}
        Err(Error::Unavailable(cause)) => tracing::debug!(job, cause, "the control store is unavailable"),
        Err(error) => tracing::error!(job, %error, "failed to maintain the control store; retrying"),
    }
    result.is_ok()
}

async fn renew_lease(cluster: &Cluster) {
    let interval = next_run(cluster, cluster.0.config.cluster.heartbeat.0, true);
    let mut due = Instant::now() + interval;
    loop {
        sleep_until(due).await;
        let began = Instant::now();
        let renewed = cluster.renew_lease().await;
        due = began + if renewed.is_ok() { interval } else { poll_interval(cluster) };
        let before = std::mem::replace(&mut *cluster.0.lease_error.lock(), renewed.clone().err());
        match (before, renewed) {
            (None, Err(error)) => {
                tracing::warn!(%error, "failed to renew this instance's lease; not ready, and retrying")
            }
            (Some(_), Ok(())) => tracing::info!("the control store accepts writes again"),
            _ => {}
        }
    }
}

/// Restarts a measurement while the store rejects writes, because no holder can renew its lease then.
fn reset_if_unwritable(cluster: &Cluster, staleness: &mut Staleness) {
    if cluster.lease_error().is_some() {
        *staleness = Staleness::default();
    }
}

async fn poll_members(cluster: &Cluster) {
    let mut staleness = Staleness::default();
    loop {
        reset_if_unwritable(cluster, &mut staleness);
        let polled = cluster.poll_members(&mut staleness).await;
        match (cluster.0.store_down.swap(polled.is_err(), Ordering::Relaxed), polled) {
            (false, Err(error)) => {
                tracing::warn!(%error, "failed to read the control store; using the last known instances and providers");
            }
            (true, Ok(())) => tracing::info!("the control store is available again"),
            _ => {}
        }
        sleep(next_run(cluster, poll_interval(cluster), cluster.has_store() && staleness.rows() == 1)).await;
    }
}

/// An instance that alone has lost the store also loses its lease, and other instances then forward nothing to it. Its
/// agents must move, although it still answers their heartbeats.
async fn release_agents_if_isolated(cluster: &Cluster) {
    let mut strikes = 0;
    loop {
        sleep(next_run(cluster, cluster.0.config.cluster.heartbeat.0, true)).await;
        let sessions = cluster.sessions();
        let isolated = !cluster.has_store() && !sessions.is_empty() && cluster.is_isolated().await;
        // At the beginning and the end of an outage, instances briefly disagree.
        strikes = if isolated { strikes + 1 } else { 0 };
        if strikes >= 2 {
            tracing::warn!(
                "only this instance cannot reach the control store; sending its providers to the others"
            );
            sessions.iter().for_each(|session| cluster.remove(session));
        }
    }
}

async fn publish_report(cluster: &Cluster, reported: &Notify) {
    loop {
        let has_touched = check("claims", cluster.touch_claims().await);
        let has_published = check("report", cluster.publish_report().await);
        reported.notify_one();

        // The pause limits the write rate when many agents connect at once.
        sleep(poll_interval(cluster) / 10).await;
        let wait = next_run(cluster, poll_interval(cluster), has_touched && has_published);
        let _ = timeout(wait, cluster.0.sessions_changed.notified()).await;
    }
}

/// It also reads the health of other instances' agents, and keeps the registry's cache warm, which no call relies on.
async fn detect_drift(cluster: &Cluster, reported: &Notify) {
    loop {
        let drifting = cluster
            .read_topology()
            .await
            .map(|found| found.agents.iter().filter(|agent| agent.drift).count());
        let is_settled = matches!(drifting, Ok(0));
        check(
            "drift",
            drifting.map(|count| metrics::gauge!("linkstead_control_ownership_drift").set(count as f64)),
        );
        let usual = poll_interval(cluster) * 2;
        pause(usual, next_run(cluster, usual, is_settled), reported.notified()).await;
    }
}

async fn reconcile_agents(cluster: &Cluster) {
    let mut reconciler = AgentReconciler::default();
    loop {
        reset_if_unwritable(cluster, &mut reconciler.claims);
        let is_settled = check("agents", reconciler.run(cluster).await)
            && reconciler.unclaimed.is_empty()
            && reconciler.claims.rows() == cluster.sessions().len();
        sleep(next_run(cluster, cluster.0.config.cluster.owner_ttl.0 / TOUCHES_PER_TTL, is_settled)).await;
    }
}

async fn reconcile_tasks(cluster: &Cluster) {
    let mut staleness = Staleness::default();
    loop {
        reset_if_unwritable(cluster, &mut staleness);
        let is_settled =
            check("tasks", cluster.reconcile_tasks(&mut staleness).await) && staleness.rows() == 0;
        let usual = poll_interval(cluster);
        pause(usual, next_run(cluster, usual, is_settled), cluster.0.task_started.notified()).await;
    }
}

async fn sweep(cluster: &Cluster) {
    let (store, retention) = (&cluster.0.store, cluster.0.config.task_retention.0);
    loop {
        check("sweep", tasks::sweep(store, now_ms().saturating_sub(millis(retention))).await);
        check("sweep", idempotency::sweep(store, now_ms()).await);
        sleep(SWEEP_INTERVAL.min(retention.max(poll_interval(cluster)))).await;
    }
}

/// Expires claims and snapshots, and repairs this instance's own.
#[derive(Default)]
struct AgentReconciler {
    claims: Staleness,
    /// The snapshots without a claim, each with its version and the time when it was first seen so.
    unclaimed: std::collections::BTreeMap<(String, u64), Instant>,
}

impl AgentReconciler {
    async fn run(&mut self, cluster: &Cluster) -> Result<(), Error> {
        let (store, ttl) = (&cluster.0.store, cluster.0.config.cluster.owner_ttl.0);
        let mut claims = Vec::new();
        for (row, unchanged) in self.claims.scan::<Owner>(store, OWNERS).await? {
            // In an exclusive store, this instance renews its claims too seldom for them to expire by age.
            let is_kept = unchanged < ttl || store.is_exclusive() && cluster.is_own(&row.value);
            if is_kept || !store.commit(Write::delete(&row.key, row.version)).await? {
                claims.push(row.value);
            }
        }
        // The grace period exceeds the TTL, so that a failed renewal alone removes no entry.
        cluster.reconcile_sessions(&claims, ttl * 5 / 3).await?;

        let (known, mut snapshots) = (std::mem::take(&mut self.unclaimed), Vec::new());
        for row in store.scan_all::<Snapshot>(SNAPSHOTS).await? {
            if !claims.iter().any(|claim| claim.agent == row.value.agent) {
                let key = (row.key.clone(), row.version);
                let since = known.get(&key).copied().unwrap_or_else(Instant::now);
                // A registration changes the version, so this cannot remove a new snapshot.
                if since.elapsed() >= ttl * SNAPSHOT_TTLS
                    && store.commit(Write::delete(&row.key, row.version)).await?
                {
                    continue;
                }
                self.unclaimed.insert(key, since);
            }
            snapshots.push(row.value);
        }
        cluster.0.registry.set_unclaimed(snapshots);
        Ok(())
    }
}
