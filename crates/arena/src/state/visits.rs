//! The seats of a zone in the ledger. Each arrival starts a visit with a number of its own, and a departure clears the
//! seat, so the ledger does not grow with the visits.

use prost::Message;
use wire::arena::Refusal;

use super::ledger::{Ledger, SeatState};
use crate::game::zone::{RawCrossing, ZoneEventKind};
use crate::simulation::Output;
use crate::storage::records::{Admission, Entry};

impl Ledger {
    /// Returns the occupied seats of a zone.
    pub fn visitors(&self) -> impl Iterator<Item = (u32, &SeatState)> {
        (0..).zip(&self.seats).filter(|(_, seat)| seat.visit != 0)
    }

    /// Returns a copy without the empty seats that an earlier crowd has left at the end of a zone.
    pub fn for_snapshot(&self) -> Self {
        let mut copy = self.clone();
        if self.received > 0 {
            copy.seats.truncate(self.visitors().last().map_or(0, |(seat, _)| seat as usize + 1));
        }
        copy
    }

    pub fn free_seat(&self) -> u32 {
        self.seats.iter().position(|seat| seat.visit == 0).unwrap_or(self.seats.len()) as u32
    }

    /// Returns the seat that a ticket for this visit and session may join.
    pub fn seat_of(&self, visit: u64, session: u64) -> Result<u32, Refusal> {
        let is_open = |seat: &SeatState| seat.visit == visit && !seat.left && session > seat.closed_session;
        self.visitors().find(|(_, seat)| is_open(seat)).map(|(number, _)| number).ok_or(Refusal::Ended)
    }

    pub(super) fn arrive(&mut self, entry: &Entry) {
        let at = entry.seat as usize;
        let account = RawCrossing::decode(&entry.body[..]).unwrap_or_default().account;

        self.seats.resize_with(self.seats.len().max(at + 1), SeatState::default);
        self.seats[at] = SeatState {
            admission: Admission { account, ..Admission::default() },
            visit: entry.sequence,
            absent_tick: self.tick,
            ..SeatState::default()
        };
    }

    /// Names the players in a tick's zone events, adds those to its events, and clears the seats that were left.
    pub(super) fn record_zone_events(&mut self, output: &mut Output) {
        let account = |seat: &u32| Some(self.seats.get(*seat as usize)?.admission.account.clone());
        output.event_accounts =
            output.event_seats.iter().map(|seat| account(seat).unwrap_or_default()).collect();

        for event in &mut output.zone_events {
            if event.has_player()
                && let Some(seat) = self.seats.get(event.seat as usize)
            {
                let leader = event.leader_seat.and_then(|seat| self.seats.get(seat as usize));
                event.leader = leader.map(|seat| seat.admission.account.clone()).unwrap_or_default();
                event.account.clone_from(&seat.admission.account);
                event.visit = seat.visit;
                event.session = seat.admission.session;
                event.processed = seat.processed;
            }
            output.events.push(event.to_event());
        }

        for event in output.zone_events.iter().filter(|event| event.kind() == ZoneEventKind::Departure) {
            if let Some(seat) = self.seats.get_mut(event.seat as usize) {
                *seat = SeatState::default();
            }
        }
    }
}
