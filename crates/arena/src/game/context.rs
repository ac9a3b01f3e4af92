//! The context of a match's methods, and the part of it that snapshots store.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use prost::Message;
use ring::digest::{SHA256, digest};

use super::Match;
use super::zone::{Summary, ZoneEvent};
use crate::config::millis;
use crate::data::LoadedData;
use crate::view::{Frame, Viewer};

/// A deadline that sets itself again must not make an event-driven match spin.
pub(super) const DELAY_MIN_MS: u64 = 10;
/// The first byte of a turn among the stored events. No protobuf message starts with it.
const TURN_MARK: u8 = 0;

/// The part of the simulation's state that the framework owns.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct Counters {
    #[prost(uint64, tag = "1")]
    pub tick: u64,
    #[prost(fixed64, tag = "2")]
    pub random: u64,
    #[prost(uint32, tag = "3")]
    pub last_id: u32,
}

impl Counters {
    pub fn next_random(&mut self, is_hashed: bool) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        if !is_hashed {
            // SplitMix64, with which the logs of 1859de7 replay.
            return base::hash::mix(self.random);
        }

        let hash = digest(&SHA256, &self.random.to_le_bytes());
        u64::from_le_bytes(*hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
    }
}

/// The clock of an event-driven match, and the deadlines. While it is empty, it does not affect the state hash.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Timeline {
    #[prost(uint64, tag = "1")]
    pub elapsed_ms: u64,
    /// The time of each key.
    #[prost(btree_map = "uint32, uint64", tag = "2")]
    pub deadlines: BTreeMap<u32, u64>,
    /// The tick in which each seat of a zone got its player.
    #[prost(btree_map = "uint32, uint64", tag = "3")]
    pub visitors: BTreeMap<u32, u64>,
    /// The date of the last tick of a zone that has used it.
    #[prost(uint64, tag = "4")]
    pub date_ms: u64,
    /// The date of each key.
    #[prost(btree_map = "uint32, uint64", tag = "5")]
    pub dated_deadlines: BTreeMap<u32, u64>,
    /// The hash of the last summary since the zone has woken, and of its minute.
    #[prost(fixed64, tag = "6")]
    pub summary_hash: u64,
}

/// The clock, the random numbers, the ids and the output of a match. Its state is part of every snapshot.
pub struct Context<M: Match> {
    pub(crate) counters: Counters,
    pub(crate) timeline: Timeline,
    /// The views of the latest ticks, up to the one before the current.
    pub(crate) history: VecDeque<Frame>,
    pub(crate) seen_tick: Option<u64>,
    pub(crate) turn: Option<Vec<u32>>,
    pub(crate) events: Vec<M::Event>,
    /// The seat whose entry a zone is applying.
    pub(crate) actor: Option<u32>,
    /// The actor of each event.
    pub(crate) event_actors: Vec<Option<u32>>,
    /// The players that the rules have named, by the index of the event.
    pub(crate) event_players: BTreeMap<u32, String>,
    pub(crate) zone_events: VecDeque<ZoneEvent>,
    pub(crate) zone_summary: Option<Summary>,
    /// The date of a zone's current tick. The log has it only if the tick uses it.
    pub(crate) date_ms: u64,
    has_used_date: AtomicBool,
    pub(crate) summary: Option<M::Summary>,
    /// The first text of [`abort`](Self::abort).
    pub(crate) failure: Option<String>,
    pub(crate) data: Option<LoadedData>,
    /// The texts of [`explain_rejection`](Self::explain_rejection) in this tick, by seat.
    pub(crate) explanations: BTreeMap<u32, String>,
    /// The seats of [`remove_player`](Self::remove_player) in this tick.
    pub(crate) removed: Vec<u32>,
    pub(crate) log_edition: u32,
    pub(crate) is_replay: bool,
    /// The code of the input that a replay is applying.
    pub(crate) logged_code: Option<i32>,
    pub(crate) seat_count: u32,
    pub(crate) hashes_random: bool,
    tick_rate: u32,
}

impl<M: Match> Context<M> {
    pub(crate) fn new(counters: Counters, data: Option<LoadedData>, tick_rate: u32) -> Self {
        Self {
            counters,
            timeline: Timeline::default(),
            history: VecDeque::new(),
            seen_tick: None,
            turn: None,
            events: Vec::new(),
            actor: None,
            event_actors: Vec::new(),
            event_players: BTreeMap::new(),
            zone_events: VecDeque::new(),
            zone_summary: None,
            date_ms: 0,
            has_used_date: AtomicBool::new(false),
            summary: None,
            failure: None,
            data,
            explanations: BTreeMap::new(),
            removed: Vec::new(),
            log_edition: 0,
            is_replay: false,
            logged_code: None,
            seat_count: 0,
            hashes_random: false,
            tick_rate,
        }
    }

    pub(crate) fn use_date(&self) -> u64 {
        self.has_used_date.store(true, Ordering::Relaxed);
        self.date_ms
    }

    /// Adds the date to the state and returns it, if it was used since the last call.
    pub(crate) fn record_date(&mut self) -> Option<u64> {
        let date_ms = std::mem::take(self.has_used_date.get_mut()).then_some(self.date_ms)?;
        self.timeline.date_ms = date_ms;
        Some(date_ms)
    }

    /// Returns the match's data tables. Games use `linkstead::data::ContextExt`.
    #[doc(hidden)]
    pub fn loaded_data(&self) -> Option<&LoadedData> {
        self.data.as_ref()
    }

    /// Sends a text in place of the reply to a seat's rejected input. It is not logged, so a replay need not repeat it.
    #[doc(hidden)]
    pub fn explain_rejection(&mut self, seat: u32, text: &str) {
        self.explanations.insert(seat, text[..text.floor_char_boundary(1_024)].to_owned());
    }

    /// Returns 0 if a release up to 6bdb16a has logged this tick of an event-driven match.
    #[doc(hidden)]
    pub fn log_edition(&self) -> u32 {
        self.log_edition
    }

    /// Returns whether the same rules have completed this call before. A limit that depends on the build must not fail
    /// it now.
    #[doc(hidden)]
    pub fn is_replay(&self) -> bool {
        self.is_replay
    }

    /// Returns the code that the log has for the current input of a [replay](Self::is_replay); 0 if it was accepted.
    #[doc(hidden)]
    pub fn logged_code(&self) -> Option<i32> {
        self.logged_code
    }

    /// Returns the current tick: 0 in [`Match::init`], and then from 1.
    pub fn tick(&self) -> u64 {
        self.counters.tick
    }

    /// Returns the time since the start, in whole milliseconds. In an event-driven match it follows the game clock,
    /// also while the match is unloaded, but [not in downtime](Match::CLOCK_STOPS_IN_DOWNTIME). Otherwise
    /// it counts ticks.
    pub fn elapsed(&self) -> Duration {
        Duration::from_millis(match M::EVENT_DRIVEN {
            true => self.timeline.elapsed_ms,
            false => self.counters.tick * 1_000 / u64::from(self.tick_rate),
        })
    }

    /// Calls [`Match::deadline_passed`] after `delay`, which counts as at least 10 ms. It replaces the deadline with
    /// the same key. A match may have 1,024. A delay of more than 2 hours needs a longer [`Match::DURATION_MAX`].
    pub fn set_deadline(&mut self, key: u32, delay: Duration) {
        let due_ms = millis(self.elapsed()).saturating_add(millis(delay).max(DELAY_MIN_MS));
        self.timeline.dated_deadlines.remove(&key);
        self.timeline.deadlines.insert(key, due_ms);
    }

    /// Removes a deadline, and returns the time that it had left.
    pub fn cancel_deadline(&mut self, key: u32) -> Option<Duration> {
        if let Some(due_ms) = self.timeline.dated_deadlines.remove(&key) {
            return Some(Duration::from_millis(due_ms.saturating_sub(self.use_date())));
        }

        let due_ms = self.timeline.deadlines.remove(&key)?;
        Some(Duration::from_millis(due_ms).saturating_sub(self.elapsed()))
    }

    /// Starts a turn of these seats. After the commit, [`Hooks::on_turn`](crate::Hooks::on_turn) runs once for each
    /// of their players, and [`Allocation::turn`](crate::Allocation::turn) lists them. The last call of a tick counts.
    pub fn start_turn(&mut self, seats: impl IntoIterator<Item = u32>) {
        self.turn = Some(seats.into_iter().collect());
    }

    /// Returns the tick that the player saw when it made the current input, at most [`Match::REWIND_MAX`] ago.
    /// Outside [`Match::apply`], and for a client that names none, it is the previous tick.
    pub fn seen_tick(&self) -> u64 {
        self.seen_tick.unwrap_or(self.tick().saturating_sub(1))
    }

    /// Returns a viewer's entities after an earlier tick; none if that is more than [`Match::REWIND_MAX`] ago.
    pub fn entities_at(&self, tick: u64, viewer: Viewer) -> BTreeMap<u32, M::Entity> {
        let visible = self.frame_at(tick, viewer).into_iter().flat_map(|frame| frame.visible(viewer));
        visible.filter_map(|(id, bytes)| Some((id, M::Entity::decode(bytes).ok()?))).collect()
    }

    /// Returns one entity of [`entities_at`](Self::entities_at), without decoding the others.
    pub fn entity_at(&self, tick: u64, viewer: Viewer, id: u32) -> Option<M::Entity> {
        let (_, bytes) =
            self.frame_at(tick, viewer)?.visible_from(id, viewer).next().filter(|(it, _)| *it == id)?;
        M::Entity::decode(bytes).ok()
    }

    fn frame_at(&self, tick: u64, viewer: Viewer) -> Option<&Frame> {
        // In a zone, that was the view of the seat's previous player.
        if matches!(viewer, Viewer::Seat(seat) if self.timeline.visitors.get(&seat) > Some(&tick)) {
            return None;
        }

        let age = usize::try_from(self.tick().checked_sub(tick)?).ok()?;
        self.history.get(self.history.len().checked_sub(age)?)
    }

    /// Returns the next random number. It is a hash, so a number that players see reveals no other one. A match keeps
    /// its generator through all releases.
    pub fn random(&mut self) -> u64 {
        self.counters.next_random(self.hashes_random)
    }

    /// Returns a random number below `bound`, or 0 if that is 0.
    pub fn random_below(&mut self, bound: u32) -> u32 {
        ((u128::from(self.random()) * u128::from(bound)) >> 64) as u32
    }

    /// Returns a new id for an object, counting from 1.
    pub fn next_id(&mut self) -> u32 {
        self.counters.last_id = self.counters.last_id.wrapping_add(1);
        self.counters.last_id
    }

    /// Commits an event with this tick. [`Hooks::on_event`](crate::Hooks::on_event) then applies it exactly once. A
    /// tick may emit 256 events of 256 KiB in total.
    pub fn emit(&mut self, event: M::Event) {
        self.events.push(event);
        self.event_actors.push(self.actor);
    }

    /// Makes the player of a seat leave at the end of this tick, for good. [`Match::seat_changed`] then gets `Left`,
    /// so call it only for a seat that has a player. A zone uses `send_player` instead.
    pub fn remove_player(&mut self, seat: u32) {
        self.removed.push(seat);
    }

    /// Ends the match after this tick. Only the first call counts.
    pub fn finish(&mut self, summary: M::Summary) {
        self.summary.get_or_insert(summary);
    }

    /// Ends the match without a summary, as a panic does. Nothing of this tick commits, and operators see the text.
    pub fn abort(&mut self, cause: impl Into<String>) {
        self.failure.get_or_insert(cause.into());
    }

    /// Returns whether this tick has called [`abort`](Self::abort).
    #[doc(hidden)]
    pub fn is_aborted(&self) -> bool {
        self.failure.is_some()
    }
}

pub(crate) fn encode_turn(seats: &[u32]) -> Vec<u8> {
    [TURN_MARK].into_iter().chain(seats.iter().flat_map(|seat| seat.to_le_bytes())).collect()
}

/// Returns `None` for an event of the game.
pub(crate) fn decode_turn(event: &[u8]) -> Option<Vec<u32>> {
    Some(event.strip_prefix(&[TURN_MARK])?.as_chunks().0.iter().copied().map(u32::from_le_bytes).collect())
}
