//! A provider without its storage drops the commits that no caller has seen, with the production code. Mirrors the
//! provider's health loop; the exchange through the service manager is a delayed event.

use base::Span;
use tables::sim::{self, Cancellation};

use super::cache_server::node;
use super::invariants::Seen;
use super::item::{Event, Item};
use super::messages::ProcessId;
use super::plan::HEAL;
use super::provider::Process;
use super::storage::StorageFault;
use super::tasks::Purpose;
use super::world::World;

/// An event of a provider without its storage, or of one that assists it.
pub enum Step {
    /// It refuses commits and drops the unseen ones.
    Drop,
    /// It accepts commits again.
    Recover,
    /// Another provider has listed a request.
    Assist { of: ProcessId, batch: Cancellation },
    /// A result of its own request arrives.
    Cancelled { batch: Cancellation, is_written: bool },
}

impl Step {
    fn at(self, pid: ProcessId) -> Item {
        Item::In { pid, event: Event::Unseen(self) }
    }
}

impl World {
    /// Cuts a provider from the storage. Its batch in flight is often written without a response.
    pub fn cut_from_storage(&mut self, who: usize, span: Span) {
        let span = span.min(HEAL.since(self.now));
        let pid = self.providers[who].pid();
        self.storage.trouble(StorageFault::Refuses(Some(who)), self.now + span);
        if self.rng.one_in(2) {
            self.late_batches.insert(pid);
        }

        let known = Span(self.rng.below(span.0.max(1)));
        self.after(known, Step::Drop.at(pid));
        let recovered = known + Span(self.rng.below(2 * (span.0 - known.0).max(1)));
        self.after(recovered.min(HEAL.since(self.now)), Step::Recover.at(pid));
    }

    pub fn unseen_step(&mut self, process: &mut Process, step: Step) {
        match step {
            Step::Drop => self.request_cancellation(process),
            Step::Recover => sim::refuse_commits(&process.cache, false),
            Step::Assist { of, batch } => self.start_assisting(process, of, batch),
            Step::Cancelled { batch, is_written } => sim::cancelled(&process.cache, batch, is_written),
        }
    }

    fn request_cancellation(&mut self, process: &Process) {
        let pid = process.pid;
        sim::refuse_commits(&process.cache, true);
        let Some(batch) = sim::drop_unseen(&process.cache) else { return };
        self.say(|| format!("{pid}: requests the cancellation of {batch}"));

        // The network has kept a copy of the batch, which races with the cancellation.
        if let Some(writing) = process.writing.as_ref().filter(|_| self.late_batches.remove(&pid)) {
            let batch = writing.batch.clone();
            let delay = self.rng.millis(0, 400);
            self.after(delay, Item::LateBatch { pid, batch });
        }
        for who in (0..self.providers.len()).filter(|who| *who != pid.who) {
            let delay = self.rng.millis(1, 400);
            self.after(delay, Step::Assist { of: pid, batch }.at(self.providers[who].pid()));
        }
    }

    fn start_assisting(&mut self, process: &mut Process, of: ProcessId, batch: Cancellation) {
        let backend = process.tasks.backend.clone();
        let delay = self.rng.millis(1, 400);
        let task = async move {
            let is_written = sim::cancel(&*backend, &node(of.who), batch).await?;
            backend.then(move |world| world.after(delay, Step::Cancelled { batch, is_written }.at(of)));
            Ok(())
        };
        process.tasks.running.push((Purpose::Assist, Box::pin(task)));
    }

    /// Shows the checker that the process has dropped its unseen commits, if it has.
    pub fn notice_drop(&mut self, process: &mut Process) {
        let drops = sim::drops(&process.cache);
        if drops == std::mem::replace(&mut process.drops, drops) {
            return;
        }

        let pid = process.pid;
        let dropped = self.watch.ledger.drop_unseen(pid);
        self.say(|| format!("{pid}: drops {dropped:?}"));
        self.watch.tally.dropped += dropped.len() as u64;

        let records = sim::locked_records(&process.cache);
        let locked = records.into_iter().filter_map(|record| self.keys.of_record(record)).collect();
        self.watch.tally.locked += u64::from(!self.watch.ledger.unwritten_keys(pid).is_empty());
        self.see(&Seen::Dropped { pid, locked: &locked });
    }
}
