//! `#[every]` methods. Every provider of the module tries each occurrence, and a record admits one of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use net::machine::{Usage, report};
use node::lock::Mutex;
use tables::{Record, Table};
use tokio_util::sync::CancellationToken;

use super::schedule::{Every, Schedule};
use super::{Running, SLEEP_MAX, Timers, backoff, is_stopping, now_millis, time_of, transact, unix_millis};
use crate::api::cx::Cx;
use crate::shared::error::Result;
use crate::tx::Tx;

/// The pause between two occurrences that a provider makes up for.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(50);

/// The progress of a method, keyed by its name.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_recurring", id = 0xF000_0041, key = String, durability = "sync")]
pub(crate) struct Progress {
    /// The last handled occurrence, or the time at which the method first appeared.
    #[prost(uint64, tag = "1")]
    pub last_ms: u64,
}

/// Calls the method with its transaction and the time of the occurrence.
pub(crate) type Method = Arc<dyn Fn(Tx, SystemTime) -> Running + Send + Sync>;

/// One `#[every]` method.
pub(crate) struct Recurring {
    pub(super) every: Every,
    schedule: Schedule,
    method: Method,
    progress: Table<String, Progress>,
    /// When this provider got the method, so that a slow first transaction misses no occurrence.
    started_ms: u64,
    /// The time before which no occurrence is due; the record may be further.
    next_ms: Mutex<u64>,
    /// A release during the start and the start itself may both spawn it.
    is_running: AtomicBool,
    /// Cancelled when a release removes or changes it.
    removed: CancellationToken,
}

impl Timers {
    /// Adds a method of the scripts. It fires at once if the provider `has_started`, and otherwise from the start.
    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    pub fn add_recurring(&self, recurring: Arc<Recurring>, cx: &Cx, has_started: bool) {
        report("timer", &recurring.every.name, Usage::Declared);
        self.recurring.lock().push(recurring.clone());
        if has_started {
            recurring.spawn(cx);
        }
    }

    /// An occurrence that is running still ends.
    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    pub fn remove_recurring(&self, recurring: &Arc<Recurring>) {
        self.recurring.lock().retain(|other| !Arc::ptr_eq(other, recurring));
        recurring.removed.cancel();
    }
}

impl Recurring {
    pub fn new(
        every: Every,
        method: Method,
        progress: Table<String, Progress>,
        now: SystemTime,
    ) -> Result<Self, String> {
        let schedule =
            Schedule::parse(&every).map_err(|why| format!("the schedule of {}: {why}", every.name))?;
        Ok(Self {
            every,
            schedule,
            method,
            progress,
            started_ms: unix_millis(now),
            next_ms: Mutex::new(0),
            is_running: AtomicBool::new(false),
            removed: CancellationToken::new(),
        })
    }

    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    pub fn has_schedule_of(&self, other: &Self) -> bool {
        let key = |every: Every| (every.name, every.pattern, every.zone);
        key(self.every) == key(other.every)
    }

    #[cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]
    pub fn spawn(self: Arc<Self>, cx: &Cx) {
        super::failures(self.every.name).increment(0);
        cx.common()
            .pool()
            .spawn(node::watchdog::essential("the scheduler of a recurring job", self.run(cx.clone())));
    }

    /// Runs until the provider drains, or a release removes the method.
    pub(super) async fn run(self: Arc<Self>, cx: Cx) {
        if !self.is_running.swap(true, Ordering::Relaxed) {
            self.removed.run_until_cancelled(self.fire_when_due(&cx)).await;
        }
    }

    async fn fire_when_due(self: &Arc<Self>, cx: &Cx) {
        let (common, mut failures) = (cx.common(), 0);
        while !is_stopping(common) {
            let advanced = common.game.clock.advanced();
            let mut wait = Duration::from_millis(self.next_ms.lock().saturating_sub(now_millis(common)));
            if wait.is_zero() {
                let (recurring, cx) = (self.clone(), cx.clone());
                // A shutdown waits for the transaction.
                if !matches!(common.spawn(async move { recurring.fire(&cx).await }).await, Ok(Ok(_))) {
                    tokio::time::sleep(backoff(failures)).await;
                    failures += 1;
                    continue;
                }
                (wait, failures) = (CATCH_UP_PAUSE, 0);
            }
            // Either way, the clock is read again.
            let _ = tokio::time::timeout(wait.min(common.clock.until_multiple(SLEEP_MAX)), advanced).await;
        }
    }

    /// Handles the next occurrence, if one is due. Returns whether the method ran.
    pub(super) async fn fire(self: &Arc<Self>, cx: &Cx) -> Result<bool> {
        let last: Arc<Mutex<u64>> = Arc::default();
        let attempt = |mut tx: Tx| -> Running<Option<u64>> {
            let (this, last) = (self.clone(), last.clone());
            Box::pin(async move {
                let key = this.every.name.to_owned();
                let stored = this.progress.get(&mut tx, &key)?.map(|progress| progress.last_ms);
                let handled = stored.unwrap_or(this.started_ms);
                let step = this.schedule.step(this.every.catch_up, handled, unix_millis(tx.now()));
                let last_ms = step.map_or(handled, |step| step.due);
                *last.lock() = last_ms;
                if stored != Some(last_ms) {
                    this.progress.put(&mut tx, &key, Progress { last_ms })?;
                }
                let Some(step) = step.filter(|step| step.runs) else { return Ok(None) };
                (this.method)(tx, time_of(step.due)).await.map(|()| Some(step.due))
            })
        };
        let ran = transact(cx, self.every.name, attempt).await?;
        let last = *last.lock();
        *self.next_ms.lock() = self.schedule.after(last).unwrap_or(u64::MAX);
        Ok(ran)
    }
}
