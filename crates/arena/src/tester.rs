//! Runs a match without a cluster, and checks at every tick that it is deterministic.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use net::machine::START;
use prost::Message;
use tables::Record;

use crate::abort::Abort;
use crate::allocation::request::MatchRequest;
use crate::config::{millis, unix_millis};
use crate::data::LoadedData;
use crate::game::zone::{
    Crossing, CrossingCause, PAYLOAD_BYTES_MAX, RawCrossing, Summary, Zone, ZoneEventKind,
};
use crate::game::{DEFAULT_DURATION_MAX, Match, decode_turn};
use crate::running::admission::connect;
use crate::simulation::engine::{Engine, within};
use crate::simulation::{Call, Output, Simulate};
use crate::storage::records::{Admission, Entry, EntryKind, SeatSpec, Spec};
use crate::view::{Scene, Viewer};

/// A failure of a match under test. It prints as its message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
#[non_exhaustive]
pub struct TestError(String);

impl From<Abort> for TestError {
    fn from(abort: Abort) -> Self {
        Self(format!("the match would be aborted: {abort}"))
    }
}

/// Drives a match tick by tick, in a unit test.
///
/// Each tick also runs on a replica that replays from the start, and on one that is restored from its snapshot before
/// every tick. A tick fails if their hashes, replies, events or views differ. This finds state that the snapshot
/// omits, and any use of clocks, hash map order or other randomness.
pub struct MatchTester<M: Match> {
    spec: Spec,
    /// The accounts in the seats of a zone during the last tick.
    visitors: BTreeMap<u32, String>,
    engine: Engine<M>,
    replayed: Engine<M>,
    checks_deadlines: bool,
    snapshot: Vec<u8>,
    entries: Vec<Entry>,
    tick: u64,
    last: Output,
    scene: Scene,
    events: Vec<M::Event>,
    turn: Vec<u32>,
    clock: Duration,
    /// The date of a zone's last tick, plus the time by which the test has advanced it since.
    date: SystemTime,
    zone_summary: Option<Summary>,
}

impl<M: Match> MatchTester<M> {
    /// Starts the match of a request, with seed 0 unless it has one. Its players connect in the first tick.
    ///
    /// # Errors
    ///
    /// Fails if the request is invalid or [`Match::init`] fails.
    pub fn new(request: &MatchRequest<M>) -> Result<Self, TestError> {
        Self::start(request, None)
    }

    /// Like [`new`](Self::new), for rules that read data tables. `data` is a `linkstead::data::Data`.
    ///
    /// # Errors
    ///
    /// As [`new`](Self::new).
    pub fn with_data(request: &MatchRequest<M>, data: impl Any + Send + Sync) -> Result<Self, TestError> {
        Self::start(request, Some(Arc::new(data)))
    }

    fn start(request: &MatchRequest<M>, data: Option<LoadedData>) -> Result<Self, TestError> {
        request.erased.check(M::SEATS_MAX).map_err(|error| TestError(error.to_string()))?;
        let spec = Spec { seed: request.erased.seed.unwrap_or_default(), ..request.erased.spec.clone() };
        let mut tester = Self::with_engine(spec, Engine::new(data))?;
        tester.checks_deadlines = M::DURATION_MAX == DEFAULT_DURATION_MAX;
        Ok(tester)
    }

    fn with_engine(spec: Spec, mut engine: Engine<M>) -> Result<Self, TestError> {
        let spec = Spec { hashes_random: true, ..spec };
        let start = Call { start: Some(Box::new(spec.clone())), ..Call::default() };
        let mut replayed = engine.replica();
        engine.call(start.clone())?;
        replayed.call(start)?;
        let mut tester = Self {
            spec: spec.clone(),
            visitors: BTreeMap::new(),
            engine,
            replayed,
            checks_deadlines: false,
            snapshot: Vec::new(),
            entries: Vec::new(),
            tick: 0,
            last: Output::default(),
            scene: Scene::default(),
            events: Vec::new(),
            turn: Vec::new(),
            clock: Duration::ZERO,
            date: SystemTime::UNIX_EPOCH + START,
            zone_summary: None,
        };
        for (seat, it) in (0..).zip(&spec.seats).filter(|(_, seat)| !seat.account.is_empty()) {
            tester.connect(seat, &it.account);
        }
        Ok(tester)
    }

    /// Adds an input to the next tick.
    pub fn input(&mut self, seat: u32, input: &M::Input) {
        self.input_seen(seat, input, 0);
    }

    /// Adds the input of a player that [saw](crate::Context::seen_tick) an earlier tick.
    pub fn input_seen(&mut self, seat: u32, input: &M::Input, seen_tick: u64) {
        self.entries.push(Entry {
            body: input.encode_to_vec().into(),
            seen_tick,
            ..Entry::new(EntryKind::Input, seat)
        });
    }

    /// Moves the clock of an event-driven match, or the date of a zone. The next tick fires the deadlines that have passed.
    pub fn advance(&mut self, time: Duration) {
        self.date = self.date.checked_add(time).unwrap_or(self.date);
        self.clock = self.clock.saturating_add(time);
    }

    /// Gives a seat to a new player with this payload, and connects it in the next tick.
    pub fn fill_seat(&mut self, seat: u32, account: &str, payload: &impl Message) {
        let open = self.spec.seats.get(seat as usize).cloned().unwrap_or_default();
        let filled = SeatSpec { account: account.to_owned(), choice: payload.encode_to_vec(), ..open };
        let admission = Admission { account: account.to_owned(), ..Admission::default() };
        self.entries.push(Entry { body: filled.encode_to_vec().into(), ..connect(seat, admission) });
    }

    /// Adds an external event to the next tick.
    pub fn external(&mut self, event: &M::External) {
        // Only a zone starts without seats.
        let kind = if self.spec.seats.is_empty() { EntryKind::Message } else { EntryKind::External };
        self.entries.push(Entry { body: event.encode_to_vec().into(), ..Entry::new(kind, 0) });
    }

    /// Connects a player in the next tick.
    pub fn connect(&mut self, seat: u32, account: &str) {
        self.entries.push(connect(seat, Admission { account: account.to_owned(), ..Admission::default() }));
    }

    /// Disconnects a player in the next tick.
    pub fn disconnect(&mut self, seat: u32) {
        self.entries.push(Entry::new(EntryKind::Disconnect, seat));
    }

    /// Makes a player leave in the next tick.
    pub fn leave(&mut self, seat: u32) {
        self.entries.push(Entry::new(EntryKind::Leave, seat));
    }

    /// Cancels the allocation in the next tick.
    pub fn cancel(&mut self) {
        self.entries.push(Entry::new(EntryKind::Cancel, 0));
    }

    /// Runs one tick. Returns the reply or the rejection code of each of its inputs.
    ///
    /// # Errors
    ///
    /// Fails if the match has finished, panics, exceeds a limit or is not deterministic, or if a rejected input has
    /// changed the state, drawn a random number or emitted an event.
    pub fn tick(&mut self) -> Result<Vec<Result<M::Reply, i32>>, TestError> {
        if self.last.summary.is_some() {
            return Err(TestError(format!("the match has finished at tick {}", self.tick)));
        }
        self.tick += 1;
        if M::EVENT_DRIVEN {
            self.entries.push(Entry::time(millis(self.clock)));
        }
        self.seat_visitors()?;
        self.date += Duration::from_secs(1) / M::TICK_RATE;
        let call = Call {
            date_ms: unix_millis(self.date),
            entries: std::mem::take(&mut self.entries),
            tick: true,
            view: true,
            hash: true,
            ..Call::default()
        };
        let checked =
            Call { checks_rejections: true, checks_deadlines: self.checks_deadlines, ..call.clone() };
        self.last = self.engine.call(checked)?;
        for event in &self.last.zone_events {
            self.zone_summary = event.summary.clone().or(self.zone_summary.take());
            within("the size of a payload", event.oversize as usize, PAYLOAD_BYTES_MAX)
                .map_err(|it| TestError(it.details))?;
        }
        let replayed = self.replayed.call(call.clone())?;
        self.compare(
            &replayed,
            "a replay of the same inputs",
            "take time and randomness only from the context",
        )?;
        let (start, restore) = (Some(Box::new(self.spec.clone())), std::mem::take(&mut self.snapshot));
        let restore = (self.tick > 1).then(|| restore.into());
        let restored = self.engine.replica().call(Call { start, restore, snapshot: true, ..call })?;
        self.compare(
            &restored,
            "a restored snapshot",
            "put all state that affects later ticks into the snapshot",
        )?;
        if let Some(why) = restored.snapshot_error {
            return Err(TestError(format!("the snapshot of tick {} is unusable: {why}", self.tick)));
        }
        self.snapshot = restored.snapshot;
        for event in &self.last.events {
            match decode_turn(event) {
                Some(seats) => self.turn = seats,
                None => self.events.extend(M::Event::decode(&event[..])),
            }
        }
        let viewers = (0..self.spec.seats.len() as u32)
            .chain(self.visitors.keys().copied())
            .map(Viewer::Seat)
            .chain([Viewer::Spectator]);
        self.scene = Scene::new(self.last.frame.take().unwrap_or_default(), viewers, &self.scene);
        let inputs = self.last.entries.iter().filter(|entry| entry.kind() == EntryKind::Input);
        let reply = |entry: &Entry| match entry.code {
            0 => Ok(M::Reply::decode(&entry.reply[..]).unwrap_or_default()),
            code => Err(code),
        };
        Ok(inputs.map(reply).collect())
    }

    /// Frees the seats that were left in the last tick, and fills those of the next.
    fn seat_visitors(&mut self) -> Result<(), TestError> {
        for event in self.last.zone_events.iter().filter(|event| event.kind() == ZoneEventKind::Departure) {
            self.visitors.remove(&event.seat);
        }

        for entry in self.entries.iter().filter(|entry| entry.kind() == EntryKind::Arrive) {
            let account = RawCrossing::decode(&entry.body[..]).unwrap_or_default().account;
            if let Some(other) = self.visitors.insert(entry.seat, account) {
                return Err(TestError(format!(
                    "{other:?} has seat {} until the tick after its exit",
                    entry.seat
                )));
            }
        }
        Ok(())
    }

    fn compare(&self, other: &Output, replica: &str, remedy: &str) -> Result<(), TestError> {
        let differences = [
            ("state hash", other.hash != self.last.hash),
            ("replies", other.entries != self.last.entries),
            ("events", other.events != self.last.events || other.zone_events != self.last.zone_events),
            ("summary", other.summary != self.last.summary),
            ("view", other.frame != self.last.frame),
        ];
        match differences.iter().find(|(_, differs)| *differs) {
            Some((what, _)) => {
                Err(TestError(format!("at tick {}, {replica} differs in its {what}; {remedy}", self.tick)))
            }
            None => Ok(()),
        }
    }

    /// Returns the game's state, or `None` after a panic.
    pub fn game(&self) -> Option<&M> {
        self.engine.game.as_ref()
    }

    /// Returns the entities that a viewer saw in the last tick.
    pub fn view(&self, viewer: Viewer) -> BTreeMap<u32, M::Entity> {
        self.scene
            .visible(viewer)
            .map(|(id, bytes)| (id, M::Entity::decode(bytes).unwrap_or_default()))
            .collect()
    }

    /// Returns the seats of the last [turn](crate::Context::start_turn).
    pub fn turn(&self) -> &[u32] {
        &self.turn
    }

    /// Returns all events so far.
    pub fn events(&self) -> &[M::Event] {
        &self.events
    }

    /// Returns the summary once the match has finished.
    pub fn summary(&self) -> Option<M::Summary> {
        self.last.summary.as_ref().and_then(|summary| M::Summary::decode(&summary[..]).ok())
    }
}

impl<Z: Zone> MatchTester<Z> {
    /// Starts an empty zone, with seed 0, at noon of 1 June 2026, UTC. Inputs with a price count as paid.
    ///
    /// # Errors
    ///
    /// Fails if the zone has no [layout](Zone::layout), or [`Match::init`] fails.
    pub fn zone(name: &str) -> Result<Self, TestError> {
        Self::zone_with_data(name, ())
    }

    /// Like [`zone`](Self::zone), for rules that read data tables. `data` is a `linkstead::data::Data`.
    ///
    /// # Errors
    ///
    /// As [`zone`](Self::zone).
    pub fn zone_with_data(name: &str, data: impl Any + Send + Sync) -> Result<Self, TestError> {
        if Z::layout(name).is_none() {
            return Err(TestError(format!("there is no zone {name:?}")));
        }

        let spec = Spec { setup: name.to_owned().encode_to_vec(), date_ms: millis(START), ..Spec::default() };
        Self::with_engine(spec, Engine::of_zone(Some(Arc::new(data))))
    }

    /// Logs a player in to a free seat, and connects it in the next tick.
    pub fn enter(&mut self, seat: u32, account: &str, payload: &Z::Payload) {
        self.enter_from("", seat, account, payload);
    }

    /// Like [`enter`](Self::enter), for a player that another zone has sent.
    pub fn enter_from(&mut self, zone: &str, seat: u32, account: &str, payload: &Z::Payload) {
        let crossing = RawCrossing {
            account: account.to_owned(),
            from: zone.to_owned(),
            to: self.zone_name(),
            cause: if zone.is_empty() { CrossingCause::Login } else { CrossingCause::Rules }.into(),
            payload: payload.encode_to_vec(),
        };

        self.entries
            .push(Entry { body: crossing.encode_to_vec().into(), ..Entry::new(EntryKind::Arrive, seat) });
        self.connect(seat, account);
    }

    /// Returns the last [summary](crate::Context::set_summary), if it is an `R`.
    pub fn zone_summary<R: Record>(&self) -> Option<R> {
        R::decode(&self.zone_summary.as_ref().filter(|summary| summary.table == R::ID.0)?.record[..]).ok()
    }

    /// Advances the date, and calls [`Zone::woke`] in the next tick.
    pub fn wake(&mut self, slept: Duration) {
        self.advance(slept);
        self.entries.push(Entry { sequence: millis(slept), ..Entry::new(EntryKind::Wake, 0) });
    }

    /// Returns the players that have left or were refused in the last tick.
    pub fn departures(&self) -> Vec<Crossing<Z>> {
        let departures =
            self.last.zone_events.iter().filter(|event| event.kind() == ZoneEventKind::Departure);
        let crossings = departures.map(|event| Crossing {
            account: self.visitors.get(&event.seat).cloned().unwrap_or_default(),
            from: self.zone_name(),
            to: event.to.clone(),
            cause: event.cause(),
            payload: Z::Payload::decode(&event.body[..]).unwrap_or_default(),
        });
        crossings.collect()
    }

    /// Returns the messages of the last tick, each with the name of its zone.
    pub fn messages(&self) -> Vec<(String, Z::External)> {
        let messages = self.last.zone_events.iter().filter(|event| event.kind() == ZoneEventKind::Message);
        messages.map(|it| (it.to.clone(), Z::External::decode(&it.body[..]).unwrap_or_default())).collect()
    }

    fn zone_name(&self) -> String {
        String::decode(&self.spec.setup[..]).unwrap_or_default()
    }
}
