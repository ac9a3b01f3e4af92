//! Timers in the memory of one session at one provider. They end with the session.

use std::collections::BTreeMap;
use std::time::Duration;

use net::machine::{Usage, report};
use node::lock::Mutex;
use node::trace::{Scope, Span};
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::task::AbortOnDropHandle;
use wire::code;

use crate::api::cx::Cx;
use crate::gateway::job;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;

/// Timers of one session.
const TIMERS_MAX: usize = 32;
const INTERVAL_MIN: Duration = Duration::from_millis(1);
const DELAY_MAX: Duration = Duration::from_secs(365 * 86_400);

/// The session's waiting tasks, by name. Dropping one cancels it.
#[derive(Default)]
struct SessionTimers(Mutex<BTreeMap<&'static str, AbortOnDropHandle<()>>, { lock_order::SESSION_TASKS }>);

impl Cx {
    /// Runs `task` after `delay` of real time, unless the session has ended by then. It replaces the session's timer
    /// of the same name. The task runs beside the session's requests, not between them.
    ///
    /// ```
    /// # fn example(cx: &linkstead::Cx) -> linkstead::Result<()> {
    /// // Each call postpones the kick.
    /// cx.start_timer("idle", std::time::Duration::from_secs(300), async |cx| {
    ///     let _ = cx.kick(1, "idle for five minutes").await;
    /// })
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `UNKNOWN_SESSION` without a session, and `LIMIT` beyond 32 timers or a year.
    pub fn start_timer<F>(
        &self,
        name: &'static str,
        delay: Duration,
        task: impl FnOnce(Cx) -> F + Send + 'static,
    ) -> Result<()>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let cx = self.clone();
        self.keep_timer(name, delay, async move {
            tokio::time::sleep(delay).await;
            cx.run_timer(name, Box::pin(task(cx.clone())));
        })
    }

    /// Like [`start_timer`](Self::start_timer), but runs `task` once per `interval`. Runs never overlap; a slow one
    /// delays the next.
    ///
    /// # Errors
    ///
    /// As [`start_timer`](Self::start_timer).
    pub fn start_interval<F>(
        &self,
        name: &'static str,
        interval: Duration,
        mut task: impl FnMut(Cx) -> F + Send + 'static,
    ) -> Result<()>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (cx, interval) = (self.clone(), interval.max(INTERVAL_MIN));
        self.keep_timer(name, interval, async move {
            let mut ticks = tokio::time::interval_at(Instant::now() + interval, interval);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                let Some(running) = cx.run_timer(name, Box::pin(task(cx.clone()))) else { return };
                // The task has caught its own panic.
                let _ = running.await;
            }
        })
    }

    /// Cancels a session timer, and returns whether it was waiting. A task that has begun runs to its end.
    pub fn cancel_timer(&self, name: &str) -> bool {
        let removed = self.data::<SessionTimers>().and_then(|timers| timers.0.lock().remove(name));
        removed.is_some_and(|timer| !timer.is_finished())
    }

    fn keep_timer(
        &self,
        name: &'static str,
        delay: Duration,
        waiting: impl Future<Output = ()> + Send + 'static,
    ) -> Result<()> {
        let no_session = |_| Error::framework(&code::UNKNOWN_SESSION, "only a running session has timers");
        let timers = self.data_or_default::<SessionTimers>().map_err(no_session)?;
        let mut timers = timers.0.lock();
        timers.retain(|_, timer| !timer.is_finished());
        if delay > DELAY_MAX || (timers.len() >= TIMERS_MAX && !timers.contains_key(name)) {
            let text = format!("a session has at most {TIMERS_MAX} timers, each of at most a year");
            return Err(Error::framework(&code::LIMIT, text));
        }
        timers.insert(name, AbortOnDropHandle::new(self.common().pool().spawn(waiting)));
        Ok(())
    }

    /// Runs the work as a task of its own, so that it may replace or cancel its timer.
    fn run_timer(&self, name: &'static str, work: job::Work) -> Option<tokio::task::JoinHandle<()>> {
        let common = self.common().clone();
        let scope = self.session().map_or(Scope::NONE, |session| session.conn.scope(session.sid));
        self.end().is_none().then(|| {
            self.common().spawn(async move {
                let mut span = Span::sampled_root("timer");
                span.set("linkstead.timer", &name);
                report("timer", &name, Usage::Ran);
                if let Err(panic) = job::run(work, Scope { trace: span.context(), ..scope }).await {
                    span.fail(&panic);
                    common.metrics.panics.add(1);
                    tracing::error!(timer = name, panic, "a session timer panicked");
                }
            })
        })
    }
}
