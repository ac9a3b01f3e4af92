//! The tick loop of one match: select, simulate, commit, and only then reply and send.

mod event_driven;
mod release;
mod send;
mod trace;
pub(crate) mod zone;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use node::trace::{Kind, Sampler, Span};
use prost::Message;
use tokio::sync::watch;
use tokio::time::Instant;
use wire::arena::message::{Applied, State};

use super::admission::{Held, Limits, Selection, Selector};
use super::payments::Payments;
use super::snapshots::Snapshots;
use crate::abort::{Abort, AbortCause};
use crate::config::{duration, millis};
use crate::shared::Shared;
use crate::shared::inbox::{Handover, Inbox};
use crate::shared::load::ALL_STATES;
use crate::simulation::{Call, Output};
use crate::state::MatchState;
use crate::stats::TickTimes;
use crate::storage::journal::{Deposed, Journal};
use crate::storage::records::{LogSegment, LoggedTick, Spec, StoredEvent, StoredResult};
use zone::{Suspect, ZoneState};

/// Overdue ticks that run together and share one commit. A match that is further behind slows down.
const CATCH_UP_MAX: u32 = 5;
/// Uncommitted bytes that force a commit, so that a log segment fits in a record.
const PENDING_BYTES: usize = 256 * 1024;
/// Limits on the events that wait for the result in mode `results_only`.
const UNLOGGED_EVENTS_MAX: usize = 10_000;
const UNLOGGED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Why the tick loop ends.
pub(crate) enum Stop {
    /// The result is durable.
    Finished(Box<StoredResult>),
    Aborted(Abort),
    Released(Handover),
    Unloaded,
    /// A zone has no players and no mail, or is closing.
    Idle,
    Deposed,
}

impl From<Abort> for Stop {
    fn from(abort: Abort) -> Self {
        Self::Aborted(abort)
    }
}

impl From<Deposed> for Stop {
    fn from(_: Deposed) -> Self {
        Self::Deposed
    }
}

/// The ticks since the last commit.
#[derive(Default)]
struct Uncommitted {
    ticks: Vec<LoggedTick>,
    events: Vec<StoredEvent>,
    bytes: usize,
}

pub(crate) struct Runner {
    shared: Arc<Shared>,
    inbox: Arc<Inbox>,
    pub journal: Journal,
    pub state: MatchState,
    pub selector: Selector,
    pub snapshots: Snapshots,
    uncommitted: Uncommitted,
    ticks_per_commit: u64,
    public: bool,
    /// The number of committed events.
    pub events: watch::Sender<u64>,
    /// The last tick with a connected player.
    attended_tick: u64,
    /// [`Shared::pauses`] at the last tick.
    pauses: u64,
    sampler: Sampler,
    pub zone: Option<Box<ZoneState>>,
}

impl Runner {
    pub fn new(
        shared: &Arc<Shared>,
        inbox: &Arc<Inbox>,
        journal: Journal,
        state: MatchState,
        spec: &Spec,
    ) -> Self {
        let (head, game) = (&journal.head, &shared.game);
        let spectators_max = shared.config.spectators_max as usize;
        let limits = Limits {
            epoch: head.epoch,
            tick_rate: if game.is_event_driven { 0 } else { game.tick_rate },
            spectators_max,
            is_zone: game.is_zone(),
        };
        Self {
            shared: shared.clone(),
            inbox: inbox.clone(),
            selector: Selector::new(limits, head.tick, Payments::new(shared)),
            snapshots: Snapshots::new(shared, head),
            uncommitted: Uncommitted::default(),
            ticks_per_commit: spec.ticks_per_commit.into(),
            public: spec.public,
            events: watch::Sender::new(head.events),
            attended_tick: head.tick,
            pauses: shared.pauses.load(Ordering::Relaxed),
            sampler: Sampler::default(),
            zone: game.is_zone().then(|| Box::new(ZoneState::new(head))),
            journal,
            state,
        }
    }

    pub async fn run(&mut self) -> Stop {
        if self.shared.game.is_event_driven {
            return Box::pin(self.run_on_events()).await;
        }
        let period = self.shared.game.period();
        let (mut due, mut took) = (self.shared.next_tick(self.journal.id), Duration::ZERO);
        loop {
            self.inbox.set_timing(due, took);
            if self.zone.is_none() {
                tokio::time::sleep_until(due).await;
            } else if let Err(stop) = Box::pin(self.await_zone_tick(due, took)).await {
                return stop;
            }
            let overdue = (due.elapsed().as_nanos() / period.as_nanos()).min(CATCH_UP_MAX.into()) as u32;
            let count = (overdue + 1).min(CATCH_UP_MAX);
            let ticked = match self.sample_tick() {
                Some(span) => trace::traced(span, Box::pin(self.tick(due, count))).await,
                None => self.tick(due, count).await,
            };
            took = match ticked {
                Ok(times) => self.shared.stats.record(times),
                Err(stop) => return stop,
            };
            // Only after a tick, because a snapshot does not include the events of `init`.
            if let Some(handover) = self.inbox.take_handover()
                && let Err(stop) = self.release(handover).await
            {
                return stop;
            }
            due = match overdue < CATCH_UP_MAX {
                true => due + period * (overdue + 1),
                false => self.shared.next_tick(self.journal.id),
            };
        }
    }

    /// Runs up to `count` ticks, commits them if that is due, and sends the last one's state.
    pub async fn tick(&mut self, due: Instant, count: u32) -> Result<TickTimes, Stop> {
        let mut clock = Stopwatch(due);
        let mut times = TickTimes { queue: clock.lap(), ..TickTimes::default() };
        let mut output = Output::default();
        for left in (0..count).rev() {
            let selection = match self.zone {
                Some(_) => self.select_in_zone(clock.0),
                None => self.selector.select(&self.inbox, &mut self.state.ledger, clock.0),
            };
            times.wait = times
                .wait
                .max(selection.oldest.map_or(Duration::ZERO, |at| due.saturating_duration_since(at)));
            output = self.step(selection, left == 0).await?;
            if output.summary.is_some()
                || self.is_zone_urgent()
                || self.is_logged() && self.uncommitted.bytes >= PENDING_BYTES
            {
                break;
            }
        }
        self.complete(output, count, clock, times).await
    }

    /// Commits `count` simulated ticks if that is due, and sends the last one's state.
    async fn complete(
        &mut self,
        mut output: Output,
        count: u32,
        mut clock: Stopwatch,
        mut times: TickTimes,
    ) -> Result<TickTimes, Stop> {
        times.simulate = clock.lap();
        times.serialise = Duration::from_nanos(output.serialise_nanos).min(times.simulate);
        times.simulate -= times.serialise;
        let overrun = self.overrun();
        let commits = output.summary.is_some() || overrun.is_some() || self.is_commit_due();
        if output.frame.is_none() && self.needs_view() {
            output.frame = Some(self.frame().await?);
        }
        let template = State { predicted: !commits, ..self.empty_state() };
        // The last state is never skipped, nor a durable one among predicted ones.
        let is_needed = output.summary.is_some() || overrun.is_some() || commits && self.ticks_per_commit > 1;
        let share = if is_needed || self.shared.game.is_event_driven {
            ALL_STATES
        } else {
            self.shared.state_share() * count
        };
        self.shared.stats.skipped_states.increment(self.selector.viewers.choose(share));
        let states = output.frame.map(|frame| self.selector.viewers.encode(frame, &template));
        let result = if commits { self.stage(output.hash, output.summary).await? } else { None };
        times.serialise += clock.lap();
        if self.has_paused() || commits {
            self.commit().await?;
        }
        times.commit = clock.lap();
        if let Some(result) = &result {
            self.selector.redirect_leavers(&(self.shared.game.winners)(&result.result.summary));
        }
        if commits || !self.is_logged() {
            self.reply(!commits);
        }
        self.send_states(clock.0, states.unwrap_or_default());
        times.send = clock.lap();
        match (result, overrun) {
            (Some(result), _) => Err(Stop::Finished(Box::new(result))),
            (None, Some(abort)) => Err(abort.into()),
            (None, None) => Ok(self.serve_inspections().await.map(|()| times)?),
        }
    }

    /// Returns whether the host has paused since the last call. Only a commit shows whether the match was taken over.
    fn has_paused(&mut self) -> bool {
        let pauses = self.shared.pauses.load(Ordering::Relaxed);
        std::mem::replace(&mut self.pauses, pauses) != pauses
    }

    fn is_logged(&self) -> bool {
        self.ticks_per_commit > 0
    }

    /// A closing zone runs only `left`.
    fn needs_view(&self) -> bool {
        !self.selector.viewers.is_empty()
            && self.journal.head.zone.as_ref().is_none_or(|zone| !zone.phase().is_closing_or_closed())
    }

    fn is_zone_urgent(&self) -> bool {
        self.zone.as_ref().is_some_and(|zone| zone.is_urgent)
    }

    async fn step(&mut self, selection: Selection, is_last: bool) -> Result<Output, Abort> {
        let _span = Span::child("simulate", Kind::Internal);
        let (Selection { entries, recorded, replies, .. }, tick) = (selection, self.state.ledger.tick + 1);
        // Mail that breaks the view must fail before it is committed.
        let has_suspect =
            self.zone.as_ref().is_some_and(|zone| !matches!(zone.suspect, None | Some(Suspect::Seat(_))));
        let view = has_suspect || is_last && self.needs_view();
        let hash = is_last && self.is_commit_tick(tick);
        let call = Call { entries, view, hash, date_ms: self.shared.now_ms(), ..Call::default() };
        let mut output = self.state.step(call, recorded).await?;
        for (reply, entry) in replies.into_iter().zip(output.entries.iter().skip(recorded)) {
            let explanation = output.explanations.get(&entry.seat).filter(|_| entry.code != 0);
            let body = explanation.map_or_else(|| entry.reply.clone(), |text| text.clone().into());
            let applied = Applied { tick, code: entry.code, reply: body, predicted: false };
            self.selector.held.push(Held::Input(reply, applied));
        }
        self.finish_zone_tick(&output);

        let (is_logged, pending) = (self.is_logged(), &mut self.uncommitted);
        pending.bytes += output.events.iter().map(Vec::len).sum::<usize>();
        for (index, body) in (0..).zip(output.events.drain(..)) {
            let named = output.event_players.get(&index);
            let account = named.or(output.event_accounts.get(index as usize)).cloned().unwrap_or_default();
            pending.events.push(StoredEvent { body, account, is_named: named.is_some() });
        }
        if is_logged && !output.entries.is_empty() {
            let logged = LoggedTick { tick, entries: std::mem::take(&mut output.entries) };
            pending.bytes += logged.encoded_len();
            pending.ticks.push(logged);
        }
        if pending.events.len() > UNLOGGED_EVENTS_MAX || pending.bytes > UNLOGGED_BYTES_MAX {
            let details =
                format!("the uncommitted events exceed {UNLOGGED_EVENTS_MAX} or {UNLOGGED_BYTES_MAX} bytes");
            return Err(AbortCause::Limit.because(details));
        }
        Ok(output)
    }

    fn is_commit_tick(&self, tick: u64) -> bool {
        self.is_logged() && tick >= self.journal.head.tick + self.ticks_per_commit
    }

    /// Events and the replies to anything but inputs do not wait for the next regular commit.
    fn is_commit_due(&self) -> bool {
        let Uncommitted { events, bytes, .. } = &self.uncommitted;
        let is_urgent = || self.selector.held.iter().any(|held| !matches!(held, Held::Input(..)));
        self.is_commit_tick(self.state.ledger.tick)
            || self.is_zone_urgent()
            || self.is_logged() && (!events.is_empty() || *bytes >= PENDING_BYTES || is_urgent())
    }

    /// Returns why the match may not continue, if it has run too long or without players.
    fn overrun(&mut self) -> Option<Abort> {
        if self.zone.is_some() {
            return None;
        }
        if self.selector.is_ended {
            return Some(AbortCause::Operator.because("an operator has ended it"));
        }
        let game = &self.shared.game;
        let tick = self.state.ledger.tick;
        if self.state.ledger.is_attended() {
            self.attended_tick = tick;
        }
        let abandon_after = game.abandon_after.unwrap_or(duration(self.shared.config.abandon_after));
        let is_abandoned = match game.is_event_driven {
            true => self.abandoned_ms().is_some_and(|at| self.state.elapsed_ms >= at),
            false => tick - self.attended_tick >= game.ticks(abandon_after).max(1),
        };
        if is_abandoned {
            return Some(
                AbortCause::Abandoned.because(format!("no player was connected for {abandon_after:?}")),
            );
        }
        let is_over = match game.is_event_driven {
            true => self.state.elapsed_ms >= millis(game.duration_max),
            false => tick >= game.ticks(game.duration_max),
        };
        is_over.then(|| AbortCause::Timeout.because(format!("it has run for {:?}", game.duration_max)))
    }

    /// Adds the uncommitted ticks to the next commit, with the result or with a snapshot that is due.
    async fn stage(
        &mut self,
        hash: Option<u64>,
        summary: Option<Vec<u8>>,
    ) -> Result<Option<StoredResult>, Abort> {
        let hash = match hash {
            Some(hash) => hash,
            None => self.state.hash().await?,
        };
        let is_periodic = summary.is_none() && self.is_logged();
        let snapshot = if is_periodic {
            self.snapshots.take_if_due(self.journal.id, &mut self.state).await?
        } else {
            None
        };
        self.append(hash);
        if is_periodic {
            self.snapshots.stage(&mut self.journal, snapshot);
        }
        Ok(summary.map(|summary| {
            let mut result = self.result("");
            result.result.summary = summary.into();
            self.journal.end(&mut result);
            result
        }))
    }

    fn append(&mut self, hash: u64) {
        let Uncommitted { ticks, events, .. } = std::mem::take(&mut self.uncommitted);
        let ledger = &self.state.ledger;
        self.journal.append(&LogSegment { ticks, last: ledger.tick, hash }, events);
        // Only a result needs the progress.
        if self.zone.is_some() {
            return;
        }

        self.journal.head.progress.clear();
        self.journal
            .head
            .progress
            .extend(ledger.seats.iter().flat_map(|it| [it.admission.session, it.processed]));
    }

    /// Returns a result as of the last staged tick.
    pub fn result(&self, aborted: &str) -> StoredResult {
        let accounts = self.state.ledger.seats.iter().map(|seat| &seat.admission.account);
        super::settle::result_of(&self.journal, aborted, self.public, accounts)
    }

    async fn commit(&mut self) -> Result<(), Deposed> {
        let _span = Span::child("commit", Kind::Client);
        self.shared.update_clock(&mut self.journal.head);
        self.journal.commit().await?;
        let events = self.journal.head.events;
        self.events.send_if_modified(|known| std::mem::replace(known, events) != events);
        self.snapshots.committed(self.journal.id);
        self.zone_committed();
        Ok(())
    }
}

struct Stopwatch(Instant);

impl Stopwatch {
    fn lap(&mut self) -> Duration {
        let now = Instant::now();
        now.saturating_duration_since(std::mem::replace(&mut self.0, now))
    }
}
