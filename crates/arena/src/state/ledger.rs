//! The seats of a match: their sessions, consumed sequence numbers and dedup windows. It changes only by log
//! entries, so a replay rebuilds it.

use bytes::Bytes;
use prost::Message;
use wire::arena::Refusal;
use wire::arena::message::{Applied, INPUT_WINDOW};

use crate::simulation::Output;
use crate::storage::checksum;
use crate::storage::records::{Admission, Entry, EntryKind, Spec};

/// The external events of one match. Their ids are stored until its end, so none is ever applied twice.
const EXTERNALS_MAX: usize = 4_096;

/// The framework's part of a match's state.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Ledger {
    #[prost(uint64, tag = "1")]
    pub tick: u64,
    #[prost(message, repeated, tag = "2")]
    pub seats: Vec<SeatState>,
    #[prost(message, repeated, tag = "3")]
    pub externals: Vec<ExternalId>,
    /// The number of emitted events.
    #[prost(uint64, tag = "4")]
    pub events: u64,
    #[prost(bool, tag = "5")]
    pub cancelled: bool,
    /// A hash over all entries and events so far. It stands for the other fields in the state hash.
    #[prost(fixed64, tag = "6")]
    pub chain: u64,
    /// The number of a zone's last applied mail.
    #[prost(uint64, tag = "7")]
    pub received: u64,
}

/// One seat.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct SeatState {
    /// The latest join. Before the first, it has only the account.
    #[prost(message, required, tag = "1")]
    pub admission: Admission,
    #[prost(bool, tag = "2")]
    pub connected: bool,
    #[prost(bool, tag = "3")]
    pub left: bool,
    /// The sequence number of the session's last input.
    #[prost(uint64, tag = "4")]
    pub processed: u64,
    /// The results of the inputs up to `processed`.
    #[prost(message, repeated, tag = "5")]
    pub window: Vec<Remembered>,
    /// The number of its player's arrival in a zone; otherwise 0, like the next two fields.
    #[prost(uint64, tag = "6")]
    pub visit: u64,
    /// The start of its grace period.
    #[prost(uint64, tag = "7")]
    pub absent_tick: u64,
    /// The last input session that a restart has closed.
    #[prost(uint64, tag = "8")]
    pub closed_session: u64,
    /// The match's clock at its last disconnect, except in a zone.
    #[prost(uint64, tag = "9")]
    pub absent_ms: u64,
    /// The rules have removed its player, who therefore cannot get a seat again.
    #[prost(bool, tag = "10")]
    pub is_barred: bool,
    /// The seat's first ticket in the spec.
    #[prost(uint64, tag = "11")]
    pub first_ticket: u64,
}

/// The digest and the result of an input.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Remembered {
    #[prost(fixed64, tag = "1")]
    pub digest: u64,
    #[prost(uint64, tag = "2")]
    pub tick: u64,
    #[prost(sint32, tag = "3")]
    pub code: i32,
    #[prost(bytes = "bytes", tag = "4")]
    pub reply: Bytes,
}

/// An applied external event.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct ExternalId {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(fixed64, tag = "2")]
    pub digest: u64,
}

impl Ledger {
    pub fn new(spec: &Spec) -> Self {
        let seats = spec.seats.iter().map(|it| SeatState {
            admission: Admission { account: it.account.clone(), ..Admission::default() },
            first_ticket: it.first_ticket,
            ..SeatState::default()
        });
        Self { seats: seats.collect(), ..Self::default() }
    }

    /// Records an entry of the next tick. An input must have its result.
    pub fn apply(&mut self, entry: &Entry) {
        let digest = checksum(&entry.body);
        // The owner records an external event before the simulation has given it a code, and a replay afterwards.
        let code = if entry.kind() == EntryKind::External { 0 } else { entry.code };
        let numbers = [entry.kind as u64, entry.seat.into(), entry.sequence, digest, code as u64];
        self.extend_chain(numbers.map(u64::to_le_bytes).as_flattened());
        self.extend_chain(&entry.reply);
        if matches!(entry.kind(), EntryKind::Arrive | EntryKind::Message | EntryKind::Evict) {
            self.received = self.received.max(entry.sequence);
        }

        let tick = self.tick + 1;
        match (entry.kind(), self.seats.get_mut(entry.seat as usize)) {
            (EntryKind::Cancel, _) => self.cancelled = true,
            (EntryKind::External, _) => self.externals.push(ExternalId { id: entry.sequence, digest }),
            (EntryKind::Arrive, _) => self.arrive(entry),
            (
                EntryKind::Time | EntryKind::Message | EntryKind::Wake | EntryKind::Data | EntryKind::Close,
                _,
            )
            | (EntryKind::Date | EntryKind::Refund | EntryKind::Lobby, _)
            | (_, None) => {}
            (EntryKind::Restart, Some(seat)) => seat.closed_session = seat.admission.session,
            (EntryKind::Input, Some(seat)) => {
                if seat.window.len() as u64 >= INPUT_WINDOW {
                    seat.window.remove(0);
                }
                seat.window.push(Remembered { digest, tick, code: entry.code, reply: entry.reply.clone() });
                seat.processed = entry.sequence;
            }
            (EntryKind::Connect, Some(seat)) => {
                let admission = entry.admission.as_deref().cloned().unwrap_or_default();
                if admission.session != seat.admission.session {
                    (seat.processed, seat.window) = (0, Vec::new());
                }
                seat.admission = admission;
                seat.connected = true;
                seat.left = false;
                seat.is_barred = false;
                if !entry.body.is_empty() {
                    self.forget_earlier_seat(entry.seat as usize);
                }
            }
            (EntryKind::Disconnect, Some(seat)) => {
                seat.connected = false;
                seat.absent_tick = if seat.visit == 0 { 0 } else { self.tick };
            }
            (EntryKind::Leave | EntryKind::Evict, Some(seat)) => (seat.connected, seat.left) = (false, true),
        }
    }

    /// A player who has returned into another seat must not be in the result twice.
    fn forget_earlier_seat(&mut self, new: usize) {
        let account = self.seats[new].admission.account.clone();
        for seat in self.seats.iter_mut().filter(|seat| seat.left && seat.admission.account == account) {
            seat.admission.account.clear();
        }
    }

    fn record_absences(&mut self, output: &mut Output) {
        for entry in output.entries.iter().filter(|entry| entry.kind() == EntryKind::Disconnect) {
            if let Some(seat) = self.seats.get_mut(entry.seat as usize).filter(|seat| seat.visit == 0) {
                seat.absent_ms = output.elapsed_ms;
            }
        }

        let has_player = |seat: &SeatState| !seat.left && !seat.admission.account.is_empty();
        output.removed.retain(|seat| self.seats.get(*seat as usize).is_some_and(has_player));
        for &seat in &output.removed {
            self.apply(&Entry::new(EntryKind::Leave, seat));
            self.seats[seat as usize].is_barred = true;
        }
    }

    /// Completes a tick.
    pub fn end_tick(&mut self, events: &[Vec<u8>]) {
        self.tick += 1;
        self.events += events.len() as u64;
        events.iter().for_each(|event| self.extend_chain(event));
    }

    /// Records the output of a tick, whose first `recorded` entries are already applied.
    pub fn record(&mut self, output: &mut Output, recorded: usize) {
        output.entries.iter().skip(recorded).for_each(|entry| self.apply(entry));
        self.record_absences(output);
        self.record_zone_events(output);
        self.end_tick(&output.events);
        output.hash = output.hash.map(|hash| self.state_hash(hash));
    }

    pub fn state_hash(&self, simulation: u64) -> u64 {
        base::hash::mix(simulation ^ self.chain)
    }

    pub fn is_attended(&self) -> bool {
        self.seats.iter().any(|seat| seat.connected)
    }

    fn extend_chain(&mut self, bytes: &[u8]) {
        self.chain = base::hash::mix(self.chain ^ checksum(bytes));
    }

    /// Returns whether an external event is new.
    pub fn is_new_external(&self, id: u64, body: &[u8]) -> Result<bool, Refusal> {
        match self.externals.iter().find(|known| known.id == id) {
            Some(known) if known.digest == checksum(body) => Ok(false),
            Some(_) => Err(Refusal::InputConflict),
            None if self.externals.len() >= EXTERNALS_MAX => Err(Refusal::RequestInvalid),
            None => Ok(true),
        }
    }
}

impl SeatState {
    /// Returns a ticket of its player. A seat in the allocation with a higher first ticket was filled later.
    pub fn known_ticket(&self) -> u64 {
        self.admission.session.max(self.first_ticket)
    }

    /// Checks a join with an authentic ticket. The client that has used a ticket may repeat it even after its expiry.
    /// `first_ticket` is that of the player's seat in the allocation.
    pub fn admits(&self, join: &Admission, first_ticket: u64, is_expired: bool) -> Result<(), Refusal> {
        let current = &self.admission;
        let is_new_player = current.account != join.account || first_ticket > self.known_ticket();
        match join.session.cmp(&current.session) {
            // Only backfill and a lobby's code lead to a ticket for the seat of a player that has left.
            std::cmp::Ordering::Greater if self.left && is_new_player => {
                if is_expired {
                    Err(Refusal::TicketExpired)
                } else {
                    Ok(())
                }
            }
            _ if self.left => Err(Refusal::SessionClosed),
            _ if !current.account.is_empty() && current.account != join.account => {
                Err(Refusal::TicketInvalid)
            }
            std::cmp::Ordering::Less => Err(Refusal::SessionClosed),
            std::cmp::Ordering::Equal if join.client != current.client => Err(Refusal::TicketReplayed),
            std::cmp::Ordering::Greater if is_expired => Err(Refusal::TicketExpired),
            _ => Ok(()),
        }
    }

    /// Returns the original result of an input that is already processed.
    pub fn original(&self, sequence: u64, body: &[u8]) -> Result<Applied, Refusal> {
        let age = usize::try_from(self.processed.saturating_sub(sequence)).unwrap_or(usize::MAX);
        let remembered = self.window.iter().rev().nth(age).ok_or(Refusal::Resync)?;
        if remembered.digest != checksum(body) {
            return Err(Refusal::InputConflict);
        }
        let Remembered { tick, code, reply, .. } = remembered.clone();
        Ok(Applied { tick, code, reply, predicted: false })
    }
}
