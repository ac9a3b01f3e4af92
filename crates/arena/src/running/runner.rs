//! The core of every tick: select, simulate, commit, and only then reply and send. A [`Driver`] decides when it runs, and
//! adds what its kind of match needs.

mod attend;
mod commit;
mod pace;
mod release;
mod send;
mod trace;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::TypeId;
use bytes::Bytes;
use node::trace::{Kind, Sampler, Span};
use tokio::sync::watch;
use tokio::time::Instant;
use wire::arena::message::{Applied, State};

use super::admission::{Held, Limits, Selection, Selector};
use super::snapshots::Snapshots;
use super::viewers::Viewers;
use crate::abort::{Abort, AbortCause};
use crate::shared::Shared;
use crate::shared::inbox::{Handover, Inbox, Member};
use crate::shared::load::ALL_STATES;
use crate::shared::slots::Turn;
use crate::simulation::audit::Audit;
use crate::simulation::loss::Position;
use crate::simulation::timing::Timing;
use crate::simulation::{Call, Output};
use crate::state::MatchState;
use crate::stats::TickTimes;
use crate::storage::journal::{Deposed, Journal};
use crate::storage::records::{Spec, StoredResult};
use attend::Attendance;
pub(crate) use commit::Commit;
use commit::Uncommitted;
pub(crate) use pace::Pace;

/// Why a match stops ticking.
pub(crate) enum Stop {
    /// The result is durable.
    Finished(Box<StoredResult>),
    Aborted(Abort),
    Released(Handover),
    Unloaded,
    /// Its driver has no work for it.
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

/// The steps of a tick that differ between the kinds of matches.
pub(crate) trait Driver: Send {
    fn select(&mut self, runner: &mut Runner, now: Instant) -> Selection;

    fn sight(&self, _runner: &Runner) -> Sight {
        Sight::ForViewers
    }

    /// Called after each simulated tick, before its state is encoded.
    fn simulated(&mut self, _runner: &mut Runner, _output: &Output) {}

    /// Returns whether the simulated ticks must commit before the next one runs.
    fn is_urgent(&self) -> bool {
        false
    }

    /// Returns why the match may not continue, if it has run too long or without players.
    fn overrun(&mut self, _runner: &Runner) -> Option<Abort> {
        None
    }

    fn commit(&self, runner: &Runner) -> Commit {
        if self.is_urgent() || runner.is_commit_due() { Commit::First } else { Commit::Later }
    }

    /// Returns whether the match will have a result, which lists the inputs of each seat.
    fn has_result(&self) -> bool {
        true
    }

    fn committed(&mut self, _runner: &mut Runner) {}

    /// Returns the percentage of the states that a viewer receives.
    fn state_share(&self, runner: &Runner) -> u32 {
        runner.shared.state_share()
    }

    /// Returns the clock that the states carry, if the ticks do not measure the time.
    fn elapsed_ms(&self, _runner: &Runner) -> u64 {
        0
    }
}

/// When the rules' view runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sight {
    ForViewers,
    Always,
    Never,
}

pub(crate) struct Runner {
    pub shared: Arc<Shared>,
    pub inbox: Arc<Inbox>,
    pub journal: Journal,
    pub state: MatchState,
    pub timing: Timing,
    pub selector: Selector,
    pub attendance: Attendance,
    pub snapshots: Snapshots,
    /// The part of the next tick in its slot's round.
    pub turn: Option<Turn>,
    /// 0 if only the result commits.
    pub ticks_per_commit: u64,
    /// The number of committed events.
    pub events: watch::Sender<u64>,
    uncommitted: Uncommitted,
    durable_tick: u64,
    /// The replies of the commit that has begun and not finished.
    committing: Option<Vec<Held>>,
    /// The replies that leave with the next state.
    committed: Vec<Held>,
    /// The one-off messages of the simulated ticks, which also leave with it.
    pushes: Vec<(Arc<Member>, TypeId, Bytes)>,
    /// The number of the ledger's external events that the rules have applied.
    applied_externals: usize,
    /// The same as of the last staged tick.
    kept_externals: usize,
    public: bool,
    /// [`Shared::pauses`] at the last tick.
    pauses: u64,
    sampler: Sampler,
    audit: Option<Audit>,
}

impl Runner {
    pub fn new(
        shared: &Arc<Shared>,
        inbox: &Arc<Inbox>,
        journal: Journal,
        state: MatchState,
        spec: &Spec,
    ) -> Self {
        let head = &journal.head;
        let timing = state.timing(shared.game.timing);
        let limits = Limits {
            epoch: head.epoch,
            tick_rate: if shared.game.is_event_driven { 0 } else { timing.tick_rate },
            spectators_max: shared.config.spectators_max as usize,
            may_drop: !shared.game.unloads() && (spec.hashes_random || shared.game.remote.is_some()),
        };

        inbox.with_packets(|packets| packets.set_leader(state.leader, head.tick));

        let audit = shared.env.audit();
        if let Some(audit) = &audit {
            let at = Position { match_id: journal.id, epoch: head.epoch, tick: head.tick };
            audit.losses().lock().note_opened(&shared.game, at, spec.ticks_per_commit.into());
        }

        Self {
            shared: shared.clone(),
            inbox: inbox.clone(),
            selector: Selector::new(limits, head.tick, Viewers::new(journal.id, shared.joins.clone())),
            attendance: Attendance::new(spec),
            snapshots: Snapshots::new(shared, head),
            turn: None,
            ticks_per_commit: spec.ticks_per_commit.into(),
            events: watch::Sender::new(head.events),
            uncommitted: Uncommitted::default(),
            durable_tick: head.tick,
            committing: None,
            committed: Vec::new(),
            pushes: Vec::new(),
            applied_externals: state.ledger.externals.len(),
            kept_externals: state.ledger.externals.len(),
            public: spec.public,
            pauses: shared.pauses.load(Ordering::Relaxed),
            sampler: Sampler::default(),
            audit,
            journal,
            state,
            timing,
        }
    }

    /// Runs up to `count` ticks, commits them if that is due, and sends the last one's state.
    pub async fn tick(
        &mut self,
        driver: &mut dyn Driver,
        due: Instant,
        count: u32,
    ) -> Result<TickTimes, Stop> {
        let mut clock = Stopwatch(due);
        let mut times = TickTimes { queue: clock.lap(), ..TickTimes::default() };
        let mut output = Output::default();

        for left in (0..count).rev() {
            let selection = driver.select(self, clock.0);
            let wait = selection.oldest.map_or(Duration::ZERO, |at| due.saturating_duration_since(at));
            times.wait = times.wait.max(wait);

            output = self.simulate(driver, selection, left == 0).await?;
            if output.summary.is_some() || driver.is_urgent() || self.is_segment_full() {
                break;
            }
        }
        self.complete(driver, output, count, clock, times).await
    }

    /// Runs one tick with entries that the driver has selected.
    pub async fn tick_once(
        &mut self,
        driver: &mut dyn Driver,
        selection: Selection,
        now: Instant,
    ) -> Result<TickTimes, Stop> {
        let queue = selection.oldest.map_or(Duration::ZERO, |at| now.saturating_duration_since(at));
        let span = self.sample_tick();
        let ticking = async {
            let output = self.simulate(driver, selection, true).await?;
            self.complete(driver, output, 1, Stopwatch(now), TickTimes { queue, ..TickTimes::default() })
                .await
        };
        match span {
            Some(span) => trace::traced(span, Box::pin(ticking)).await,
            None => ticking.await,
        }
    }

    async fn simulate(
        &mut self,
        driver: &mut dyn Driver,
        selection: Selection,
        is_last: bool,
    ) -> Result<Output, Abort> {
        let _span = Span::child("simulate", Kind::Internal);
        self.report_surplus(&selection);
        let Selection { entries, recorded, replies, .. } = selection;
        let tick = self.state.ledger.tick + 1;

        let view = driver.sight(self) == Sight::Always || is_last && self.needs_view(driver);
        let hash = is_last && self.is_commit_tick(tick);
        let call = Call {
            entries,
            view,
            hash,
            checks_rejections: self.shared.checks_rejections(),
            checks_deadlines: self.shared.checks_deadlines(),
            date_ms: self.shared.now_ms(),
            ..Call::default()
        };
        let mut output = self.state.step(call, recorded).await?;

        for (reply, entry) in replies.into_iter().zip(output.entries.iter().skip(recorded)) {
            let explanation =
                output.explanations.get(&entry.seat).filter(|_| entry.code != 0 && !entry.is_dropped);
            let body = explanation.map_or_else(|| entry.reply.clone(), |text| text.clone().into());
            let applied = Applied { tick, code: entry.code, reply: body, predicted: false };
            self.selector.held.push(Held::Input(reply, applied));
        }
        // A removed player gets them too.
        self.address_pushes(&output.pushes);
        output.removed.iter().for_each(|seat| self.selector.dismiss(&self.inbox, &self.state.ledger, *seat));
        driver.simulated(self, &output);

        let is_logged = self.is_logged();
        self.uncommitted.add(tick, &mut output, is_logged)?;
        self.count_externals(output.late_externals);
        Ok(output)
    }

    /// Notes which external events a result includes. The last `late` ones came after the rules had finished the match.
    fn count_externals(&mut self, late: u32) {
        self.applied_externals = self.state.ledger.externals.len().saturating_sub(late as usize);
        if !self.is_logged() {
            self.kept_externals = self.applied_externals;
        }

        // Their senders try again, and then get their answers from the result.
        if late > 0 {
            self.selector.held.retain(|held| !matches!(held, Held::Done(_)));
        }
    }

    /// Commits `count` simulated ticks if that is due, and sends the last one's state.
    async fn complete(
        &mut self,
        driver: &mut dyn Driver,
        mut output: Output,
        count: u32,
        mut clock: Stopwatch,
        mut times: TickTimes,
    ) -> Result<TickTimes, Stop> {
        times.simulate = clock.lap();
        times.serialise = Duration::from_nanos(output.serialise_nanos).min(times.simulate);
        times.simulate -= times.serialise;

        let overrun = self.overrun(driver);
        let is_last = output.summary.is_some() || overrun.is_some();
        let commit = self.choose_commit(driver, is_last).await?;
        let is_durable = commit == Commit::First;
        times.commit = clock.lap();

        if output.frame.is_none() && self.needs_view(driver) {
            output.frame = Some(self.frame().await?);
        }
        // The last state is never skipped, nor a durable one among predicted ones.
        let is_needed = is_last || is_durable && self.ticks_per_commit > 1;
        let share = if is_needed { ALL_STATES } else { driver.state_share(self) * count };
        self.shared.stats.skipped_states.increment(self.selector.viewers.choose(share));
        let template = State { predicted: !is_durable, ..self.empty_state() };
        let states = output.frame.map(|frame| self.selector.viewers.encode(frame, &template));

        let result = match commit {
            Commit::First | Commit::Overlapping => self.stage(driver, output.hash, output.summary).await?,
            Commit::Later => None,
        };
        times.serialise += clock.lap();

        if is_durable {
            self.commit(driver).await?;
        }
        times.commit += clock.lap();

        if let Some(result) = &result {
            self.selector.redirect_leavers(&(self.shared.game.winners)(&result.result.summary));
        }
        self.send(driver, clock.0, is_durable, states.unwrap_or_default());
        if commit == Commit::Overlapping {
            self.begin_commit().await;
        }
        self.turn = None;
        times.send = clock.lap();

        match (result, overrun) {
            (Some(result), _) => Err(Stop::Finished(Box::new(result))),
            (None, Some(abort)) => Err(abort.into()),
            (None, None) => Ok(self.serve_inspections().await.map(|()| times)?),
        }
    }

    fn overrun(&mut self, driver: &mut dyn Driver) -> Option<Abort> {
        match self.selector.is_ended && driver.has_result() {
            true => Some(AbortCause::Operator.because("an operator has ended it")),
            false => driver.overrun(self),
        }
    }

    fn needs_view(&self, driver: &dyn Driver) -> bool {
        !self.selector.viewers.is_empty() && driver.sight(self) != Sight::Never
    }

    /// Returns a result as of the last staged tick.
    pub fn result(&self, aborted: &str) -> StoredResult {
        let accounts = self.state.ledger.seats.iter().map(|seat| &seat.admission.account);
        let externals =
            self.state.ledger.externals.iter().take(self.kept_externals).map(|it| it.id).collect();
        StoredResult { externals, ..super::settle::result_of(&self.journal, aborted, self.public, accounts) }
    }
}

struct Stopwatch(Instant);

impl Stopwatch {
    fn lap(&mut self) -> Duration {
        let now = Instant::now();
        now.saturating_duration_since(std::mem::replace(&mut self.0, now))
    }
}
