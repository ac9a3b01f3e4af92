//! The work that one call of a script may do. The engine counts its own steps, and Rust adds its work for the script.

use std::cell::Cell;
use std::time::{Duration, Instant};

use cpu_time::ThreadTime;
use linkstead::Error;
use linkstead::crates::net::machine::simulator;

use crate::fault::exception;

/// The engine polls after 10,000 steps, which take about this long.
pub(crate) const POLL_MICROS: u64 = 100;

/// A load counts steps, so that all providers accept the same code.
pub(crate) const LOAD: Limits = Limits {
    time: Duration::from_secs(2),
    heap_bytes: 256 * 1024 * 1024,
    name: "its limit",
    is_counted: true,
    has_stack_reserve: false,
    last_resort: None,
};

thread_local!(static WORK_MICROS: Cell<u64> = const { Cell::new(0) });

#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub time: Duration,
    pub heap_bytes: usize,
    /// Whether the call may use the reserve beyond the usual limit of the stack.
    pub has_stack_reserve: bool,
    /// What an error calls `time`.
    pub name: &'static str,
    /// Only the counted work matters, so that the outcome does not depend on the host's speed.
    pub is_counted: bool,
    /// The processor time that ends a counted call all the same. Its caller must then abort the match.
    pub last_resort: Option<Duration>,
}

impl Limits {
    fn counts_steps(&self) -> bool {
        self.is_counted || simulator().is_some()
    }
}

/// The limit that a call has exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exceeded {
    Steps,
    ProcessorTime,
    /// The heap or the stack.
    Memory,
}

#[derive(Default)]
pub(crate) struct Budget {
    spent_micros: u64,
    micros_max: u64,
    deadline: Option<Deadline>,
    pub exceeded: Option<Exceeded>,
}

/// A limit of this thread's processor time, which a pause of the process does not use up.
struct Deadline {
    /// The limit cannot be reached before this time. Its clock is much cheaper to read.
    earliest: Instant,
    thread_time: Duration,
}

/// Counts work of Rust by an estimate of its time.
pub(crate) fn add_work(micros: usize) {
    WORK_MICROS.set(WORK_MICROS.get().wrapping_add(micros as u64));
}

/// Returns the result of `work`, and the microseconds that it has [added](add_work).
pub(crate) fn measure<T>(work: impl FnOnce() -> T) -> (T, u64) {
    // The calls of a hook inside `work` count by themselves.
    let outer = WORK_MICROS.replace(0);
    let result = work();
    (result, WORK_MICROS.replace(outer))
}

#[allow(clippy::disallowed_methods, reason = "a loop is stopped in real time, except in a simulation")]
impl Budget {
    pub fn new(limits: Limits) -> Self {
        let counts_steps = limits.counts_steps();
        let time_max = if counts_steps { limits.last_resort } else { Some(limits.time) };
        let deadline = |time| Deadline { earliest: Instant::now() + time, thread_time: thread_time() + time };

        let micros_max = if counts_steps { limits.time.as_micros() as u64 } else { u64::MAX };
        Self { micros_max, deadline: time_max.map(deadline), ..Self::default() }
    }

    /// Returns whether to interrupt.
    pub fn spend(&mut self, micros: u64) -> bool {
        self.spent_micros += micros;
        if self.spent_micros > self.micros_max {
            self.exceeded.get_or_insert(Exceeded::Steps);
        }
        if self
            .deadline
            .as_ref()
            .is_some_and(|it| Instant::now() > it.earliest && thread_time() > it.thread_time)
        {
            self.exceeded.get_or_insert(Exceeded::ProcessorTime);
        }
        self.exceeded.is_some()
    }
}

pub(crate) fn over_limit(exceeded: Exceeded, limits: Limits, place: &str) -> Error {
    let time = match exceeded {
        Exceeded::Steps => limits.time,
        Exceeded::ProcessorTime => {
            limits.last_resort.filter(|_| limits.counts_steps()).unwrap_or(limits.time)
        }
        Exceeded::Memory => {
            return exception(format_args!("an async function has exhausted the stack or the heap{place}"));
        }
    };

    exception(format_args!("the script ran longer than {}, {time:?}{place}", limits.name))
}

fn thread_time() -> Duration {
    ThreadTime::now().as_duration()
}
