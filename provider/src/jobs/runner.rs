//! Finds the stored jobs, and runs those of this provider and those that have stopped changing.
//!
//! Timing only selects the provider that tries. A step commits only while the job's record names its provider.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::ops::Bound;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::Span;
use base::backoff::Exponential;
use node::lock::Mutex;
use serde_json::{Value, json};
use tables::tx::in_background;
use tables::{Db, Tx};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use wire::code;

use super::kinds::Kinds;
use super::record::{JobKey, StoredJob, StoredJobs};
use super::step::{Claim, Stepped};
use crate::gateway::job::poll;
use crate::shared::common::Common;
use crate::shared::error::{Cause, Error, Result};

/// The time between two scans while there are jobs, and otherwise.
const SCAN_INTERVAL: Duration = Duration::from_millis(500);
const IDLE_SCAN_INTERVAL: Duration = Duration::from_secs(2);
/// The same for the storage's only user, which is notified of every new job.
const EXCLUSIVE_SCAN_INTERVAL: Duration = Duration::from_secs(60);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// Another provider's job is taken over once its record has not changed for this long.
const TAKEOVER: Duration = Duration::from_secs(3);
/// Precedes the name of a provider that lacks what the job needs. The others then get the job first.
const DECLINED: &str = "not ";
const RUNNING_MAX: usize = 64;
/// Jobs per read of the storage, and per scan. The others wait in the storage.
const PAGE_JOBS: usize = 1_024;
const FOUND_MAX: usize = 16_384;
/// Jobs of one kind in the status.
const LISTED_MAX: usize = 20;
const ERROR_BYTES_MAX: usize = 1_024;

/// Runs one step.
pub(crate) type RunStep =
    dyn Fn(Claim) -> Pin<Box<dyn Future<Output = Result<Stepped>> + Send>> + Send + Sync;
pub(crate) type Handler = Arc<RunStep>;

type Found = Vec<(JobKey, Arc<StoredJob>)>;

/// The kinds of jobs of one provider.
#[derive(Default)]
pub(crate) struct Jobs {
    pub kinds: Arc<Kinds>,
    /// Set at the provider's start.
    is_started: AtomicBool,
    /// Set with the first kind.
    pub table: OnceLock<StoredJobs>,
    pub signals: Arc<Signals>,
    /// The cluster's jobs as of the last scan.
    listed: Arc<Mutex<Vec<Value>>>,
}

#[derive(Default)]
pub(crate) struct Signals {
    pub(super) started: Notify,
    pub(super) ended: Notify,
    has_scheduler: AtomicBool,
}

struct Runner {
    common: Arc<Common>,
    db: Db,
    table: StoredJobs,
    kinds: Arc<Kinds>,
    signals: Arc<Signals>,
    listed: Arc<Mutex<Vec<Value>>>,
    /// Otherwise it runs one job for a [`Waiter`], and continues during a drain.
    is_scheduler: bool,
}

/// Runs an awaited job before the scheduler has started and after it has ended, such as in the hooks `on_start` and
/// `on_stop`. The wait could otherwise last for ever.
pub(super) struct Waiter {
    runner: Arc<Runner>,
    seen: BTreeMap<JobKey, Seen>,
}

/// A job as of the last scan, and the time since which it has not changed.
struct Seen {
    job: Arc<StoredJob>,
    since: Instant,
}

impl Jobs {
    /// Starts running jobs, until the provider drains.
    pub fn start(&self, common: &Arc<Common>) {
        self.is_started.store(true, Ordering::SeqCst);
        self.kinds_changed(common);
    }

    /// Makes a started provider scan for the jobs of its present kinds.
    pub fn kinds_changed(&self, common: &Arc<Common>) {
        let (Some(table), Some(db)) = (self.table.get(), common.db.get()) else { return };
        if !self.is_started.load(Ordering::SeqCst) {
            return;
        }

        for kind in self.kinds.names() {
            failures(kind).increment(0);
        }
        if self.signals.has_scheduler.swap(true, Ordering::AcqRel) {
            return self.signals.started.notify_one();
        }

        let runner = Runner {
            common: common.clone(),
            db: db.clone(),
            table: table.clone(),
            kinds: self.kinds.clone(),
            signals: self.signals.clone(),
            listed: self.listed.clone(),
            is_scheduler: true,
        };
        common.pool().spawn(node::watchdog::essential("the scheduler of jobs", Arc::new(runner).run()));
    }

    /// Adds the jobs to the status of the records, beside the indexes and migrations.
    pub fn add_status(&self, mut records: Value) -> Value {
        if let Some(jobs) = records["jobs"].as_array_mut() {
            jobs.extend(self.listed.lock().iter().cloned());
        }
        records
    }
}

impl Waiter {
    pub fn new(
        common: Arc<Common>,
        db: Db,
        table: StoredJobs,
        signals: Arc<Signals>,
        kinds: Arc<Kinds>,
    ) -> Self {
        let runner =
            Runner { common, db, table, kinds, signals, listed: Arc::default(), is_scheduler: false };
        Self { runner: Arc::new(runner), seen: BTreeMap::new() }
    }

    /// Runs the job if it is due and this provider has no scheduler.
    pub async fn run_if_due(&mut self, key: &JobKey, job: Arc<StoredJob>) {
        let runner = &self.runner;
        if runner.signals.has_scheduler.load(Ordering::Acquire)
            && !runner.common.draining.load(Ordering::Acquire)
        {
            return;
        }
        if let Some((key, job)) = runner.find_due(vec![(key.clone(), job)], &mut self.seen).pop_front() {
            runner.clone().run_job(key, job).await;
        }
    }
}

impl Runner {
    async fn run(self: Arc<Self>) {
        let mut seen = BTreeMap::new();
        let mut running = BTreeSet::new();
        let mut tasks = JoinSet::new();
        while !self.is_stopping() {
            let began = Instant::now();
            let scanned = self.scan().await;
            let pause = self.pause_after(&scanned);
            let found = scanned.inspect(|found| self.list(found)).unwrap_or_else(|error| {
                if !self.is_stopping() {
                    tracing::warn!(%error, "failed to scan jobs; retrying");
                }
                Found::new()
            });
            let mut due = self.find_due(found, &mut seen);
            due.retain(|(key, _)| !running.contains(key));
            let earliest = Instant::now() + began.elapsed();
            let latest = Instant::now() + pause;

            loop {
                while running.len() < RUNNING_MAX
                    && let Some((key, job)) = due.pop_front()
                {
                    running.insert(key.clone());
                    tasks.spawn(self.clone().run_job(key, job));
                }
                tokio::select! {
                    biased;
                    Some(Ok(key)) = tasks.join_next() => {
                        running.remove(&key);
                        self.signals.ended.notify_waiters();
                        if due.is_empty() {
                            break;
                        }
                    }
                    () = self.signals.started.notified() => break,
                    () = sleep_until(latest) => break,
                }
            }
            // However many jobs start and end, scans take at most half of the time.
            sleep_until(earliest).await;
        }
    }

    fn pause_after(&self, scanned: &Result<Found>) -> Duration {
        match scanned {
            Ok(found) if !found.is_empty() => SCAN_INTERVAL,
            Ok(_) if self.db.is_exclusive() => EXCLUSIVE_SCAN_INTERVAL,
            _ => self.common.clock.until_multiple(IDLE_SCAN_INTERVAL),
        }
    }

    async fn scan(&self) -> Result<Found> {
        let mut found = Found::new();
        while found.len() < FOUND_MAX {
            let from = found.last().map_or(Bound::Unbounded, |(key, _)| Bound::Excluded(key.clone()));
            let page = self.table.scan((from, Bound::Unbounded), PAGE_JOBS).await?;
            if page.is_empty() {
                break;
            }
            found.extend(page);
        }
        Ok(found)
    }

    fn list(&self, found: &Found) {
        let mut listed = Vec::new();
        for of_kind in found.chunk_by(|(one, _), (other, _)| one.0 == other.0) {
            let mut jobs: Vec<_> = of_kind.iter().collect();
            jobs.sort_by_key(|(_, job)| job.failures == 0);
            listed.extend(jobs.into_iter().take(LISTED_MAX).map(|(key, job)| status(key, job)));
        }
        *self.listed.lock() = listed;
    }

    fn find_due(
        &self,
        found: Found,
        seen: &mut BTreeMap<JobKey, Seen>,
    ) -> VecDeque<(JobKey, Arc<StoredJob>)> {
        let mut before = std::mem::take(seen);
        let mut due = VecDeque::new();
        for (key, job) in found {
            let unchanged = before.remove(&key).filter(|seen| seen.job == job);
            let since = unchanged.map_or_else(Instant::now, |seen| seen.since);
            if self.kinds.handler(&key.0).is_some() && since.elapsed() >= delay(&job, self.node()) {
                due.push_back((key.clone(), job.clone()));
            }
            seen.insert(key, Seen { job, since });
        }
        due
    }

    /// Runs steps until the job ends, fails or is taken over. Returns its key.
    async fn run_job(self: Arc<Self>, key: JobKey, found: Arc<StoredJob>) -> JobKey {
        let result = match self.db.run(in_background(|tx| self.claim(tx, &key, &found))).await {
            Ok(Some(job)) => tokio::select! {
                biased;
                result = self.run_steps(&key, job) => result,
                () = self.send_heartbeats(&key) => Ok(()),
            },
            other => other.map(drop),
        };
        if let Err(error) = result
            && !self.is_stopping()
        {
            self.handle_failure(&key, &error).await;
        }
        key
    }

    /// Makes the job this provider's, unless it has changed since the scan.
    fn claim(&self, tx: &mut Tx, key: &JobKey, found: &StoredJob) -> Result<Option<StoredJob>> {
        if self.table.get(tx, key)?.as_deref() != Some(found) {
            return Ok(None);
        }
        if found.node != self.node() {
            self.node().clone_into(&mut self.table.get_or_default(tx, key)?.node);
        }
        Ok(Some(StoredJob { node: self.node().to_owned(), ..found.clone() }))
    }

    async fn run_steps(&self, key: &JobKey, first: StoredJob) -> Result<()> {
        let mut next = Some(first);
        while let Some(job) = next.filter(|_| !self.is_stopping())
            && let Some(handler) = self.kinds.handler(&key.0)
        {
            let mut step =
                handler(Claim { db: self.db.clone(), table: self.table.clone(), key: key.clone(), job });
            let panicked = |panic| Error::framework(&code::EXCEPTION, format!("the step panicked: {panic}"));
            next = poll_fn(|task| poll(&mut step, task)).await.map_err(panicked)??.0;
            // A step on cached records does not wait for anything.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Ends when the job is no longer this provider's.
    async fn send_heartbeats(&self, key: &JobKey) {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            // After an error, the step's own commit decides.
            if matches!(self.update(key, &|job| job.heartbeats += 1).await, Ok(false)) {
                return;
            }
        }
    }

    async fn handle_failure(&self, key: &JobKey, error: &Error) {
        failures(&key.0).increment(1);
        tracing::warn!(job = key.0, key = key.1, %error, "failed to run a step of a job; retrying");

        let mut text = error.to_string();
        text.truncate(text.floor_char_boundary(ERROR_BYTES_MAX));
        let is_for_another = Cause::PartNotEnabled.explains(error);
        let count = |job: &mut StoredJob| {
            if is_for_another {
                job.node = format!("{DECLINED}{}", self.node());
            }
            job.failures = job.failures.saturating_add(1);
            job.error.clone_from(&text);
        };
        if self.update(key, &count).await.is_err() {
            // Without the stored failure, the job would be due again at once.
            sleep(IDLE_SCAN_INTERVAL).await;
        }
    }

    /// Changes a job, and returns whether it is this provider's.
    async fn update(&self, key: &JobKey, change: &(dyn Fn(&mut StoredJob) + Sync)) -> Result<bool> {
        let update = self.db.run(|tx| -> Result<bool> {
            tx.set_background();
            let is_own = self.table.get(tx, key)?.is_some_and(|job| job.node == self.node());
            if is_own {
                change(self.table.get_or_default(tx, key)?);
            }
            Ok(is_own)
        });
        update.await
    }

    fn node(&self) -> &str {
        self.common.identity.node.as_str()
    }

    fn is_stopping(&self) -> bool {
        self.is_scheduler && self.common.draining.load(Ordering::Acquire)
    }
}

/// Returns how long a job's record must stay unchanged before the provider `node` runs it.
fn delay(job: &StoredJob, node: &str) -> Duration {
    let backoff = Exponential::new(Span::millis(500), Span::secs(60));
    let retry = job.failures.checked_sub(1).map_or(Duration::ZERO, |retries| backoff.delay(retries).into());
    if job.node == node {
        retry
    } else if job.node.strip_prefix(DECLINED) == Some(node) {
        retry + 2 * TAKEOVER
    } else {
        retry + TAKEOVER
    }
}

/// Has the fields of an index's status, with the kind of job in place of the table.
fn status((kind, key): &JobKey, job: &StoredJob) -> Value {
    json!({
        "table": kind,
        "kind": "job",
        "name": key,
        "state": if job.steps == 0 && job.heartbeats == 0 { "waiting" } else { "running" },
        "records": job.records,
        "changed": 0,
        "waiting_for": null,
        "error": (job.failures > 0).then_some(&job.error),
        "duplicates": [],
    })
}

fn failures(kind: &str) -> metrics::Counter {
    metrics::counter!("linkstead_job_failures_total", "job_kind" => kind.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise two providers would take a failing job from each other, and defeat its backoff.
    #[test]
    fn takeover_waits_beyond_the_owners_backoff() {
        for (failures, retry_ms) in [(0, 0), (1, 500), (3, 2_000), (u32::MAX, 60_000)] {
            let job = StoredJob { node: "a".to_owned(), failures, ..StoredJob::default() };
            assert_eq!(delay(&job, "a"), Duration::from_millis(retry_ms));
            assert_eq!(delay(&job, "b"), Duration::from_millis(retry_ms) + TAKEOVER);
        }
    }
}
