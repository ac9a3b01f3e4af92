//! One room: translates the arena's calls for its worker, and moves the room between workers and versions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::arena::Seat;
use linkstead::crates::net::machine::simulator;
use linkstead::data::Data;
use linkstead::raw::{
    Boxed, RawMessage, RemoteCall, RemoteEntry, RemoteError, RemoteOrigin, RemoteOutput, RemotePush,
    RemoteRules, RemoteStart,
};
use prost::Message;

use super::pool::Applicant;
use super::profile;
use super::protocol::{self, Deadline, EntryKind, Init, Legacy, Reply, Request, Start, Tick};
use super::reports::Reports;
use super::version::Version;
use super::worker::{Death, Place};
use crate::matches::{Script, Setup};
use crate::program::Process;

/// A room with such ticks leaves the worker of the cheap ones.
const SLOW_TICK: Duration = Duration::from_millis(10);
/// Single ticks are slow while V8 compiles the rules or collects garbage.
const SLOW_IN_A_ROW: u32 = 5;
/// The ticks between two updates of a room's load.
const TICKS_PER_REVIEW: u32 = 32;

struct Room {
    process: Arc<Process>,
    version: Arc<Version>,
    key: u64,
    /// The parameters of each start. It has a state only before the first.
    start: Start,
    place: Option<Place>,
    /// A snapshot would lose the effects of `init`.
    has_ticked: bool,
    /// A move has failed, would leave the debugger, or would make a simulation depend on the real time.
    stays: bool,
    costs: Costs,
}

/// The time that a room's ticks have lately taken.
#[derive(Default)]
struct Costs {
    slow_in_a_row: u32,
    ticks: u32,
    total: Duration,
    last: Duration,
}

pub(super) fn create(start: RemoteStart) -> Result<Box<dyn RemoteRules>, RemoteError> {
    let unreadable = |error| RemoteError::Rules(format!("failed to decode a room: {error}"));
    let Setup { name, bytes: setup } = Setup::decode(&start.setup[..]).map_err(unreadable)?;

    let missing = || RemoteError::Rules(format!("the published code lacks the room {name}"));
    let version = start.data.as_ref().and_then(|data| Version::of(data.downcast_ref::<Data>()?));
    let version = version.filter(|it| it.program.matches.contains_key(&name)).ok_or_else(missing)?;
    let process = version.program.process.clone().ok_or_else(missing)?;

    let mut first = Start {
        name,
        tick_rate: start.tick_rate,
        rewind_ticks: start.rewind_ticks,
        seat_count: start.seats.len() as u32,
        start_ms: start.date_ms as f64,
        checks: version.program.is_development(),
        ..Start::default()
    };
    match start.origin {
        RemoteOrigin::Seed(seed) => {
            first.init =
                Some(Init { seed, setup, seats: start.seats.into_iter().map(describe_seat).collect() })
        }
        RemoteOrigin::Snapshot(snapshot) => first.snapshot = snapshot,
        RemoteOrigin::Earlier { game, tick, deadlines, views } => {
            let Script { state, random: seed, rolls, crypto_draws, .. } =
                Script::decode(&game[..]).map_err(unreadable)?;
            let deadlines = deadlines.into_iter().map(|(key, due_ms)| Deadline { key, due_ms }).collect();
            first.legacy = Some(Legacy { state, seed, rolls, crypto_draws, tick, deadlines, views });
        }
    }

    let is_inspected = process.workers.options.lock().inspect_port.is_some();
    Ok(Box::new(Room {
        process,
        version,
        key: start.key,
        has_ticked: first.init.is_none(),
        start: first,
        place: None,
        stays: is_inspected || simulator().is_some(),
        costs: Costs::default(),
    }))
}

impl RemoteRules for Room {
    fn call(&mut self, call: RemoteCall) -> Boxed<'_, Result<RemoteOutput, RemoteError>> {
        Box::pin(self.run(call))
    }

    fn profile(&self, duration: Duration) -> Option<Boxed<'static, Result<String, String>>> {
        let worker = self.place.as_ref()?.worker.clone();
        Some(Box::pin(profile::record(worker, self.version.clone(), duration)))
    }
}

impl Room {
    async fn run(&mut self, call: RemoteCall) -> Result<RemoteOutput, RemoteError> {
        let RemoteCall { tick, is_replay, is_earlier, view, snapshot, export } = call;
        if tick.is_some() && self.has_ticked {
            self.reload().await?;
            self.review().await?;
        }

        let entries = tick.map(|entries| entries.into_iter().map(describe_entry).collect::<Vec<_>>());
        let inputs = entries.iter().flatten().filter(|it| it.kind() == EntryKind::Input);
        let senders: Vec<_> = inputs.map(|it| it.seat).collect();
        let tick = entries.map(|entries| Tick { entries, is_replay, rounds: is_earlier });
        let is_tick = tick.is_some();

        let request = Request { tick, view, snapshot, export, ..Request::default() };
        let reply = match &self.place {
            Some(place) => place.call(request).await.map_err(|death| self.blame(place, &death))?,
            None => self.open(request).await?,
        };
        self.reports().write(&reply, self.process.workers.options.lock().is_test)?;

        if is_tick {
            self.has_ticked = true;
            self.costs.add(Duration::from_micros(reply.micros.into()));
        }
        Ok(self.output(reply, &senders))
    }

    async fn open(&mut self, request: Request) -> Result<Reply, RemoteError> {
        if let Some(saved) = self.saved_version() {
            self.version = saved;
            self.start.is_reloaded = true;
        }

        let start = Start { version: self.version.load.version, ..self.start.clone() };
        self.start = Start {
            init: None,
            snapshot: Default::default(),
            legacy: None,
            is_reloaded: false,
            ..start.clone()
        };
        let place = self.process.workers.place(self.applicant(&self.version));
        let started = place.start(Request { start: Some(Box::new(start)), ..request }, &self.version).await;

        let reply = started.map_err(|death| self.blame(&place, &death))?;
        self.place = Some(place);
        Ok(reply)
    }

    /// Returns the code that `dev` has built last, if that is new and can run this room.
    fn saved_version(&self) -> Option<Arc<Version>> {
        let saved = self.process.saved.lock().upgrade()?;
        let saved = Version::of(&saved).filter(|it| !Arc::ptr_eq(it, &self.version))?;
        let tick_rate = saved.program.matches.get(&self.start.name)?.tick_rate;
        (tick_rate == Some(self.start.tick_rate)).then_some(saved)
    }

    async fn reload(&mut self) -> Result<(), RemoteError> {
        let Some(saved) = self.saved_version() else { return Ok(()) };
        let place = self.process.workers.place(self.applicant(&saved));
        self.move_to(place, saved).await
    }

    /// Updates the room's load, and moves it if it delays others or is delayed.
    async fn review(&mut self) -> Result<(), RemoteError> {
        let is_due = self.costs.ticks >= TICKS_PER_REVIEW || self.costs.slow_in_a_row == SLOW_IN_A_ROW;
        let Some(current) = self.place.as_ref().filter(|_| is_due && !self.stays) else { return Ok(()) };

        let applicant = self.applicant(&self.version);
        self.costs = Costs { slow_in_a_row: self.costs.slow_in_a_row, ..Costs::default() };
        current.set_load(applicant.load);
        let Some(place) = self.process.workers.better_place(applicant, &current.worker) else {
            return Ok(());
        };

        // The other rooms of the worker must not leave for the same reason.
        current.set_load(0.0);
        match self.move_to(place, self.version.clone()).await {
            Err(RemoteError::Rules(cause)) => {
                tracing::warn!(
                    cause,
                    "failed to move a room to another Node process; it may delay other rooms"
                );
                self.stays = true;
                Ok(())
            }
            moved => moved,
        }
    }

    /// After a failure, the room is still in its earlier place.
    async fn move_to(&mut self, place: Place, version: Arc<Version>) -> Result<(), RemoteError> {
        let Some(current) = &self.place else { return Ok(()) };
        let saving = current.call(Request { snapshot: true, ..Request::default() });
        let saved = saving.await.map_err(|death| self.blame(current, &death))?;
        if let Some(failure) = saved.failure.or(saved.snapshot_error) {
            return Err(RemoteError::Rules(self.reports().describe(&failure)));
        }

        let start = Start {
            version: version.load.version,
            snapshot: saved.snapshot,
            is_reloaded: !Arc::ptr_eq(&version, &self.version),
            ..self.start.clone()
        };
        let starting = place.start(Request { start: Some(Box::new(start)), ..Request::default() }, &version);
        let started = starting.await.map_err(|death| self.blame(&place, &death))?;
        Reports { name: &self.start.name, program: &version.program }.write(&started, false)?;

        self.place = Some(place);
        self.version = version;
        Ok(())
    }

    fn applicant(&self, version: &Version) -> Applicant {
        let mean = self.costs.total / self.costs.ticks.max(1);
        let is_slow = self.costs.slow_in_a_row >= SLOW_IN_A_ROW;
        let cost = if is_slow { mean.max(self.costs.last) } else { mean };

        let load = cost.as_secs_f64() * f64::from(self.start.tick_rate);
        Applicant { key: self.key, version: version.load.version, load, is_slow }
    }

    fn blame(&self, place: &Place, death: &Death) -> RemoteError {
        self.process.workers.blame(self.key, &place.worker, death)
    }

    fn reports(&self) -> Reports<'_> {
        Reports { name: &self.start.name, program: &self.version.program }
    }

    /// `senders` has the seat of each input.
    fn output(&self, reply: Reply, senders: &[u32]) -> RemoteOutput {
        let reports = self.reports();
        let mut explanations = BTreeMap::new();
        let results = senders.iter().zip(reply.results);
        let results =
            results.map(|(seat, result)| reports.answer(*seat, result, &mut explanations)).collect();

        // The worker has checked that a module lists each of them.
        let program = &self.version.program;
        let pushes = reply.pushes.into_iter().filter_map(|push| {
            let (type_id, _) = program.push(&push.name).ok()?;
            Some(RemotePush { type_id: type_id.0, body: push.body, seats: push.viewers })
        });

        RemoteOutput {
            results,
            explanations,
            events: reply.events,
            summary: reply.summary,
            turn: reply.turn.map(|turn| turn.seats),
            removed: reply.removed,
            pushes: pushes.collect(),
            refuses_externals: !program.matches[&self.start.name].has("receive"),
            late_externals: reply.late_messages,
            view: reply.view,
            snapshot: reply.snapshot_error.map_or(Ok(reply.snapshot), |it| Err(reports.describe(&it))),
            state: reply.state,
            took: Duration::from_micros(reply.micros.into()),
        }
    }
}

impl Costs {
    fn add(&mut self, cost: Duration) {
        self.slow_in_a_row = if cost > SLOW_TICK { self.slow_in_a_row.saturating_add(1) } else { 0 };
        self.ticks = self.ticks.saturating_add(1);
        self.total += cost;
        self.last = cost;
    }
}

fn describe_entry(entry: RemoteEntry) -> protocol::Entry {
    let of =
        |kind: EntryKind, seat| protocol::Entry { kind: kind.into(), seat, ..protocol::Entry::default() };
    match entry {
        RemoteEntry::Input { seat, body, seen_tick, logged_code } => {
            protocol::Entry { body, seen_tick, logged_code, ..of(EntryKind::Input, seat) }
        }
        RemoteEntry::Connected { seat, filled } => {
            protocol::Entry { filled: filled.map(describe_seat), ..of(EntryKind::Connected, seat) }
        }
        RemoteEntry::Disconnected { seat } => of(EntryKind::Disconnected, seat),
        RemoteEntry::Left { seat } => of(EntryKind::Left, seat),
        RemoteEntry::External { body } => protocol::Entry { body, ..of(EntryKind::Message, 0) },
    }
}

fn describe_seat(seat: Seat) -> protocol::Seat {
    let payload = seat.payload::<RawMessage>().unwrap_or_default().bytes.to_vec();
    protocol::Seat { account: seat.account, team: seat.team, is_bot: seat.is_bot, payload }
}
