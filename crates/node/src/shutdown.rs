//! The I/O shell of [`Lifecycle`]: request admission, and the task that runs a stop's hooks in order. The
//! core makes all decisions.

mod report;

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use base::Mono;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::lifecycle::{Action, BadBudgets, Budgets, Event, Lifecycle, Outcome, Stage, StageEnd, Statistics};
pub use report::RequestCounts;
use report::{Counter, Report};

/// The exit code of a provider whose stop has left commits unwritten: `EX_IOERR` of `sysexits.h`.
pub const EXIT_COMMITS_UNWRITTEN: i32 = 74;
/// The exit code of a provider whose commits are all durable, though some only in its commit log: `EX_TEMPFAIL`.
pub const EXIT_COMMITS_IN_LOG: i32 = 75;

/// The node is stopping. Nothing was executed; retry at another node immediately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this node is stopping and did not execute the request; retry at another node")]
pub struct ShuttingDown;

/// A stop that did not end cleanly. The process exits all the same.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StopError {
    /// Requests in flight did not end within the drain's budget, or a second signal cut them off.
    #[error("{cut_off} {} cut off{}", if *cut_off == 1 { "request was" } else { "requests were" }, save_error.as_ref().map(|why| format!(", and the save failed: {why}")).unwrap_or_default())]
    DrainTimeout { cut_off: u64, save_error: Option<String> },
    #[error("everything was drained, but the save failed: {0}")]
    Save(String),
}

/// A node's lifecycle. Clones share it.
#[derive(Debug, Clone)]
pub struct Shutdown {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    clock: Clock,
    budgets: Budgets,
    counter: OnceLock<Counter>,
    core: Mutex<Core>,
    /// The core has actions for the runner.
    changed: Notify,
    /// One runner performs the stop; others wait for it.
    running: AtomicBool,
    stopping: CancellationToken,
    closed: CancellationToken,
}

#[derive(Debug)]
struct Core {
    lifecycle: Lifecycle,
    /// Not yet performed: at most a handful for each of the four stages.
    actions: Vec<Action>,
    outcome: Outcome,
    /// The live passes that are no requests.
    holds: u64,
    /// See [`Shutdown::report_aborted`].
    aborted: Option<u64>,
}

/// An admitted request. Dropping it marks the request as finished.
#[derive(Debug)]
#[must_use = "a request is in flight only while its pass lives"]
pub struct Pass {
    inner: Arc<Inner>,
    is_hold: bool,
}

impl Drop for Pass {
    fn drop(&mut self) {
        self.inner.with(|core, now| {
            core.holds -= u64::from(self.is_hold);
            core.lifecycle.end(now, &mut core.actions);
        });
    }
}

impl Inner {
    fn with<R>(&self, work: impl FnOnce(&mut Core, Mono) -> R) -> R {
        let now = self.clock.now();
        let mut core = self.core.lock();
        let result = work(&mut core, now);
        let wake = !core.actions.is_empty();
        drop(core);
        if wake {
            self.changed.notify_one();
        }
        result
    }
}

impl Shutdown {
    /// Rejects budgets that exceed the grace period.
    pub fn new(budgets: Budgets, clock: Clock) -> Result<Self, BadBudgets> {
        let lifecycle = Lifecycle::new(budgets)?;
        let core = Mutex::new(Core {
            lifecycle,
            actions: Vec::new(),
            outcome: Outcome::default(),
            holds: 0,
            aborted: None,
        });
        let inner = Inner {
            clock,
            budgets,
            counter: OnceLock::new(),
            core,
            changed: Notify::new(),
            running: AtomicBool::new(false),
            stopping: CancellationToken::new(),
            closed: CancellationToken::new(),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Returns the time limits of the stages.
    pub fn budgets(&self) -> Budgets {
        self.inner.budgets
    }

    /// Sets the source of the stop metrics, for a role that counts its requests itself and has one
    /// [`hold`](Self::hold) for all of them. `count` must not block. Only the first call has an effect.
    pub fn count_requests_with(&self, count: impl Fn() -> RequestCounts + Send + Sync + 'static) {
        let _ = self.inner.counter.set(Counter(Box::new(count)));
    }

    /// Admits a request, or rejects it immediately.
    pub fn enter(&self) -> Result<Pass, ShuttingDown> {
        let admitted = self.inner.with(|core, _| core.lifecycle.begin());
        if admitted { Ok(Pass { inner: self.inner.clone(), is_hold: false }) } else { Err(ShuttingDown) }
    }

    /// Makes the drain wait, like [`enter`](Self::enter), but is never reported as a request.
    pub fn hold(&self) -> Result<Pass, ShuttingDown> {
        let mut pass = self.enter()?;
        pass.is_hold = true;
        self.inner.core.lock().holds += 1;
        Ok(pass)
    }

    /// Returns the number of running requests that have [entered](Self::enter).
    #[doc(hidden)]
    pub fn entered(&self) -> u64 {
        let core = self.inner.core.lock();
        core.lifecycle.statistics().in_flight - core.holds
    }

    /// For a save stage in which requests can still reply: the stop's result counts only these as cut off, instead of
    /// all that have outlasted the drain.
    #[doc(hidden)]
    pub fn report_aborted(&self, requests: u64) {
        self.inner.core.lock().aborted = Some(requests);
    }

    /// Begins the stop. Safe to call again and from anywhere.
    pub fn stop(&self) {
        self.event(Event::Stop);
    }

    /// Skips the waits of the stop. The save still runs.
    pub fn hurry(&self) {
        self.event(Event::Hurry);
    }

    /// Fires when the stop begins and readiness goes off.
    pub fn stopping(&self) -> CancellationToken {
        self.inner.stopping.clone()
    }

    /// Fires when the stop has ended.
    pub fn closed(&self) -> CancellationToken {
        self.inner.closed.clone()
    }

    /// Never waits for a stop.
    pub fn statistics(&self) -> Statistics {
        self.inner.core.lock().lifecycle.statistics()
    }

    fn event(&self, event: Event) {
        self.inner.with(|core, now| core.lifecycle.step(now, event, &mut core.actions));
        if !self.statistics().ready {
            self.inner.stopping.cancel();
        }
    }

    /// Waits for [`stop`](Self::stop) and performs it: `close` when listeners must close, `save` once at the end.
    /// A second concurrent call performs nothing and waits for the first. Hooks are dropped at the end of their budget.
    pub async fn run<C, S>(
        &self,
        close: impl FnOnce() -> C + Send,
        save: impl FnOnce() -> S + Send,
    ) -> Result<(), StopError>
    where
        C: Future<Output = ()> + Send,
        S: Future<Output = Result<(), String>> + Send,
    {
        if self.inner.running.swap(true, Ordering::SeqCst) {
            self.inner.closed.cancelled().await;
            return verdict(self.inner.core.lock().outcome.clone());
        }
        let (mut close, mut save) = (Some(close), Some(save));
        let mut closing: Hook<'_, ()> = Box::pin(std::future::pending());
        let mut saving: Hook<'_, Result<(), String>> = Box::pin(std::future::pending());
        let mut report = Report::default();
        loop {
            let (actions, due, statistics) = {
                let mut core = self.inner.core.lock();
                let mut statistics = core.lifecycle.statistics();
                statistics.in_flight -= core.holds;
                (std::mem::take(&mut core.actions), core.lifecycle.due(), statistics)
            };
            if !statistics.ready {
                report.update(self.inner.clock.now(), statistics, self.inner.counter.get());
            }
            for mut action in actions {
                log(&action);
                let aborted = self.inner.core.lock().aborted;
                report.follow(self.inner.clock.now(), &mut action, aborted);
                match action {
                    Action::CloseListeners => {
                        if let Some(close) = close.take() {
                            closing = Box::pin(close());
                        }
                    }
                    Action::Save => {
                        if let Some(save) = save.take() {
                            saving = Box::pin(save());
                        }
                    }
                    Action::Exit(outcome) => {
                        self.inner.core.lock().outcome = outcome.clone();
                        self.inner.closed.cancel();
                        return verdict(outcome);
                    }
                    Action::ReadinessOff | Action::Started { .. } | Action::Ended { .. } => {}
                }
            }
            let due = due.map_or_else(far, |due| self.inner.clock.instant(due));
            let due = if statistics.ready { due } else { due.min(Instant::now() + report::UPDATE_EVERY) };
            let event = tokio::select! {
                biased;
                () = &mut closing => {
                    closing = Box::pin(std::future::pending());
                    Event::Done { stage: Stage::Close, error: None }
                }
                saved = &mut saving => {
                    saving = Box::pin(std::future::pending());
                    Event::Done { stage: Stage::Save, error: saved.err() }
                }
                () = self.inner.changed.notified() => Event::Tick,
                () = tokio::time::sleep_until(due) => Event::Tick,
            };
            self.inner.with(|core, now| core.lifecycle.step(now, event, &mut core.actions));
        }
    }
}

type Hook<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A deadline for when no stop is in progress. The loop simply waits again after it.
fn far() -> Instant {
    Instant::now() + std::time::Duration::from_secs(86_400)
}

fn verdict(outcome: Outcome) -> Result<(), StopError> {
    match outcome {
        Outcome { cut_off: 0, save_error: None } => Ok(()),
        Outcome { cut_off: 0, save_error: Some(why) } => Err(StopError::Save(why)),
        Outcome { cut_off, save_error } => Err(StopError::DrainTimeout { cut_off, save_error }),
    }
}

fn stage_name(stage: Stage) -> &'static str {
    match stage {
        Stage::Propagate => "propagation",
        Stage::Close => "close",
        Stage::Drain => "drain",
        Stage::Save => "save",
    }
}

fn end_name(end: StageEnd) -> &'static str {
    match end {
        StageEnd::Done => "done",
        StageEnd::TimedOut => "timed out",
        StageEnd::Skipped => "skipped",
        StageEnd::Failed => "failed",
    }
}

fn log(action: &Action) {
    match action {
        Action::Started { stage, budget } => {
            tracing::info!(stage = stage_name(*stage), %budget, "stop: stage started")
        }
        Action::Ended { stage, took, how } => {
            tracing::info!(stage = stage_name(*stage), %took, how = end_name(*how), "stop: stage ended")
        }
        Action::ReadinessOff => tracing::info!("stop: readiness off"),
        Action::CloseListeners | Action::Save | Action::Exit(_) => {}
    }
}

#[cfg(test)]
mod tests;
