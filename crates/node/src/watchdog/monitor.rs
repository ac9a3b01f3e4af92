//! Decides from the probes whether the process hangs. It reads no clock: the caller passes the time of each check.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{counter, gauge};
use parking_lot::Mutex;

use super::probe::Probe;
use super::{Runs, Watched};
use crate::config;

/// How often per timeout a probe wakes a thread that keeps responding.
const WAKEUPS_PER_TIMEOUT: u32 = 10;

/// Everything that is watched: one entry per thread or essential loop.
pub(super) struct Registry(Mutex<Entries>);

struct Entries {
    next_id: u64,
    by_id: BTreeMap<u64, Entry>,
    /// The first permanent failure, such as the panic of an entry.
    failure: Option<String>,
}

struct Entry {
    name: String,
    runs: Runs,
    probe: Probe,
    stalled_for: Duration,
    unprobed_for: Duration,
}

impl Registry {
    pub const fn new() -> Self {
        Self(Mutex::new(Entries { next_id: 0, by_id: BTreeMap::new(), failure: None }))
    }

    pub fn add(&'static self, name: String, runs: Runs, probe: Probe) -> Watched {
        let mut entries = self.0.lock();
        entries.next_id += 1;
        let id = entries.next_id;
        entries.by_id.insert(
            id,
            Entry { name, runs, probe, stalled_for: Duration::ZERO, unprobed_for: Duration::ZERO },
        );
        Watched { registry: self, id }
    }

    pub fn remove(&self, id: u64, has_panicked: bool) {
        let removed = self.0.lock().by_id.remove(&id);
        // A destructor may wait for a lock during any panic, which ends nothing essential.
        if let Some(entry) = removed.filter(|entry| has_panicked && !matches!(entry.probe, Probe::Blocked)) {
            self.fail(format!("{} has panicked", entry.name));
        }
    }

    pub fn fail(&self, cause: String) {
        self.0.lock().failure.get_or_insert(cause);
    }
}

/// An entry that has made no progress for the timeout.
struct Stall {
    name: String,
    runs: Runs,
}

pub(super) struct Monitor {
    registry: &'static Registry,
    config: config::Watchdog,
    /// How much longer a stop is exempt from the checks.
    grace_left: Duration,
    stalls: BTreeMap<u64, Stall>,
    failure: Option<String>,
}

impl Monitor {
    pub fn new(registry: &'static Registry, config: config::Watchdog, grace: Duration) -> Self {
        Self { registry, config, grace_left: grace, stalls: BTreeMap::new(), failure: None }
    }

    /// Probes everything, `interval` after the last check. Returns why liveness fails, if it does.
    pub fn check(&mut self, interval: Duration, is_stopping: bool) -> Option<String> {
        if is_stopping {
            self.grace_left = self.grace_left.saturating_sub(interval);
        }
        if self.config.timeout.0.is_zero() || is_stopping && !self.grace_left.is_zero() {
            return None;
        }

        let stalls = self.probe(interval);
        self.log_changes(&stalls);
        self.stalls = stalls;
        self.log_failure();
        self.export();

        let stall = self.stalls.values().find(|stall| self.fails_liveness(stall));
        let stalled = stall.map(|stall| format!("{} makes no progress", stall.name));
        self.failure.clone().or(stalled)
    }

    #[cfg(test)]
    pub fn stalled(&self) -> impl Iterator<Item = &str> {
        self.stalls.values().map(|stall| stall.name.as_str())
    }

    fn probe(&self, interval: Duration) -> BTreeMap<u64, Stall> {
        let mut stalls = BTreeMap::new();
        for (id, entry) in &mut self.registry.0.lock().by_id {
            entry.unprobed_for += interval;
            let is_early = entry.unprobed_for < self.config.timeout.0 / WAKEUPS_PER_TIMEOUT;
            if is_early && entry.stalled_for.is_zero() && entry.probe.wakes_thread() {
                continue;
            }

            let elapsed = std::mem::take(&mut entry.unprobed_for);
            let has_progressed = entry.probe.has_progressed();
            entry.stalled_for = if has_progressed { Duration::ZERO } else { entry.stalled_for + elapsed };
            if entry.stalled_for >= self.config.timeout.0 {
                let runs = if entry.probe.is_in_game_code() { Runs::GameCode } else { entry.runs };
                stalls.insert(*id, Stall { name: entry.name.clone(), runs });
            }
        }
        stalls
    }

    fn fails_liveness(&self, stall: &Stall) -> bool {
        stall.runs == Runs::Framework || self.config.include_game_code
    }

    fn log_changes(&self, stalls: &BTreeMap<u64, Stall>) {
        let timeout = self.config.timeout;
        for (_, stall) in stalls.iter().filter(|(id, _)| !self.stalls.contains_key(id)) {
            counter!("linkstead_stalls_total", "code" => label(stall.runs)).increment(1);
            let cause = match stall.runs {
                Runs::Framework => "this node hangs",
                Runs::GameCode => "the game's code loops or blocks there",
            };
            let action = match self.fails_liveness(stall) {
                true => "failing liveness, so that the supervisor restarts the node",
                false => "restart the node, or set node.watchdog.include_game_code to have it restarted",
            };
            tracing::error!("{} has made no progress for {timeout}: {cause}; {action}", stall.name);
        }
        for (_, stall) in self.stalls.iter().filter(|(id, _)| !stalls.contains_key(id)) {
            tracing::info!("{} has resumed", stall.name);
        }
    }

    fn log_failure(&mut self) {
        if self.failure.is_some() {
            return;
        }
        self.failure = self.registry.0.lock().failure.clone();
        if let Some(cause) = &self.failure {
            tracing::error!("{cause}; failing liveness, so that the supervisor restarts the node");
        }
    }

    fn export(&self) {
        for runs in [Runs::Framework, Runs::GameCode] {
            let stalled = self.stalls.values().filter(|stall| stall.runs == runs).count();
            let dead = usize::from(runs == Runs::Framework && self.failure.is_some());
            gauge!("linkstead_stalled_threads", "code" => label(runs)).set((stalled + dead) as f64);
            counter!("linkstead_stalls_total", "code" => label(runs)).increment(0);
        }
    }
}

fn label(runs: Runs) -> &'static str {
    match runs {
        Runs::Framework => "framework",
        Runs::GameCode => "game",
    }
}
