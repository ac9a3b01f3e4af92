//! The part of a head that only zones have, and the creation and removal of a zone's data.

use bytes::Bytes;
use prost::Message;
use tables::BackendError;
use tables::backend::{ConditionalWrite, RecordWrite};

use super::records::{Head, Spec};
use super::{DATA, EXPIRIES, MatchStore, Part, StoredHead, UNLOADED, WAKEUPS, seal};
use crate::game::zone::shorten;

/// The wake time of a sleeping zone that only its mail wakes.
pub(crate) const NEVER: u64 = u64::MAX;

/// The progress of a zone, and the work that its next tick must do.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ZoneHead {
    #[prost(string, tag = "1")]
    pub name: String,
    /// The number of the last applied mail.
    #[prost(uint64, tag = "2")]
    pub received: u64,
    /// With the next field, figures for operators.
    #[prost(uint32, tag = "3")]
    pub players: u32,
    #[prost(uint64, tag = "4")]
    pub tick_us: u64,
    /// When it was unloaded, by the game clock, until the rules have learnt it; otherwise 0.
    #[prost(uint64, tag = "5")]
    pub slept_at_ms: u64,
    /// The number of events up to the published snapshot.
    #[prost(uint64, tag = "6")]
    pub snapshot_events: u64,
    /// The number of the last event whose record is removed.
    #[prost(uint64, tag = "7")]
    pub removed_events: u64,
    /// The hash of the data tables that the rules have last seen.
    #[prost(string, tag = "8")]
    pub data_seen: String,
    /// That of a version which it has failed to adopt.
    #[prost(string, tag = "9")]
    pub data_refused: String,
    /// With the next field, its recent failures.
    #[prost(uint32, tag = "10")]
    pub failures: u32,
    #[prost(uint64, tag = "11")]
    pub failed_at_ms: u64,
    /// With the fields 15 and 16, the stored form of its [`Phase`].
    #[prost(bool, tag = "12")]
    must_restart: bool,
    /// Each mail up to this number gets a tick of its own.
    #[prost(uint64, tag = "13")]
    pub suspect_mail: u64,
    /// The mail that has failed in such a tick, and that the rules do not get again.
    #[prost(uint64, tag = "14")]
    pub failed_mail: u64,
    #[prost(bool, tag = "15")]
    must_evict: bool,
    #[prost(bool, tag = "16")]
    is_closing: bool,
    /// The failure for which it closes, or empty.
    #[prost(string, tag = "17")]
    pub failure: String,
    /// It replaces a head that failed its checksum, so only a reset helps.
    #[prost(bool, tag = "18")]
    pub is_damaged: bool,
    /// The size of its latest snapshot.
    #[prost(uint64, tag = "19")]
    pub snapshot_bytes: u64,
    /// After a failed eviction, each seat from this one on gets a tick of its own, so that the others keep their payloads.
    #[prost(uint32, optional, tag = "20")]
    pub next_evicted: Option<u32>,
    /// The earliest date for which the rules have set a deadline.
    #[prost(uint64, optional, tag = "21")]
    pub deadline_ms: Option<u64>,
    /// Its consecutive unloads without a snapshot.
    #[prost(uint32, tag = "22")]
    pub snapshot_retries: u32,
}

/// The work of a zone's next tick.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Running,
    /// It closes all input sessions, after a failure.
    Restarting,
    /// It removes all players, and the zone is then `Closed`.
    Closing,
    /// No tick runs until the zone has been unloaded.
    Closed,
    /// It removes the players that a closure has returned without the rules, and the zone is then `Running`.
    Reopening,
}

impl Phase {
    pub fn is_closing_or_closed(self) -> bool {
        matches!(self, Self::Closing | Self::Closed)
    }

    pub fn evicts(self) -> bool {
        matches!(self, Self::Closing | Self::Reopening)
    }
}

impl ZoneHead {
    pub fn phase(&self) -> Phase {
        match (self.is_closing, self.must_evict) {
            (true, true) => Phase::Closing,
            (true, false) => Phase::Closed,
            (false, true) => Phase::Reopening,
            (false, false) if self.must_restart => Phase::Restarting,
            (false, false) => Phase::Running,
        }
    }

    pub fn set_phase(&mut self, phase: Phase) {
        self.must_restart = phase == Phase::Restarting;
        self.must_evict = phase.evicts();
        self.is_closing = phase.is_closing_or_closed();
    }

    pub fn start_closing(&mut self, failure: &str) {
        self.set_phase(Phase::Closing);
        self.failure = shorten(failure);
    }
}

impl Head {
    /// Returns the head of a zone before its first tick.
    pub fn of_zone(name: &str) -> Self {
        let zone = Some(Box::new(ZoneHead { name: name.to_owned(), ..ZoneHead::default() }));
        Self { generation: 1, ready: true, logged: true, released: true, zone, ..Self::default() }
    }

    /// Any build can start such a zone.
    pub fn is_new_zone(&self) -> bool {
        self.zone.is_some() && self.tick == 0
    }

    /// Its restore runs no tick, and so works with any version of the data tables.
    pub fn is_zone_without_log(&self) -> bool {
        self.zone.is_some() && self.snapshot.map_or(0, |snapshot| snapshot.tick) == self.tick
    }

    /// Only its own build can wake such a zone, since no other can replay its log.
    pub fn is_zone_bound_to_build(&self) -> bool {
        let is_intact = self.zone.as_ref().is_some_and(|zone| !zone.is_damaged);
        is_intact && !self.is_new_zone() && self.final_snapshot().is_none()
    }

    pub fn zone_mut(&mut self) -> &mut ZoneHead {
        self.zone.get_or_insert_default()
    }

    /// Returns the number of the events that a recording leaves out.
    pub fn unrecorded_events(&self) -> u64 {
        self.zone.as_ref().map_or(0, |zone| zone.snapshot_events)
    }
}

impl MatchStore {
    /// Stores a new zone as a sleeping one. That record stays while the zone runs, so a repeated call does nothing.
    pub async fn create_zone(&self, id: u64, name: &str, spec: &Spec) -> Result<(), BackendError> {
        let head = Head { wake_ms: NEVER, ..Head::of_zone(name) };
        let guard = RecordWrite::put(UNLOADED, self.key(&[id]), seal(&head));
        let parts = vec![
            RecordWrite::put(DATA, self.part_key(id, Part::Spec), seal(spec)),
            RecordWrite::put(DATA, self.part_key(id, Part::ZoneName), seal(&name.to_owned())),
        ];
        self.storage.commit(ConditionalWrite::new(guard, 0, 1, parts)).await.map(drop)
    }

    /// Removes a sleeping zone's head, and lets its data expire at once. Returns false if it has been loaded.
    pub async fn remove_zone(&self, stored: &StoredHead) -> Result<bool, BackendError> {
        let guard = RecordWrite::remove(UNLOADED, self.key(&[stored.id]));
        let expiry = RecordWrite::put(EXPIRIES, self.key(&[0, stored.id]), Bytes::new());
        let wakeup = RecordWrite::remove(WAKEUPS, self.key(&[stored.head.wake_ms, stored.id]));
        let write = ConditionalWrite::new(guard, stored.version, stored.version + 1, vec![expiry, wakeup]);
        Ok(stored.is_unloaded && self.storage.commit(write).await?)
    }
}
