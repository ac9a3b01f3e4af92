//! Serves the run queue on the worker pool. A request that finishes on its I/O worker only reads the hints here.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicIsize, AtomicU8, AtomicU64, AtomicUsize};
use std::task::Poll;

use base::{Mono, Span};
use crossbeam::utils::CachePadded;
use node::lock::Mutex;
use wire::Level;

use super::Pressure;
use super::policy::{self, Class, Policy, Thresholds};
use super::run_queue::{Priority, RunQueue};
use super::storage_limit::{StorageLimit, Wait};
use crate::shared::common::Common;
use crate::shared::lock_order;

/// From this queue delay on, I/O workers run no handlers, so that they keep reading.
const INLINE_DELAY_MAX: Span = Span::millis(5);
/// A runner lets the pool's other tasks run after this time or this many turns.
const SLICE: Span = Span::micros(200);
const SLICE_TURNS: u32 = 64;
/// A runner can be stuck behind a long handler on its worker, so there are more runners than workers.
const RUNNERS_PER_WORKER: usize = 2;

/// Runs a request or call, and returns the next turn of its session.
pub(crate) type Started = Pin<Box<dyn Future<Output = Option<Queued>> + Send>>;

/// A session or call that waits for a worker.
pub(crate) trait Turn: Send {
    /// Sheds the work that `policy` rejects, and returns the work to start. Queues again if work remains.
    fn take(self: Box<Self>, now: Mono, policy: &Policy) -> Option<Started>;
}

pub(crate) type Queued = (Priority, Box<dyn Turn>);

pub(crate) struct Scheduler {
    state: Mutex<State, { lock_order::RUN_QUEUE }>,
    hints: CachePadded<Hints>,
    /// The in-flight requests that the connections have reported. Reports may overtake each other.
    in_flight: CachePadded<AtomicIsize>,
    runners_max: usize,
}

struct State {
    queue: RunQueue<Box<dyn Turn>>,
    storage: StorageLimit,
    /// The tasks that serve the queue.
    runners: usize,
    /// The highest level since the last sample.
    worst: Pressure,
}

/// Copies of the state, for readers that must not take its lock.
#[derive(Default)]
struct Hints {
    /// The time from which the queue is too slow for inline work, in microseconds.
    inline_until: AtomicU64,
    /// The levels of the queue for workers and of the queue for the storage.
    pressures: [AtomicU8; 2],
    storage_limited: AtomicBool,
    in_flight_max: AtomicUsize,
}

impl Scheduler {
    pub fn new(thresholds: Thresholds, workers: usize) -> Self {
        let queue = RunQueue::new(thresholds);
        let state = State { queue, storage: StorageLimit::default(), runners: 0, worst: Pressure::Fine };
        let scheduler = Self {
            state: Mutex::new(state),
            hints: CachePadded::default(),
            in_flight: CachePadded::default(),
            runners_max: workers * RUNNERS_PER_WORKER,
        };
        scheduler.change(|_| ());
        scheduler
    }

    /// Changes the state and updates the hints.
    fn change<R>(&self, change: impl FnOnce(&mut State) -> R) -> R {
        let mut state = self.state.lock();
        let result = change(&mut state);
        let Thresholds { threshold, in_flight_max, .. } = state.queue.thresholds;
        let until = state.queue.oldest().map(|since| since + INLINE_DELAY_MAX.min(threshold));
        self.hints.inline_until.store(until.map_or(u64::MAX, |until| until.0), Relaxed);
        for (hint, stage) in self.hints.pressures.iter().zip(state.queue.stages()) {
            hint.store(stage.pressure() as u8, Relaxed);
            state.worst = state.worst.max(stage.pressure());
        }
        self.hints.storage_limited.store(state.storage.limit().is_some(), Relaxed);
        self.hints.in_flight_max.store(in_flight_max, Relaxed);
        result
    }

    pub fn thresholds(&self) -> Thresholds {
        self.state.lock().queue.thresholds
    }

    /// Returns how long the oldest queued request has waited.
    pub fn queue_delay(&self, now: Mono) -> Span {
        self.state.lock().queue.delay(now)
    }

    pub fn set_thresholds(&self, thresholds: Thresholds) {
        self.change(|state| state.queue.thresholds = thresholds);
    }

    /// Returns whether arriving work may bypass the queue.
    pub fn allows_inline(&self, now: Mono, class: Class) -> bool {
        now.0 < self.hints.inline_until.load(Relaxed)
            && !(class.transaction && self.hints.storage_limited.load(Relaxed))
    }

    /// Returns whether to shed work on arrival. `unreported` is the caller's change to the in-flight requests.
    pub fn refuses(&self, class: Class, unreported: isize) -> bool {
        let queues = &self.hints.pressures[..=usize::from(class.transaction)];
        if class.level == Level::Sheddable && queues.iter().any(|pressure| pressure.load(Relaxed) != 0) {
            return !class.exempt;
        }
        let in_flight = usize::try_from(self.in_flight.load(Relaxed) + unreported).unwrap_or(0);
        !policy::crowding(in_flight, self.hints.in_flight_max.load(Relaxed)).admits(class.level)
            && !class.exempt
    }

    pub fn report_in_flight(&self, change: isize) {
        if change != 0 {
            self.in_flight.fetch_add(change, Relaxed);
        }
    }
}

impl Common {
    /// Adds a turn to the run queue.
    pub fn enqueue(self: &Arc<Self>, now: Mono, (priority, turn): Queued) {
        self.schedule(|state| state.queue.push(now, priority, state.storage.state(), turn));
    }

    /// Changes the state, and starts a runner if the queue needs one.
    fn schedule<R>(self: &Arc<Self>, change: impl FnOnce(&mut State) -> R) -> R {
        let (result, starts) = self.scheduler.change(|state| {
            let result = change(state);
            let starts =
                state.runners < self.scheduler.runners_max && state.queue.has_runnable(state.storage.state());
            state.runners += usize::from(starts);
            (result, starts)
        });
        if starts {
            self.spawn_unboxed(Runner { common: self.clone(), is_counted: true }.run());
        }
        result
    }

    /// Sheds overdue work, and returns the level to report. The supervisor thread calls it a few times a second.
    pub fn sample_overload(self: &Arc<Self>, now: Mono, in_flight: usize) -> Pressure {
        let (worst, delay, limit, (overdue, policy)) = self.schedule(|state| {
            state.storage.tick(now);
            let worst = std::mem::replace(&mut state.worst, Pressure::Fine);
            (worst, state.queue.delay(now), state.storage.limit(), state.queue.overdue(now))
        });
        for turn in overdue {
            let started = turn.take(now, &policy);
            debug_assert!(started.is_none(), "an overdue turn starts nothing");
        }
        self.gauge.note(delay);
        let crowding = policy::crowding(in_flight, policy.thresholds.in_flight_max);
        let pressure = self.gauge.evaluate(now, &policy.thresholds, worst.max(crowding));
        self.metrics.overload_level.set(pressure as u8);
        self.metrics.storage_limit.set(limit.unwrap_or(0) as f64);
        pressure
    }

    /// Counts a wait towards the storage limit, until [`end_storage_wait`](Self::end_storage_wait).
    pub fn begin_storage_wait(&self, now: Mono) {
        self.scheduler.state.lock().storage.begin(now);
    }

    pub fn end_storage_wait(self: &Arc<Self>, now: Mono, wait: Wait, began: Mono) {
        self.schedule(|state| state.storage.end(now, wait, began, state.queue.thresholds.threshold));
    }

    /// Awaits a step of a transaction. While it is pending, it counts towards the storage limit.
    pub fn storage_wait<F: Future>(
        self: &Arc<Self>,
        wait: Wait,
        mut step: Pin<&mut F>,
    ) -> impl Future<Output = F::Output> {
        let mut waiting = None;
        poll_fn(move |cx| {
            let polled = step.as_mut().poll(cx);
            match polled {
                Poll::Pending => _ = waiting.get_or_insert_with(|| StorageWait::begin(self, wait)),
                Poll::Ready(_) => drop(waiting.take()),
            }
            polled
        })
    }
}

/// Counts one wait for the storage until it is dropped.
struct StorageWait<'a> {
    common: &'a Arc<Common>,
    wait: Wait,
    began: Mono,
}

impl<'a> StorageWait<'a> {
    fn begin(common: &'a Arc<Common>, wait: Wait) -> Self {
        let began = common.clock.now();
        common.begin_storage_wait(began);
        Self { common, wait, began }
    }
}

impl Drop for StorageWait<'_> {
    fn drop(&mut self) {
        self.common.end_storage_wait(self.common.clock.now(), self.wait, self.began);
    }
}

/// A pool task that takes turns until the queue is empty or a request has to wait.
struct Runner {
    common: Arc<Common>,
    /// It is one of [`State::runners`].
    is_counted: bool,
}

impl Runner {
    async fn run(mut self) {
        let mut now = self.common.clock.now();
        let (mut slice_began, mut turns) = (now, 0);
        while let Some((turn, policy)) = self.next_turn(now) {
            let next = match turn.take(now, &policy) {
                Some(started) => self.finish(started).await,
                None => None,
            };
            now = self.common.clock.now();
            match next {
                Some(queued) if self.is_counted => self.requeue(now, queued),
                Some(queued) => self.common.enqueue(now, queued),
                None => {}
            }
            if !self.is_counted {
                return;
            }
            turns += 1;
            if turns >= SLICE_TURNS || now.since(slice_began) >= SLICE {
                // Requests that have started go before new ones.
                tokio::task::yield_now().await;
                now = self.common.clock.now();
                (slice_began, turns) = (now, 0);
            }
        }
    }

    fn next_turn(&mut self, now: Mono) -> Option<(Box<dyn Turn>, Policy)> {
        let next = self.common.scheduler.change(|state| {
            let next = state.queue.pop(now, state.storage.state());
            state.runners -= usize::from(next.is_none());
            next
        });
        self.is_counted = next.is_some();
        next
    }

    /// Queues a turn without starting a runner, because this one continues.
    fn requeue(&self, now: Mono, (priority, turn): Queued) {
        self.common.scheduler.change(|state| state.queue.push(now, priority, state.storage.state(), turn));
    }

    /// Runs work to completion. If it has to wait, this task stays with it and another serves the queue.
    async fn finish(&mut self, mut started: Started) -> Option<Queued> {
        poll_fn(|cx| {
            let polled = started.as_mut().poll(cx);
            if polled.is_pending() {
                self.leave();
            }
            polled
        })
        .await
    }

    fn leave(&mut self) {
        if std::mem::take(&mut self.is_counted) {
            self.common.schedule(|state| state.runners -= 1);
        }
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        if std::thread::panicking() {
            return self.leave();
        }
        if self.is_counted {
            // The pool has shut down. Turns refer to the provider, and would keep it and its storage open.
            let turns = self.common.scheduler.change(|state| {
                state.runners -= 1;
                let empty = RunQueue::new(state.queue.thresholds);
                std::mem::replace(&mut state.queue, empty)
            });
            drop(turns);
        }
    }
}
