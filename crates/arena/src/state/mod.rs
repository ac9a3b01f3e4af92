//! The replayable state of a match, and its recovery from a snapshot and the log.

pub(crate) mod ledger;
mod visits;

use std::time::Duration;

use bytes::Bytes;
use prost::Message;

use crate::abort::{Abort, AbortCause};
use crate::data::MatchData;
use crate::simulation::timing::Timing;
use crate::simulation::{Call, Instance, Output};
use crate::storage::records::{Entry, Head, LogSegment, SnapshotRef, Spec};
use crate::storage::{MatchStore, ReadError};
use ledger::Ledger;

/// Replayed ticks after which other matches of the thread run.
const TICKS_PER_YIELD: u64 = 32;

pub(crate) struct MatchState {
    pub ledger: Ledger,
    instance: Instance,
    /// With the next two fields, the values of the latest [`Output`].
    pub elapsed_ms: u64,
    pub deadline_ms: Option<u64>,
    pub leader: Option<u32>,
    /// With the next field, the values of the first [`Output`].
    tick_rate: Option<u32>,
    duration_max_ms: Option<u64>,
}

#[derive(Clone, PartialEq, Message)]
struct Snapshot {
    #[prost(message, required, tag = "1")]
    ledger: Ledger,
    #[prost(bytes = "bytes", tag = "2")]
    simulation: Bytes,
}

/// Returns the ledger and the first call of a simulation: for tick 0, or for a snapshot of this build or of `migrate`.
pub(crate) fn first_call(
    spec: &Spec,
    snapshot: Option<&[u8]>,
    migrate: Option<&str>,
) -> Result<(Ledger, Call), Abort> {
    let undecodable = |error| AbortCause::Damaged.because(format!("failed to decode the snapshot: {error}"));
    let (ledger, restore) = match snapshot.map(Snapshot::decode).transpose().map_err(undecodable)? {
        Some(Snapshot { ledger, simulation }) => (ledger, Some(simulation)),
        None => (Ledger::new(spec), None),
    };
    // The simulation does not need the key of the tickets.
    let start = Some(Box::new(Spec { secret: Vec::new(), ..spec.clone() }));
    Ok((ledger, Call { start, restore, migrate: migrate.map(str::to_owned), ..Call::default() }))
}

impl MatchState {
    /// Creates the state that [`first_call`] describes.
    pub async fn start(
        instance: Instance,
        spec: &Spec,
        snapshot: Option<&[u8]>,
        migrate: Option<&str>,
    ) -> Result<Self, Abort> {
        let (ledger, call) = first_call(spec, snapshot, migrate)?;
        Self::new(instance, ledger, call).await
    }

    async fn new(mut instance: Instance, ledger: Ledger, call: Call) -> Result<Self, Abort> {
        let Output { elapsed_ms, deadline_ms, leader, tick_rate, duration_max_ms, .. } =
            instance.call(call).await?;
        Ok(Self { ledger, instance, elapsed_ms, deadline_ms, leader, tick_rate, duration_max_ms })
    }

    /// Returns the timing of this match, given that of its type.
    pub fn timing(&self, of_type: Timing) -> Timing {
        Timing {
            tick_rate: self.tick_rate.map_or(of_type.tick_rate, |rate| rate.max(1)),
            duration_max: self.duration_max_ms.map_or(of_type.duration_max, Duration::from_millis),
            ..of_type
        }
    }

    /// Runs one tick. The first `recorded` entries are already in the ledger.
    pub async fn step(&mut self, call: Call, recorded: usize) -> Result<Output, Abort> {
        let mut output = self.instance.call(Call { tick: true, ..call }).await?;
        self.ledger.record(&mut output, recorded);
        self.elapsed_ms = output.elapsed_ms;
        self.deadline_ms = output.deadline_ms;
        self.leader = output.leader;
        Ok(output)
    }

    /// Returns the parts of the current state that `call` selects.
    pub async fn inspect(&mut self, call: Call) -> Result<Output, Abort> {
        let output = self.instance.call(call).await?;
        Ok(Output { hash: output.hash.map(|hash| self.ledger.state_hash(hash)), ..output })
    }

    pub async fn set_data(&mut self, data: MatchData) -> Result<(), Abort> {
        self.instance.set_data(data).await
    }

    pub async fn hash(&mut self) -> Result<u64, Abort> {
        Ok(self.inspect(Call { hash: true, ..Call::default() }).await?.hash.unwrap_or_default())
    }

    /// Returns an immutable copy of the current tick, or why the game's snapshot is unusable.
    pub async fn snapshot(&mut self) -> Result<Result<Vec<u8>, String>, Abort> {
        let output = self.inspect(Call { snapshot: true, ..Call::default() }).await?;
        let snapshot = Snapshot { ledger: self.ledger.for_snapshot(), simulation: output.snapshot.into() };
        Ok(output.snapshot_error.map_or_else(|| Ok(snapshot.encode_to_vec()), Err))
    }

    /// Loads `snapshot`, replays the log up to the head's tick and verifies every stored hash. Events are not
    /// delivered again. Also returns the last ticks of the replayed segments.
    pub async fn recover(
        instance: Instance,
        (store, id): (&MatchStore, u64),
        (spec, head): (&Spec, &Head),
        snapshot: Option<SnapshotRef>,
    ) -> Result<(Self, Vec<u64>), ReadError> {
        let bytes = match snapshot {
            Some(snapshot) => Some(store.snapshot(id, snapshot).await?),
            None => None,
        };
        let migration = head.migration_of(snapshot);
        let (ledger, call) = first_call(spec, bytes.as_deref(), migration.map(|it| &*it.from))?;
        let mut state = Self::new(instance, ledger, Call { is_replay: true, ..call }).await?;
        if let Some(migration) = migration {
            state
                .replay(LogSegment { ticks: Vec::new(), last: migration.snapshot.tick, hash: migration.hash })
                .await?;
        }
        let mut segments = Vec::new();
        while state.ledger.tick < head.tick {
            let page = store.segments(id, state.ledger.tick, head.tick).await?;
            if page.is_empty() {
                break;
            }
            for segment in page {
                segments.push(segment.last);
                state.replay(segment).await?;
            }
        }
        state.replay(LogSegment { ticks: Vec::new(), last: head.tick, hash: head.hash }).await?;
        Ok((state, segments))
    }

    async fn replay(&mut self, segment: LogSegment) -> Result<(), Abort> {
        let mut logged = segment.ticks.into_iter().peekable();
        while self.ledger.tick < segment.last {
            let tick = self.ledger.tick + 1;
            let entries: Vec<Entry> =
                logged.next_if(|it| it.tick == tick).map(|it| it.entries).unwrap_or_default();
            let call = Call { entries: entries.clone(), is_replay: true, ..Call::default() };
            if self.step(call, 0).await?.entries != entries {
                return Err(
                    AbortCause::HashMismatch.because(format!("an input of tick {tick} has another result"))
                );
            }
            if tick.is_multiple_of(TICKS_PER_YIELD) {
                tokio::task::yield_now().await;
            }
        }
        let (hash, last, committed) = (self.hash().await?, segment.last, segment.hash);
        if hash != committed {
            let details = format!(
                "the state hash after tick {last} is {hash:016x}, but {committed:016x} was committed"
            );
            return Err(AbortCause::HashMismatch.because(details));
        }
        Ok(())
    }
}
