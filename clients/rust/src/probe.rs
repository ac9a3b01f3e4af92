//! Detects a connection that a change of networks has cut without closing it.
//!
//! Silence alone proves nothing: the link may be slow, or the gateway stalled. A connection counts as dead only if
//! a test connection to the same address overtakes its keep-alive. Time is counted in steps, so a stall of this
//! process is one step, after which the connection is read.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use crate::link::Link;

/// The default of [`Options::probe_interval`](crate::Options::probe_interval).
pub(crate) const INTERVAL: Duration = Duration::from_secs(1);
const STEPS_PER_INTERVAL: u32 = 4;
/// A keep-alive waits behind earlier frames, so this many sent bytes delay the test connection by one step.
const BYTES_PER_STEP: u64 = 1024;
/// A test connection is replaced after this many steps, because it may have begun on the old network.
const TEST_STEPS_MAX: u64 = 12;
/// After a successful test, the connection gets as long as the test took, and these steps.
const GRACE_STEPS: u64 = 2;

/// The traffic of one connection, as far as a probe needs it.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    reads: AtomicU64,
    bytes_since_read: AtomicU64,
    expects_data: AtomicBool,
    wake: Notify,
}

impl Activity {
    /// Starts a probe, unless one is running. Any received byte ends it.
    pub fn expect_data(&self) {
        if !self.expects_data.swap(true, Ordering::Relaxed) {
            self.wake.notify_one();
        }
    }

    pub fn sent(&self, bytes: usize) {
        self.bytes_since_read.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub fn received(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
        self.bytes_since_read.store(0, Ordering::Relaxed);
        self.expects_data.store(false, Ordering::Relaxed);
    }
}

/// Returns the length of the silence once `link` is dead. `test` makes a round trip on a new connection.
pub(crate) async fn until_dead<F>(link: &Link, interval: Duration, test: impl Fn() -> F) -> Duration
where
    F: Future<Output = bool>,
{
    let step = interval / STEPS_PER_INTERVAL;
    loop {
        while !link.activity.expects_data.load(Ordering::Relaxed) {
            link.activity.wake.notified().await;
        }
        let mut probe = Probe { link, step, steps: 0, reads: link.activity.reads.load(Ordering::Relaxed) };
        if probe.run(&test).await.is_ok() {
            return step * probe.steps;
        }
    }
}

/// The connection has received data.
struct Alive;

struct Probe<'a> {
    link: &'a Link,
    step: Duration,
    steps: u32,
    /// The connection's reads when the probe began.
    reads: u64,
}

impl Probe<'_> {
    async fn run<F: Future<Output = bool>>(&mut self, test: &impl Fn() -> F) -> Result<(), Alive> {
        self.wait(STEPS_PER_INTERVAL.into()).await?;
        self.link.keep_alive();
        self.wait(self.link.activity.bytes_since_read.load(Ordering::Relaxed) / BYTES_PER_STEP).await?;
        loop {
            self.wait(STEPS_PER_INTERVAL.into()).await?;
            let began = self.steps;
            let has_passed = tokio::select! {
                biased;
                waited = self.wait(TEST_STEPS_MAX) => waited.map(|()| false)?,
                // Boxed, because most clients never get here.
                has_passed = Box::pin(test()) => has_passed,
            };
            if has_passed {
                return self.wait(u64::from(self.steps - began) + GRACE_STEPS).await;
            }
        }
    }

    async fn wait(&mut self, steps: u64) -> Result<(), Alive> {
        for _ in 0..steps {
            sleep(self.step).await;
            self.steps += 1;
            if self.link.activity.reads.load(Ordering::Relaxed) != self.reads {
                return Err(Alive);
            }
        }
        Ok(())
    }
}
