//! Write-back and recovery of commit logs, with the production code. Also shows the checker each row at the moments
//! when it must be current.

use std::task::{Context, Poll, Waker};

use base::Span;
use tables::backend::{Applied, Batch, HAS_LOGS};
use tables::global_cache_client::Evicted;
use tables::{BackendError, Record, ToArbiter, sim};

use super::invariants::Seen;
use super::item::Item;
use super::keys::{Purse, Vault, read};
use super::messages::ProcessId;
use super::phase::Phase;
use super::plan::{Fault, Setting};
use super::provider::Process;
use super::tasks::Purpose;
use super::world::World;

impl World {
    fn has_logs(&self) -> bool {
        self.plan.setting == Setting::WriteBack
            || self.plan.setting == Setting::Dependents && self.plan.seed % 3 == 2
            || self.plan.setting == Setting::Unseen && self.plan.seed % 4 == 1
    }

    /// Configures a new process. Some defer nothing, and must still apply the logs of others.
    pub fn defer_tables(&mut self, who: usize) {
        let Some(process) = self.providers[who].process.as_ref().filter(|_| self.has_logs()) else { return };
        if self.plan.setting == Setting::Dependents {
            super::dependents::defer(&process.cache);
        }
        for table in [Purse::ID, Vault::ID] {
            if !self.rng.one_in(4) {
                sim::defer(&process.cache, table);
            }
        }
    }

    /// Continues after fences have been raised.
    pub fn recover(&mut self, process: &mut Process, evicted: Vec<Evicted>) {
        if self.has_logs() { spawn(process, Purpose::Recover(evicted)) } else { process.cache.raised() }
    }

    /// Applies the logs of running providers, as a scan does.
    pub fn scan_sometimes(&mut self, process: &mut Process) {
        if self.has_logs() && self.phase == Phase::Faults && self.rng.one_in(30) {
            spawn(process, Purpose::Scan);
        }
    }

    /// Crashes a provider at one of its storage calls while a log has entries. Planned crashes seldom find any.
    pub fn crash_sometimes(&mut self, pid: ProcessId) {
        if self.phase == Phase::Faults && self.storage.log_entries() > 0 && self.rng.one_in(60) {
            let span = self.rng.millis(10, 300);
            self.fault(Fault::Crash { who: pid.who, span });
        }
    }

    /// Polls the tasks of a process, and sends their calls to the storage.
    pub fn run_tasks(&mut self, process: &mut Process) {
        if !self.has_logs() && self.plan.setting != Setting::Unseen {
            return;
        }
        if !process.tasks.has(&Purpose::Maintain) && sim::is_log_due(&process.cache) {
            spawn(process, Purpose::Maintain);
        }
        let is_flusher_free = process.writing.is_none() && process.unadmitted.is_none();
        if is_flusher_free && !process.tasks.has(&Purpose::Complete) && sim::is_cancelling(&process.cache) {
            spawn(process, Purpose::Complete);
        }
        for (purpose, mut task) in std::mem::take(&mut process.tasks.running) {
            match (task.as_mut().poll(&mut Context::from_waker(Waker::noop())), purpose) {
                (Poll::Pending, purpose) => process.tasks.running.push((purpose, task)),
                (Poll::Ready(Ok(())), Purpose::Recover(_)) => process.cache.raised(),
                (Poll::Ready(Err(_)), purpose @ Purpose::Recover(_)) => spawn(process, purpose),
                (Poll::Ready(_), Purpose::Maintain) if process.unadmitted.is_some() => self.write(process),
                (Poll::Ready(_), _) => {}
            }
        }
        for call in process.tasks.backend.take() {
            // A stalled call lets other providers overtake this applier.
            let stalls = self.phase == Phase::Faults && self.rng.one_in(25);
            let stall = if stalls { self.rng.millis(50, 1_500) } else { Span::ZERO };
            let takes = stall + self.storage.takes(self.now, &mut self.rng);
            self.after(takes, Item::Call { pid: process.pid, call });
        }
    }

    /// Applies a batch that turns log entries into rows.
    pub fn write_back(&mut self, batch: &Batch) -> Result<Applied, BackendError> {
        let result = self.storage.apply(batch);
        self.say(|| format!("{}: write-back {} under {}: {result:?}", batch.node, batch.last.0, batch.fence));
        match &result {
            Ok(Applied::Now) => self.watch.tally.write_backs += 1,
            Err(why @ BackendError::Superseded { .. }) => {
                self.watch.fail("a log has only its provider's records", self.now, why.to_string());
            }
            _ => self.watch.tally.overtaken += 1,
        }
        self.check_rows();
        result
    }

    /// Shows all rows if a reader may rely on them: no log has entries, or earlier releases may join.
    pub fn check_rows(&mut self) {
        if self.storage.log_entries() == 0 || !self.storage.schema.1.ends_with(HAS_LOGS) {
            (0..self.keys.all.len()).for_each(|key| self.check_row(key, "no log is left"));
        }
    }

    /// Shows the row of a record that its last writer gives up.
    pub fn check_reduced_row(&mut self, pid: ProcessId, message: &ToArbiter) {
        if let ToArbiter::Reduced { record, .. } = message
            && let Some(key) = self.keys.of_record(*record)
            && self.watch.ledger.is_alive(pid)
            && self.last_writers.get(&key).copied() == self.watch.ledger.fence(pid)
        {
            self.check_row(key, "its grant is reduced");
        }
    }

    fn check_row(&mut self, key: usize, when: &'static str) {
        let info = &self.keys.all[key];
        let row = self.storage.get(info.table, &info.bytes).and_then(|stored| read(info, &stored.value));
        self.see(&Seen::Row { key, row, when });
    }
}

fn spawn(process: &mut Process, purpose: Purpose) {
    let cache = process.cache.clone();
    let backend = process.tasks.backend.clone();
    let label = purpose.clone();
    let task = async move {
        match purpose {
            Purpose::Maintain => sim::maintain_log(&cache, &*backend).await,
            Purpose::Recover(evicted) => sim::recover(&*backend, &evicted).await,
            Purpose::Complete => sim::complete_cancellation(&cache, &*backend).await,
            Purpose::Scan | Purpose::Assist => tables::commit_log::apply_all(&*backend).await,
        }
    };
    process.tasks.running.push((label, Box::pin(task)));
}
