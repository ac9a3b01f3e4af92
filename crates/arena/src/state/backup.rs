//! Keeps a snapshot and the later ticks of remote rules in memory, for a match without a log. Other matches share their
//! process and may kill it, which must not end this one. It does not help against the loss of the host.

use prost::Message;

use super::payments::Payments;
use crate::abort::{Abort, AbortCause};
use crate::simulation::{Call, Instance, Output};
use crate::storage::records::Entry;

/// The ticks, or the bytes of their entries, after which a new snapshot replaces them.
const TICKS_MAX: usize = 200;
const BYTES_MAX: usize = 256 * 1024;
/// The deaths during one call after which the match ends. Each one halves the matches that share its process.
const DEATHS_MAX: u32 = 10;

pub(super) struct Backup {
    /// Starts the rules from the snapshot.
    start: Call,
    /// The last snapshot has failed, so `ticks` do not follow `start`.
    has_gap: bool,
    ticks: Vec<Vec<Entry>>,
    bytes: usize,
    payments: Payments,
}

impl Backup {
    pub fn new(start: Call) -> Self {
        Self { start, has_gap: false, ticks: Vec::new(), bytes: 0, payments: Payments::default() }
    }

    /// Runs a call, and repeats it in a new process if the present one dies.
    pub async fn call(&mut self, instance: &mut Instance, call: Call) -> Result<Output, Abort> {
        let mut result = self.run(instance, call.clone()).await;
        for _ in 0..DEATHS_MAX {
            let death = result.as_ref().err().filter(|abort| abort.cause == AbortCause::Crash);
            let Some(death) = death.filter(|_| !self.has_gap) else { break };
            tracing::error!(
                cause = death.details,
                "failed to run a match in its process; restoring it from memory"
            );

            result = match self.restore(instance).await {
                Ok(()) => self.run(instance, call.clone()).await,
                Err(abort) => Err(abort),
            };
        }
        result
    }

    async fn run(&mut self, instance: &mut Instance, call: Call) -> Result<Output, Abort> {
        let is_tick = call.tick;
        let mut output = instance.call(call).await?;
        if !is_tick {
            return Ok(output);
        }

        self.payments.complete(&mut output);
        let is_full = self.ticks.len() >= TICKS_MAX || self.bytes >= BYTES_MAX;
        if std::mem::take(&mut self.payments.is_snapshot_due) || is_full {
            self.save(instance).await?;
        } else {
            self.bytes += output.entries.iter().map(Message::encoded_len).sum::<usize>();
            self.ticks.push(output.entries.clone());
        }
        Ok(output)
    }

    async fn save(&mut self, instance: &mut Instance) -> Result<(), Abort> {
        let saved = instance.call(Call { snapshot: true, ..Call::default() }).await?;
        if let Some(cause) = saved.snapshot_error.as_ref().filter(|_| !self.has_gap) {
            tracing::warn!(
                cause,
                "failed to take a snapshot; until one succeeds, the match ends if its process dies"
            );
        }

        self.has_gap = saved.snapshot_error.is_some();
        self.start.restore = Some(saved.snapshot.into());
        self.start.migrate = None;
        self.ticks.clear();
        self.bytes = 0;
        Ok(())
    }

    async fn restore(&mut self, instance: &mut Instance) -> Result<(), Abort> {
        // The snapshot precedes all that an earlier replay has found.
        self.payments = Payments::default();
        self.payments.is_snapshot_due = true;
        instance.call(Call { is_replay: true, ..self.start.clone() }).await?;

        for entries in &self.ticks {
            let tick = Call { entries: entries.clone(), tick: true, is_replay: true, ..Call::default() };
            self.payments.take_new(&mut instance.call(tick).await?, 0);
        }
        Ok(())
    }
}
