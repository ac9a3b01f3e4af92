//! Polls for a condition that has no notification, such as the status of another process. Where there is an
//! event, wait for the event instead.

use std::fmt::Debug;
use std::time::Duration;

use anyhow::{Context, Result, bail};

use crate::{PATIENCE, or_panic};

/// The interval and the time limit of a wait. In every method, `what` completes "timed out waiting until".
#[derive(Debug, Clone, Copy)]
pub struct Poll {
    interval: Duration,
    timeout: Duration,
}

impl Poll {
    /// Polls at this interval for up to [`PATIENCE`].
    pub const fn every_ms(interval: u64) -> Self {
        Self { interval: Duration::from_millis(interval), timeout: PATIENCE }
    }

    pub const fn within(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Repeats `check` until it succeeds. It follows tokio's clock, which a test may pause.
    ///
    /// # Errors
    ///
    /// Fails if a check fails after the time limit, or if one check alone exceeds the limit.
    pub async fn try_until<O: Outcome>(
        self,
        what: &str,
        mut check: impl AsyncFnMut() -> O,
    ) -> Result<O::Value> {
        let began = tokio::time::Instant::now();
        loop {
            let outcome = tokio::time::timeout(self.timeout, check()).await;
            let outcome =
                outcome.with_context(|| format!("timed out waiting until {what}: the check hangs"))?;
            if let Some(value) = self.evaluate(what, outcome, began.elapsed())? {
                return Ok(value);
            }
            tokio::time::sleep(self.interval).await;
        }
    }

    /// Repeats `check` until it succeeds, and panics at the time limit.
    pub async fn until<O: Outcome>(self, what: &str, check: impl AsyncFnMut() -> O) -> O::Value {
        or_panic(self.try_until(what, check).await)
    }

    /// Blocks the thread until `check` succeeds.
    ///
    /// # Errors
    ///
    /// Fails if a check fails after the time limit.
    pub fn try_blocking_until<O: Outcome>(
        self,
        what: &str,
        mut check: impl FnMut() -> O,
    ) -> Result<O::Value> {
        let began = std::time::Instant::now();
        loop {
            if let Some(value) = self.evaluate(what, check(), began.elapsed())? {
                return Ok(value);
            }
            #[allow(clippy::disallowed_methods)]
            std::thread::sleep(self.interval);
        }
    }

    /// Blocks the thread until `check` succeeds, and panics at the time limit.
    #[track_caller]
    pub fn blocking_until<O: Outcome>(self, what: &str, check: impl FnMut() -> O) -> O::Value {
        or_panic(self.try_blocking_until(what, check))
    }

    fn evaluate<O: Outcome>(self, what: &str, outcome: O, elapsed: Duration) -> Result<Option<O::Value>> {
        match outcome.into_result() {
            Ok(value) => Ok(Some(value)),
            Err(_) if elapsed < self.timeout => Ok(None),
            Err(last) => bail!("timed out waiting until {what}; the result after {elapsed:.1?} was {last:?}"),
        }
    }
}

/// The result of one check. `true`, `Some` and `Ok` end the wait, and a timeout shows the last `Err`.
pub trait Outcome {
    type Value;

    fn into_result(self) -> Result<Self::Value, impl Debug>;
}

impl Outcome for bool {
    type Value = ();

    fn into_result(self) -> Result<(), impl Debug> {
        self.then_some(()).ok_or(false)
    }
}

impl<T> Outcome for Option<T> {
    type Value = T;

    fn into_result(self) -> Result<T, impl Debug> {
        self.ok_or(None::<()>)
    }
}

impl<T, E: Debug> Outcome for Result<T, E> {
    type Value = T;

    fn into_result(self) -> Result<T, impl Debug> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLL: Poll = Poll::every_ms(10).within(Duration::from_millis(30));

    #[tokio::test(start_paused = true)]
    async fn timeout_shows_the_last_failure() {
        let mut results = (1..).map(Err::<(), u32>);
        let error = POLL.try_until("it is up", async || results.next().unwrap()).await.unwrap_err();
        assert_eq!(error.to_string(), "timed out waiting until it is up; the result after 30.0ms was 4");
    }

    #[tokio::test(start_paused = true)]
    async fn hanging_check_times_out() {
        assert!(POLL.try_until("it is up", std::future::pending::<bool>).await.is_err());
    }
}
