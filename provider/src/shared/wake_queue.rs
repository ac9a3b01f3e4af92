//! Wakes tasks at their moments, earliest first and at a limited rate, so that many with one moment do not delay requests.
//! It has one timer for all of them, and follows a clock that jumps.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use node::Clock;
use node::lock::Mutex;
use tables::GameClock;
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

/// A jump of the wall clock is noticed within this time.
const SLEEP_MAX: Duration = Duration::from_secs(1);
/// After a late timer, the queue makes up for at most this much time at once.
const CATCH_UP_MAX: Duration = Duration::from_millis(10);

/// The clock of a queue's moments, which are durations since its zero.
pub(crate) enum Time {
    Game(GameClock),
    Monotonic(Clock),
}

/// It has one entry for each waiting task.
pub(crate) struct WakeQueue {
    time: Time,
    /// The mean time between two tasks.
    spacing: Duration,
    state: Mutex<State>,
    new_first: Notify,
}

/// A moment, and a number that orders the tasks with the same one.
type Position = (Duration, u64);

#[derive(Default)]
struct State {
    waiting: BTreeMap<Position, oneshot::Sender<()>>,
    arrivals: u64,
    is_running: bool,
}

/// Removes the entry of a task that stops waiting.
struct Waiting<'a> {
    queue: &'a WakeQueue,
    position: Position,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.queue.state.lock().waiting.remove(&self.position);
    }
}

impl WakeQueue {
    pub fn new(time: Time, per_second_max: u32) -> Arc<Self> {
        let spacing = Duration::from_secs(1) / per_second_max;
        Arc::new(Self { time, spacing, state: Mutex::default(), new_first: Notify::new() })
    }

    /// Waits until the moment has come and the earlier tasks are awake. Cancel-safe.
    pub async fn wait(self: &Arc<Self>, pool: &Handle, at: Duration) {
        let (wake, woken) = oneshot::channel();
        let _waiting = self.insert(pool, at, wake);
        // The sender is dropped only with `_waiting`.
        let _ = woken.await;
    }

    fn insert(self: &Arc<Self>, pool: &Handle, at: Duration, wake: oneshot::Sender<()>) -> Waiting<'_> {
        let mut state = self.state.lock();
        state.arrivals += 1;
        let position = (at, state.arrivals);
        state.waiting.insert(position, wake);
        let is_first = state.waiting.keys().next() == Some(&position);
        let was_running = std::mem::replace(&mut state.is_running, true);
        drop(state);

        if !was_running {
            pool.spawn(self.clone().run());
        } else if is_first {
            self.new_first.notify_one();
        }
        Waiting { queue: self, position }
    }

    /// Runs until the queue is empty.
    async fn run(self: Arc<Self>) {
        let mut turn = Instant::now();
        loop {
            let advanced = self.time.advanced();
            let Some(left) = self.wake_first() else { return };
            if left.is_zero() {
                let now = Instant::now();
                turn += now.saturating_duration_since(turn).saturating_sub(CATCH_UP_MAX) + self.spacing;
                if turn > now {
                    tokio::time::sleep_until(turn).await;
                }
                continue;
            }

            tokio::select! {
                biased;
                () = advanced => {}
                () = self.new_first.notified() => {}
                () = tokio::time::sleep(left.min(SLEEP_MAX)) => {}
            }
            turn = Instant::now();
        }
    }

    /// Returns the time until the first task's moment, and wakes that task if it is zero.
    fn wake_first(&self) -> Option<Duration> {
        let now = self.time.now();
        let mut state = self.state.lock();
        state.is_running = !state.waiting.is_empty();
        let first = state.waiting.first_entry()?;

        let (at, _) = *first.key();
        if at <= now {
            // The task may be stopping.
            let _ = first.remove().send(());
        }
        Some(at.saturating_sub(now))
    }
}

impl Time {
    fn now(&self) -> Duration {
        match self {
            Self::Game(clock) => clock.now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default(),
            Self::Monotonic(clock) => clock.now().since(base::Mono::ZERO).into(),
        }
    }

    /// Completes when a test advances the clock after this call.
    fn advanced(&self) -> impl Future<Output = ()> {
        let advanced = match self {
            Self::Game(clock) => Some(clock.advanced()),
            Self::Monotonic(_) => None,
        };
        async move {
            match advanced {
                Some(advanced) => advanced.await,
                None => std::future::pending().await,
            }
        }
    }
}
