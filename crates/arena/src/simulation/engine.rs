//! Calls the methods of a [`Match`], catches their panics and enforces the limits on their output.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use prost::Message;
use wire::arena::Refusal;
use wire::arena::message::INPUT_BYTES_MAX;

use super::timing::Timing;
use super::{Call, Output, Simulate};
use crate::abort::{Abort, AbortCause};
use crate::config::millis;
use crate::data::LoadedData;
use crate::game::zone::Zone;
use crate::game::{
    Context, Counters, DEFAULT_DURATION_MAX, Match, Rejection, SEATS_MAX, SeatChange, Timeline, encode_turn,
};
use crate::storage::records::{Entry, EntryKind, SeatSpec, Spec};
use crate::view::{Frame, View};

pub(super) const EVENTS_MAX: usize = 256;
pub(super) const EVENT_BYTES_MAX: usize = 256 * 1024;
const DEADLINES_MAX: usize = 1_024;
/// A large match takes more inputs per tick, whose log segment must still fit in a record.
const LARGE_MATCH_REPLY_BYTES_MAX: usize = 128;
const SUMMARY_BYTES_MAX: usize = 64 * 1024;
pub(super) const SNAPSHOT_BYTES_MAX: usize = 8 * 1024 * 1024;

type Tick<M> = fn(&mut M, &mut Context<M>, &mut Output, bool) -> Result<(), Abort>;

pub(crate) struct Engine<M: Match> {
    pub game: Option<M>,
    cx: Context<M>,
    timing: Timing,
    tick: Tick<M>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Saved {
    #[prost(message, required, tag = "1")]
    pub counters: Counters,
    #[prost(bytes = "vec", tag = "2")]
    pub game: Vec<u8>,
    #[prost(message, optional, tag = "3")]
    pub timeline: Option<Timeline>,
    #[prost(message, repeated, tag = "4")]
    pub history: Vec<Frame>,
}

impl<M: Match> Simulate for Engine<M> {
    fn set_data(&mut self, data: LoadedData) {
        self.cx.data = Some(data);
    }

    fn call(&mut self, call: Call) -> Result<Output, Abort> {
        catch_unwind(AssertUnwindSafe(|| self.run(call))).unwrap_or_else(|panic| {
            // The state may be inconsistent, so its destructor may panic too.
            let game = self.game.take();
            let _ = catch_unwind(AssertUnwindSafe(|| drop(game)));
            let text =
                panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
            Err(AbortCause::Panic.because(text.unwrap_or("a panic without a message")))
        })
    }
}

impl<M: Match> Engine<M> {
    pub const TIMING: Timing = Timing::new(M::TICK_RATE, M::REWIND_MAX, M::DURATION_MAX);

    pub fn new(data: Option<LoadedData>) -> Self {
        Self::with_timing(data, Self::TIMING)
    }

    pub fn with_timing(data: Option<LoadedData>, timing: Timing) -> Self {
        let cx = Context::new(Counters::default(), data, timing.tick_rate);
        Self { game: None, cx, timing, tick }
    }

    pub fn of_zone(data: Option<LoadedData>) -> Self
    where
        M: Zone,
    {
        Self { tick: super::zone::tick, ..Self::new(data) }
    }

    /// Returns an engine of the same kind and data, which has not started.
    pub fn replica(&self) -> Self {
        Self { tick: self.tick, ..Self::with_timing(self.cx.data.clone(), self.timing) }
    }

    fn run(&mut self, call: Call) -> Result<Output, Abort> {
        if let Some(spec) = &call.start {
            self.start(spec, &call)?;
        }
        let (Some(game), cx) = (&mut self.game, &mut self.cx) else {
            return Err(AbortCause::Panic.because("the match has not started, or has panicked before"));
        };
        check_failure(cx)?;

        let mut output = Output { entries: call.entries, ..Output::default() };
        if call.start.is_some() {
            self.timing.report(&mut output);
        }
        // Events of `init` commit with the first tick.
        if call.tick {
            if self.timing.rewind_ticks > 0 && cx.history.is_empty() {
                cx.history.push_back(view(game, cx)?);
            }
            cx.date_ms = call.date_ms;
            cx.is_replay = call.is_replay;
            // A deadline of `init` may pass in the first tick.
            if call.checks_deadlines && cx.tick() == 0 {
                check_deadlines(&cx.timeline, Duration::ZERO);
            }
            let ticked = (self.tick)(game, cx, &mut output, call.checks_rejections);
            check_failure(cx).and(ticked)?;
            if call.checks_deadlines {
                check_deadlines(&cx.timeline, cx.elapsed());
            }
        }
        let began = tokio::time::Instant::now();
        let extends_history = call.tick && self.timing.rewind_ticks > 0;
        if call.view || extends_history {
            output.frame = Some(view(game, cx)?);
        }
        if extends_history {
            cx.history.extend(if call.view { output.frame.clone() } else { output.frame.take() });
            cx.history.drain(..cx.history.len().saturating_sub(self.timing.rewind_ticks));
        }
        output.hash = call.hash.then(|| hash(game, cx));
        if call.snapshot {
            let timeline = Some(cx.timeline.clone()).filter(|it| *it != Timeline::default());
            let history: Vec<_> = cx.history.iter().cloned().collect();
            let saved = Saved { counters: cx.counters, game: game.snapshot(), timeline, history };
            match verify(game, &saved) {
                Ok(()) => output.snapshot = saved.encode_to_vec(),
                Err(why) => output.snapshot_error = Some(why),
            }
        }
        output.deadline_ms = cx.timeline.deadlines.values().min().copied();
        output.dated_deadline_ms = cx.timeline.dated_deadlines.values().min().copied();
        output.elapsed_ms = millis(cx.elapsed());
        output.tick = cx.tick();
        output.leader = game.leader();
        output.refuses_externals = game.refuses_externals(cx);
        output.serialise_nanos = u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        Ok(output)
    }

    fn start(&mut self, spec: &Spec, call: &Call) -> Result<(), Abort> {
        let mismatch =
            |what, why: String| AbortCause::HashMismatch.because(format!("failed to {what}: {why}"));
        self.timing = self.timing.of_version(self.cx.data.as_ref());
        self.cx = Context::new(Counters::default(), self.cx.data.take(), self.timing.tick_rate);
        self.cx.seat_count = spec.seats.len() as u32;
        self.cx.hashes_random = spec.hashes_random;
        if let Some(snapshot) = call.restore.as_deref() {
            let saved =
                Saved::decode(snapshot).map_err(|why| mismatch("read the snapshot", why.to_string()))?;
            self.cx.counters = saved.counters;
            self.cx.timeline = saved.timeline.unwrap_or_default();
            self.game = Some(match &call.migrate {
                // The history is dropped, because it has the entities of the old build.
                Some(build) => {
                    M::migrate(build, &saved.game).map_err(|why| mismatch("migrate the snapshot", why))?
                }
                None => {
                    self.cx.history = saved.history.into();
                    M::restore(&saved.game).map_err(|why| mismatch("restore the snapshot", why))?
                }
            });
            return Ok(());
        }
        let setup =
            M::Setup::decode(&spec.setup[..]).map_err(|why| mismatch("read the setup", why.to_string()))?;
        let seats: Vec<_> = spec.seats.iter().map(SeatSpec::describe).collect();
        self.cx.counters.random = spec.seed;
        self.cx.date_ms = spec.date_ms;
        self.cx.is_replay = call.is_replay;
        self.game =
            Some(M::init(&mut self.cx, setup, &seats).map_err(|why| mismatch("create the match", why))?);
        self.cx.record_date();
        Ok(())
    }
}

fn check_failure<M: Match>(cx: &Context<M>) -> Result<(), Abort> {
    cx.failure.as_ref().map_or(Ok(()), |cause| Err(AbortCause::Panic.because(cause)))
}

/// Panics if the default duration limit would abort the match before a deadline. A short test would not show that.
fn check_deadlines(timeline: &Timeline, elapsed: Duration) {
    for (key, due_ms) in &timeline.deadlines {
        let delay = Duration::from_millis(*due_ms).saturating_sub(elapsed);
        assert!(
            delay <= DEFAULT_DURATION_MAX,
            "deadline {key} is {delay:?} away, but by default a match is aborted after {DEFAULT_DURATION_MAX:?}; \
             raise `DURATION_MAX`, or `durationMax` in a script"
        );
    }
}

fn view<M: Match>(game: &M, cx: &Context<M>) -> Result<Frame, Abort> {
    let mut view =
        View::new(cx.timeline.visitors.last_key_value().map_or(cx.seat_count, |(last, _)| last + 1));
    game.view(&mut view);
    view.finish().map_err(|why| AbortCause::Limit.because(why))
}

fn hash<M: Match>(game: &M, cx: &Context<M>) -> u64 {
    let Counters { tick, random, last_id } = cx.counters;
    let numbers = [game.hash(), tick, random, last_id.into()].map(u64::to_le_bytes);
    // A host of 1859de7 then finds a mismatch, and leaves the match in place of continuing with its own generator.
    let generator: &[u8] = if cx.hashes_random { b"sha256" } else { b"" };
    base::hash::bytes(&[numbers.as_flattened(), &cx.timeline.encode_to_vec(), generator].concat())
}

fn tick<M: Match>(
    game: &mut M,
    cx: &mut Context<M>,
    output: &mut Output,
    checks_rejections: bool,
) -> Result<(), Abort> {
    cx.counters.tick += 1;
    if let Some(time) = output.entries.last().filter(|entry| entry.kind() == EntryKind::Time) {
        cx.timeline.elapsed_ms = time.sequence;
        cx.log_edition = time.seat;
    }
    let was_open = cx.summary.is_none();
    fire_deadlines(game, cx);
    let is_too_late = was_open && cx.summary.is_some();
    for entry in &mut output.entries {
        if is_too_late && entry.kind() == EntryKind::Input && !entry.is_dropped {
            entry.code = Refusal::Ended as i32;
            continue;
        }
        if M::SKIPS_LATE_EXTERNALS && entry.kind() == EntryKind::External && cx.summary.is_some() {
            output.late_externals += 1;
            continue;
        }
        apply_checked(game, cx, entry, checks_rejections)?;
    }
    game.tick(cx);

    while !cx.removed.is_empty() {
        let seat = cx.removed.remove(0);
        if seat < cx.seat_count && !output.removed.contains(&seat) {
            output.removed.push(seat);
            game.seat_changed(cx, seat, SeatChange::Left);
        }
    }
    collect(cx, output)
}

/// Applies an entry. With `checks_rejections`, it panics if a rejected input has changed anything, which also fails a
/// simulation.
pub(super) fn apply_checked<M: Match>(
    game: &mut M,
    cx: &mut Context<M>,
    entry: &mut Entry,
    checks_rejections: bool,
) -> Result<(), Abort> {
    if entry.is_dropped {
        return Ok(());
    }
    if !checks_rejections || entry.kind() != EntryKind::Input {
        return apply(game, cx, entry);
    }

    let effects = |game: &M, cx: &Context<M>| {
        let actions = cx.events.len() + cx.zone_events.len() + cx.removed.len();
        (hash(game, cx), actions, cx.summary.is_some(), cx.turn.clone())
    };

    let before = effects(game, cx);
    apply(game, cx, entry)?;
    assert!(
        entry.code == 0 || before == effects(game, cx),
        "at tick {}, seat {} was rejected with code {} after its input had changed the match; validate first in `{}::apply`",
        cx.tick(),
        entry.seat,
        entry.code,
        M::NAME
    );
    Ok(())
}

/// Moves the events and the summary of a tick to its output.
pub(super) fn collect<M: Match>(cx: &mut Context<M>, output: &mut Output) -> Result<(), Abort> {
    if !cx.zone_events.is_empty() {
        return Err(AbortCause::Limit.because("only a zone sends players and messages; use `Builder::zones`"));
    }

    if !cx.removed.is_empty() {
        return Err(AbortCause::Limit.because("a zone cannot use `remove_player`; use `send_player`"));
    }

    output.events = cx.events.drain(..).map(|event| event.encode_to_vec()).collect();
    cx.event_actors.clear();
    cx.event_players.clear();
    output.explanations = std::mem::take(&mut cx.explanations);
    output.summary = cx.summary.take().map(|summary| summary.encode_to_vec());
    let deadlines = cx.timeline.deadlines.len() + cx.timeline.dated_deadlines.len();
    within("the number of deadlines", deadlines, DEADLINES_MAX)?;
    check_effects(output, cx.turn.take())
}

/// Adds a turn to the events of a tick, and checks their limits and that of the summary.
pub(super) fn check_effects(output: &mut Output, turn: Option<Vec<u32>>) -> Result<(), Abort> {
    within("the number of events of a tick", output.events.len(), EVENTS_MAX)?;
    output.events.extend(turn.filter(|_| output.summary.is_none()).map(|seats| encode_turn(&seats)));
    within("the size of a tick's events", output.events.iter().map(Vec::len).sum(), EVENT_BYTES_MAX)?;
    within("the size of the summary", output.summary.as_ref().map_or(0, Vec::len), SUMMARY_BYTES_MAX)
}

/// Fires the passed deadlines in the order of their times. One that is set meanwhile is in the future.
pub(super) fn fire_deadlines<M: Match>(game: &mut M, cx: &mut Context<M>) {
    let now_ms = millis(cx.elapsed());
    while let Some((due_ms, key)) = cx.timeline.deadlines.iter().map(|(key, due_ms)| (*due_ms, *key)).min()
        && due_ms <= now_ms
        && cx.summary.is_none()
    {
        cx.timeline.deadlines.remove(&key);
        game.deadline_passed(cx, key);
    }
}

fn apply<M: Match>(game: &mut M, cx: &mut Context<M>, entry: &mut Entry) -> Result<(), Abort> {
    match entry.kind() {
        EntryKind::Input => {
            let oldest = cx.tick() - cx.history.len() as u64;
            let clamped = (entry.seen_tick > 0 && !cx.history.is_empty())
                .then(|| entry.seen_tick.clamp(oldest, cx.tick() - 1));
            cx.seen_tick = clamped;
            entry.seen_tick = clamped.unwrap_or(0);
            cx.logged_code = cx.is_replay.then_some(entry.code);
            let input =
                M::Input::decode(entry.body.clone()).map_err(|_| Rejection::from(Refusal::InputInvalid));
            (entry.code, entry.reply) = match input.and_then(|input| game.apply(cx, entry.seat, input)) {
                Ok(reply) => (0, reply.encode_to_vec().into()),
                Err(rejection) => (rejection.code(), Default::default()),
            };
            cx.seen_tick = None;
            cx.logged_code = None;
            let max = if M::SEATS_MAX > SEATS_MAX { LARGE_MATCH_REPLY_BYTES_MAX } else { INPUT_BYTES_MAX };
            within("the size of a reply", entry.reply.len(), max)?;
        }
        EntryKind::Connect => {
            if let Some(seat) = SeatSpec::decode(&entry.body[..]).ok().filter(|seat| !seat.is_open()) {
                game.seat_filled(cx, entry.seat, &seat.describe());
            }
            let account = entry.admission.as_ref().map_or("", |admission| &admission.account);
            game.seat_changed(cx, entry.seat, SeatChange::Connected(account));
        }
        EntryKind::Time => {}
        EntryKind::Disconnect => game.seat_changed(cx, entry.seat, SeatChange::Disconnected),
        EntryKind::Leave => game.seat_changed(cx, entry.seat, SeatChange::Left),
        EntryKind::External => match M::External::decode(entry.body.clone()) {
            Ok(event) => game.external(cx, event),
            Err(_) => entry.code = Refusal::InputInvalid as i32,
        },
        EntryKind::Cancel => game.cancelled(cx),
        EntryKind::Lobby => game.lobby_started(cx, entry.seat),
        kind => return Err(AbortCause::HashMismatch.because(format!("only a zone has the entry {kind:?}"))),
    }
    Ok(())
}

/// Checks that a snapshot restores to the same state, before the log that it replaces is truncated.
fn verify<M: Match>(game: &M, saved: &Saved) -> Result<(), String> {
    let size = saved.game.len() + saved.history.iter().map(Message::encoded_len).sum::<usize>();
    within("its size", size, SNAPSHOT_BYTES_MAX).map_err(|abort| abort.details)?;
    let restored = M::restore(&saved.game).map_err(|why| format!("`restore` failed: {why}"))?;
    match restored.hash() == game.hash() {
        true => Ok(()),
        false => Err("the restored state has another hash".to_owned()),
    }
}

pub(crate) fn within(what: &str, value: usize, max: usize) -> Result<(), Abort> {
    match value <= max {
        true => Ok(()),
        false => Err(AbortCause::Limit.because(format!("{what} is {value}; the limit is {max}"))),
    }
}
