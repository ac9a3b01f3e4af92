//! The ways to find out whether a thread has made progress since the last check.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::task::Waker;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeMetrics};

/// The value of [`ACTIVITY`] outside of any [`Activity`].
const UNMARKED: u8 = 0;

thread_local! {
    static ACTIVITY: Arc<AtomicU8> = Arc::new(AtomicU8::new(UNMARKED));
}

/// Work that can keep one of the framework's threads busy without a fault of the framework.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Activity {
    /// A callback of the game.
    GameCode = 1,
    /// A blocking call to the disk, such as the repair of a store, which may take any time.
    DiskAccess = 2,
}

impl Activity {
    /// Attributes a stall of the calling thread to this activity, until the result is dropped.
    pub fn begin(self) -> Marked {
        Marked { previous: mark(self as u8) }
    }
}

/// An [`Activity`] in progress. It must not be held across an await.
#[must_use = "the activity ends when it is dropped"]
pub struct Marked {
    previous: u8,
}

impl Drop for Marked {
    fn drop(&mut self) {
        mark(self.previous);
    }
}

fn mark(activity: u8) -> u8 {
    // The variable is gone while the thread exits.
    ACTIVITY.try_with(|current| current.swap(activity, Ordering::Relaxed)).unwrap_or(UNMARKED)
}

/// The state that a watched thread shares with the monitor.
pub(super) struct Pulse {
    is_asked: AtomicBool,
    responder: Mutex<Option<Responder>>,
}

struct Responder {
    waker: Waker,
    activity: Arc<AtomicU8>,
}

impl Pulse {
    pub fn new() -> Self {
        Self { is_asked: AtomicBool::new(true), responder: Mutex::new(None) }
    }

    /// Called on each poll of the thread's main future.
    pub fn respond(&self, waker: &Waker) {
        if self.is_asked.load(Ordering::Acquire) {
            let activity = ACTIVITY.with(Arc::clone);
            *self.responder.lock() = Some(Responder { waker: waker.clone(), activity });
            self.is_asked.store(false, Ordering::Release);
        }
    }

    /// Asks for the next response, and returns whether the previous one has come.
    fn ask(&self) -> bool {
        let has_responded = !self.is_asked.swap(true, Ordering::AcqRel);
        if let Some(responder) = &*self.responder.lock() {
            responder.waker.wake_by_ref();
        }
        has_responded
    }

    fn is_in(&self, activity: Activity) -> bool {
        let responder = self.responder.lock();
        responder.as_ref().is_some_and(|it| it.activity.load(Ordering::Relaxed) == activity as u8)
    }
}

pub(super) enum Probe {
    /// The monitor wakes the thread's main future, whose next poll responds.
    Thread(Arc<Pulse>),
    /// A worker of a pool. Waking a task would prove nothing, since another worker may run it.
    Worker { metrics: RuntimeMetrics, index: usize, last: Option<(u64, Duration)> },
    /// The timers of a pool. The worker that polls them and the sockets counts as parked, even if it never returns.
    Timers { runtime: Handle, has_fired: Arc<AtomicBool> },
    /// A thread that makes no progress while it is registered.
    Blocked,
    /// Only a panic counts.
    None,
}

impl Probe {
    pub fn has_progressed(&mut self) -> bool {
        match self {
            Self::Thread(pulse) => pulse.ask() || pulse.is_in(Activity::DiskAccess),
            Self::Worker { metrics, index, last } => {
                // A worker publishes its busy time when it parks, and otherwise after every 61 tasks.
                let parks = metrics.worker_park_unpark_count(*index);
                let now = Some((parks, metrics.worker_total_busy_duration(*index)));
                let is_parked = parks % 2 == 1;
                std::mem::replace(last, now) != now || is_parked
            }
            Self::Timers { runtime, has_fired } => {
                let has_progressed = has_fired.swap(false, Ordering::AcqRel);
                if has_progressed {
                    let has_fired = has_fired.clone();
                    runtime.spawn(async move {
                        tokio::time::sleep(Duration::from_millis(1)).await;
                        has_fired.store(true, Ordering::Release);
                    });
                }
                has_progressed
            }
            Self::Blocked => false,
            Self::None => true,
        }
    }

    pub fn wakes_thread(&self) -> bool {
        matches!(self, Self::Thread(_) | Self::Timers { .. })
    }

    pub fn is_in_game_code(&self) -> bool {
        matches!(self, Self::Thread(pulse) if pulse.is_in(Activity::GameCode))
    }
}
