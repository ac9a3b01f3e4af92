//! Fails the liveness of a process that hangs or can never serve again, so that its supervisor restarts it. It never
//! ends the process.
//!
//! Threads, pools and loops register here. Only a process that has called [`start`] checks them. A wait for a peer or a
//! database is no hang, since the waiting thread still responds.

mod monitor;
mod probe;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};

use self::monitor::{Monitor, Registry};
pub use self::probe::{Activity, Marked};
use self::probe::{Probe, Pulse};
use crate::config;
use crate::shutdown::Shutdown;

/// The longest interval between two checks.
const INTERVAL_MAX: Duration = Duration::from_secs(1);

static REGISTRY: Registry = Registry::new();
static HANG: Mutex<Option<String>> = Mutex::new(None);

/// Whose code can block a thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Runs {
    /// Only Linkstead's. A stall fails liveness.
    Framework,
    /// Also the game's. A stall fails liveness only with `node.watchdog.include_game_code`.
    GameCode,
}

/// A registration, which ends when it is dropped. If a panic drops it, liveness fails for good.
#[must_use = "the registration ends when it is dropped"]
pub struct Watched {
    registry: &'static Registry,
    id: u64,
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.registry.remove(self.id, std::thread::panicking());
    }
}

/// Runs the main future of the thread `name`, and checks that the thread keeps polling it.
pub fn watch_thread<F: Future>(name: &str, runs: Runs, work: F) -> impl Future<Output = F::Output> + use<F> {
    watch_in(&REGISTRY, format!("thread {name}"), runs, work)
}

fn watch_in<F: Future>(
    registry: &'static Registry,
    name: String,
    runs: Runs,
    work: F,
) -> impl Future<Output = F::Output> {
    let mut work = Box::pin(work);
    async move {
        let pulse = Arc::new(Pulse::new());
        let _watched = registry.add(name, runs, Probe::Thread(pulse.clone()));
        std::future::poll_fn(|task| -> Poll<F::Output> {
            pulse.respond(task.waker());
            work.as_mut().poll(task)
        })
        .await
    }
}

/// Checks that no worker of a multi-threaded runtime stays in one task, and that its timers fire. Another runtime has
/// no workers.
pub fn watch_pool(name: &str, runs: Runs, runtime: &Handle) -> Vec<Watched> {
    pool_in(&REGISTRY, name, runs, runtime)
}

fn pool_in(registry: &'static Registry, name: &str, runs: Runs, runtime: &Handle) -> Vec<Watched> {
    if runtime.runtime_flavor() != RuntimeFlavor::MultiThread {
        return Vec::new();
    }
    let watch = |index| {
        let probe = Probe::Worker { metrics: runtime.metrics(), index, last: None };
        registry.add(format!("worker {index} of the pool {name}"), runs, probe)
    };
    let timers = Probe::Timers { runtime: runtime.clone(), has_fired: Arc::new(AtomicBool::new(true)) };
    let mut watched: Vec<_> = (0..runtime.metrics().num_workers()).map(watch).collect();
    watched.push(registry.add(format!("the event loop of the pool {name}"), runs, timers));
    watched
}

/// Runs a loop without which the process cannot serve. Liveness fails if it panics.
pub fn essential<F: Future>(name: &'static str, work: F) -> impl Future<Output = F::Output> {
    let work = Box::pin(work);
    async move {
        let _watched = watch_panic(name);
        work.await
    }
}

/// Like [`essential`], for a thread that blocks on a disk and so cannot respond to checks.
pub fn watch_panic(name: &str) -> Watched {
    REGISTRY.add(name.to_owned(), Runs::Framework, Probe::None)
}

/// Registers one call on a thread that no other check covers. It counts as a stall until the result is dropped.
pub fn watch_call(name: &str, runs: Runs) -> Watched {
    REGISTRY.add(format!("the thread of {name}"), runs, Probe::Blocked)
}

/// Fails liveness for good. Only for a state of this process that it can never leave, not for an outage of another.
#[doc(hidden)]
pub fn fail(cause: String) {
    REGISTRY.fail(cause);
}

/// Registers the calling thread as waiting for a lock of the framework.
pub(crate) fn watch_lock_wait(contents: &str) -> Watched {
    let thread = std::thread::current();
    let name = format!("thread {}, which waits for the lock of {contents},", thread.name().unwrap_or("?"));
    REGISTRY.add(name, Runs::Framework, Probe::Blocked)
}

/// Returns why liveness fails, or `None` if it does not.
pub fn hang() -> Option<String> {
    HANG.lock().clone()
}

/// Starts the checks, and the keep-alive messages if systemd expects them. Call it once per process.
///
/// # Errors
///
/// Fails if the thread cannot be spawned.
pub fn start(config: &config::Watchdog, shutdown: Shutdown) -> std::io::Result<()> {
    let systemd_timeout = platform::own::watchdog_timeout();
    let timeouts = [systemd_timeout, Some(config.timeout.0)].into_iter().flatten();
    let interval = timeouts.filter(|timeout| !timeout.is_zero()).map(|timeout| timeout / 4).min();
    let interval = interval.map_or(INTERVAL_MAX, |interval| interval.min(INTERVAL_MAX));
    let mut monitor = Monitor::new(&REGISTRY, config.clone(), shutdown.budgets().grace.into());

    // Time is counted in checks, so a pause of the whole process counts as one interval.
    let run = move || {
        loop {
            let hang = monitor.check(interval, shutdown.stopping().is_cancelled());
            if hang.is_none() && systemd_timeout.is_some() {
                notify_systemd();
            }
            *HANG.lock() = hang;
            std::thread::park_timeout(interval);
        }
    };
    std::thread::Builder::new().name("watchdog".into()).spawn(run).map(drop)
}

fn notify_systemd() {
    if let Err(error) = platform::own::notify_watchdog() {
        tracing::error!(%error, "failed to notify systemd's watchdog, which will restart this node; check NOTIFY_SOCKET");
    }
}
