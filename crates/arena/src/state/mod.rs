//! The replayable state of a match, and its recovery from a snapshot and the log.

mod backup;
pub(crate) mod ledger;
mod payments;
mod visits;

use std::time::Duration;

use bytes::Bytes;
use prost::Message;

use crate::abort::{Abort, AbortCause};
use crate::data::MatchData;
use crate::simulation::timing::Timing;
use crate::simulation::{Call, Instance, MatchType, Output};
use crate::storage::records::{Entry, Head, LogSegment, SnapshotRef, Spec};
use crate::storage::{MatchStore, ReadError};
use backup::Backup;
use ledger::Ledger;
use payments::Payments;

/// Replayed ticks after which other matches of the thread run.
const TICKS_PER_YIELD: u64 = 32;

pub(crate) struct MatchState {
    pub ledger: Ledger,
    pub instance: Instance,
    /// With the next three fields, the values of the latest [`Output`].
    pub elapsed_ms: u64,
    pub deadline_ms: Option<u64>,
    pub leader: Option<u32>,
    pub refuses_externals: bool,
    /// With the next two fields, the values of the first [`Output`].
    tick_rate: Option<u32>,
    duration_max_ms: Option<u64>,
    players_wait_ms: u64,
    /// The time of remote rules in the last tick.
    pub rules_time: Option<Duration>,
    /// Only for remote rules with a log.
    payments: Option<Payments>,
    /// Only for remote rules without a log.
    backup: Option<Box<Backup>>,
}

/// A match as of its head.
pub(crate) struct Recovered {
    pub state: MatchState,
    /// The last ticks of the replayed log segments.
    pub segments: Vec<u64>,
    /// The first difference in the replay of remote rules. For other rules, a difference is an error.
    pub difference: Option<String>,
}

/// The head that a replay leads to.
struct Replay<'a> {
    head: &'a Head,
    /// An earlier build has hashed other things.
    compares_hashes: bool,
    difference: Option<String>,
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
        game: &MatchType,
        instance: Instance,
        spec: &Spec,
        snapshot: Option<&[u8]>,
        migrate: Option<&str>,
    ) -> Result<Self, Abort> {
        let (ledger, call) = first_call(spec, snapshot, migrate)?;
        Self::new(game, instance, ledger, call).await
    }

    async fn new(
        game: &MatchType,
        mut instance: Instance,
        ledger: Ledger,
        call: Call,
    ) -> Result<Self, Abort> {
        let is_logged = call.start.as_ref().is_some_and(|spec| spec.ticks_per_commit > 0);
        let backup = game.remote.filter(|_| !is_logged).map(|_| Box::new(Backup::new(call.clone())));
        let payments = game.remote.filter(|_| is_logged).map(|_| Payments::default());

        let Output {
            elapsed_ms,
            deadline_ms,
            leader,
            refuses_externals,
            tick_rate,
            duration_max_ms,
            players_wait_ms,
            ..
        } = instance.call(call).await?;
        Ok(Self {
            ledger,
            instance,
            elapsed_ms,
            deadline_ms,
            leader,
            refuses_externals,
            tick_rate,
            duration_max_ms,
            players_wait_ms,
            rules_time: None,
            payments,
            backup,
        })
    }

    /// Returns the timing of this match, given that of its type.
    pub fn timing(&self, of_type: Timing) -> Timing {
        Timing {
            tick_rate: self.tick_rate.map_or(of_type.tick_rate, |rate| rate.max(1)),
            duration_max: self.duration_max_ms.map_or(of_type.duration_max, Duration::from_millis),
            players_wait: Duration::from_millis(self.players_wait_ms),
            ..of_type
        }
    }

    /// Runs one tick. The first `recorded` entries are already in the ledger.
    pub async fn step(&mut self, call: Call, recorded: usize) -> Result<Output, Abort> {
        let mut output = self.call(Call { tick: true, ..call }).await?;
        if let Some(payments) = &mut self.payments {
            payments.complete(&mut output);
        }
        self.record(&mut output, recorded);
        Ok(output)
    }

    async fn call(&mut self, call: Call) -> Result<Output, Abort> {
        match &mut self.backup {
            Some(backup) => Box::pin(backup.call(&mut self.instance, call)).await,
            None => self.instance.call(call).await,
        }
    }

    fn record(&mut self, output: &mut Output, recorded: usize) {
        self.ledger.record(output, recorded);
        self.rules_time = output.rules_nanos.map(Duration::from_nanos);
        self.elapsed_ms = output.elapsed_ms;
        self.deadline_ms = output.deadline_ms;
        self.leader = output.leader;
        self.refuses_externals = output.refuses_externals;
    }

    /// Returns whether the ticks since the last call must commit together with a snapshot.
    pub fn take_snapshot_duty(&mut self) -> bool {
        self.payments.as_mut().is_some_and(|payments| std::mem::take(&mut payments.is_snapshot_due))
    }

    /// Returns the parts of the current state that `call` selects.
    pub async fn inspect(&mut self, call: Call) -> Result<Output, Abort> {
        let output = self.call(call).await?;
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
    /// delivered again.
    pub async fn recover(
        game: &MatchType,
        instance: Instance,
        (store, id): (&MatchStore, u64),
        (spec, head): (&Spec, &Head),
        snapshot: Option<SnapshotRef>,
    ) -> Result<Recovered, ReadError> {
        let bytes = match snapshot {
            Some(snapshot) => Some(store.snapshot(id, snapshot).await?),
            None => None,
        };
        let migration = head.migration_of(snapshot);
        let earlier = game.continues_log_of(&head.build).then_some(&*head.build);
        let (ledger, call) = first_call(spec, bytes.as_deref(), migration.map(|it| &*it.from).or(earlier))?;
        let mut state = Self::new(game, instance, ledger, Call { is_replay: true, ..call }).await?;

        let mut replay = Replay { head, compares_hashes: earlier.is_none(), difference: None };
        if let Some(migration) = migration {
            let last = migration.snapshot.tick;
            state.replay(LogSegment { ticks: Vec::new(), last, hash: migration.hash }, &mut replay).await?;
        }
        let mut segments = Vec::new();
        while state.ledger.tick < head.tick {
            let page = store.segments(id, state.ledger.tick, head.tick).await?;
            if page.is_empty() {
                break;
            }
            for segment in page {
                segments.push(segment.last);
                state.replay(segment, &mut replay).await?;
            }
        }
        state.replay(LogSegment { ticks: Vec::new(), last: head.tick, hash: head.hash }, &mut replay).await?;

        if let Some(payments) = &mut state.payments {
            if earlier.is_some() {
                payments.unseen = head.events.saturating_sub(state.ledger.events);
            }
            state.ledger.events = head.events;
            // One log must not have the ticks of two builds, or of two courses of the game.
            payments.is_snapshot_due = earlier.is_some() || replay.difference.is_some();
        }
        Ok(Recovered { state, segments, difference: replay.difference })
    }

    async fn replay(&mut self, segment: LogSegment, replay: &mut Replay<'_>) -> Result<(), Abort> {
        let mut logged = segment.ticks.into_iter().peekable();
        while self.ledger.tick < segment.last {
            let tick = self.ledger.tick + 1;
            let entries = logged.next_if(|it| it.tick == tick).map(|it| it.entries).unwrap_or_default();
            self.replay_tick(tick, entries, replay).await?;
            if tick.is_multiple_of(TICKS_PER_YIELD) {
                tokio::task::yield_now().await;
            }
        }
        if !replay.compares_hashes {
            return Ok(());
        }

        let hash = self.hash().await?;
        let LogSegment { last, hash: committed, .. } = segment;
        if hash != committed {
            let details = format!(
                "the state hash after tick {last} is {hash:016x}, but {committed:016x} was committed"
            );
            self.note_difference(details, replay)?;
        }
        Ok(())
    }

    async fn replay_tick(
        &mut self,
        tick: u64,
        entries: Vec<Entry>,
        replay: &mut Replay<'_>,
    ) -> Result<(), Abort> {
        let call = Call { entries: entries.clone(), tick: true, is_replay: true, ..Call::default() };
        let mut output = self.instance.call(call).await?;
        if output.entries != entries {
            self.note_difference(format!("an input of tick {tick} has another result"), replay)?;
            // The players have the logged results.
            output.entries = entries;
        }

        output.summary.take_if(|_| replay.head.ended && tick == replay.head.tick);
        let committed = replay.head.events.saturating_sub(self.ledger.events);
        if self.payments.as_mut().is_some_and(|payments| payments.take_new(&mut output, committed)) {
            self.note_difference(format!("tick {tick} has a new event or result"), replay)?;
        }
        self.record(&mut output, 0);
        Ok(())
    }

    fn note_difference(&self, details: String, replay: &mut Replay<'_>) -> Result<(), Abort> {
        if self.payments.is_none() && self.backup.is_none() {
            return Err(AbortCause::HashMismatch.because(details));
        }
        replay.difference.get_or_insert(details);
        Ok(())
    }
}
