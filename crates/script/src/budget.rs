//! The work that one call of a script may do. The engine counts its own steps, and Rust adds its work for the script.

use std::cell::Cell;
use std::time::{Duration, Instant};

use linkstead::crates::net::machine::simulator;

/// The engine polls after 10,000 steps, which take about this long.
pub(crate) const POLL_MICROS: u64 = 100;

thread_local!(static WORK_MICROS: Cell<u64> = const { Cell::new(0) });

#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub time: Duration,
    pub heap_bytes: usize,
    /// Only the counted work matters, so that a replay has the same outcome.
    pub is_replayed: bool,
}

#[derive(Default)]
pub(crate) struct Budget {
    spent_micros: u64,
    micros_max: u64,
    deadline: Option<Instant>,
    pub is_spent: bool,
}

/// Counts work of Rust by an estimate of its time.
pub(crate) fn add_work(micros: usize) {
    WORK_MICROS.set(WORK_MICROS.get().wrapping_add(micros as u64));
}

/// Returns the result of `work`, and the microseconds that it has [added](add_work).
pub(crate) fn measure<T>(work: impl FnOnce() -> T) -> (T, u64) {
    let before = WORK_MICROS.get();
    let result = work();
    (result, WORK_MICROS.get().wrapping_sub(before))
}

#[allow(clippy::disallowed_methods, reason = "a loop is stopped in real time, except in a simulation")]
impl Budget {
    pub fn new(limits: Limits) -> Self {
        if limits.is_replayed || simulator().is_some() {
            return Self { micros_max: limits.time.as_micros() as u64, ..Self::default() };
        }
        Self { micros_max: u64::MAX, deadline: Some(Instant::now() + limits.time), ..Self::default() }
    }

    /// Returns whether to interrupt. A short call never reads the clock, and so survives a pause of the process.
    pub fn spend(&mut self, micros: u64) -> bool {
        self.spent_micros += micros;
        let is_late =
            self.spent_micros > 2 * POLL_MICROS && self.deadline.is_some_and(|it| Instant::now() > it);
        self.is_spent |= is_late || self.spent_micros > self.micros_max;
        self.is_spent
    }
}
