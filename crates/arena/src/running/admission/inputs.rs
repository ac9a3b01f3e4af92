//! Selects the inputs of a tick in the order of their arrival, except that each seat's are in the order of their sequence
//! numbers.

use tokio::time::Instant;
use wire::arena::Refusal;
use wire::arena::message::INPUT_WINDOW;

use super::{GAP_WAIT, Held, Seating, Selection, Selector};
use crate::game::SEATS_MAX;
use crate::shared::inbox::PendingInput;
use crate::state::ledger::{Ledger, SeatState};
use crate::storage::records::{Entry, EntryKind};
use crate::view::Viewer;

/// Limits of one tick. The rest waits for the next.
const INPUTS_PER_TICK: usize = 256;
const LARGE_MATCH_INPUTS_PER_TICK: usize = 1_024;
const INPUT_BYTES_PER_TICK: usize = 256 * 1024;
pub(crate) const INPUTS_PER_SEAT: u64 = 8;
/// A burst of a whole window is taken in half as many ticks. A seat with a longer backlog would never catch up.
const BACKLOG_TICKS_MAX: u32 = 2 * (INPUT_WINDOW / INPUTS_PER_SEAT) as u32;

enum Verdict {
    Select,
    Wait,
    /// It was applied before, and gets that reply.
    Repeat,
    Refuse(Refusal),
}

/// An input's seat during the selection.
struct Sender<'a> {
    seat: &'a SeatState,
    /// Its inputs in this tick.
    taken: u64,
    /// The tick can take another one.
    has_room: bool,
}

impl Selector {
    pub(super) fn select_inputs(
        &mut self,
        seating: &mut dyn Seating,
        ledger: &Ledger,
        now: Instant,
        selection: &mut Selection,
    ) {
        if self.waiting.is_empty() {
            self.backlogs.clear();
            return;
        }

        let mut taken = vec![0; ledger.seats.len()];
        // An input that overtook its predecessor is taken in a later pass.
        loop {
            let before = selection.replies.len();
            for input in std::mem::take(&mut self.waiting) {
                let Viewer::Seat(number) = input.member.viewer else { continue };
                let seat = &ledger.seats[number as usize];
                let taken = &mut taken[number as usize];
                let is_surplus = *taken >= INPUTS_PER_SEAT;
                let has_room = (!is_surplus || self.drops_surplus(number)) && selection.has_room(ledger);

                match (Sender { seat, taken: *taken, has_room }).verdict(seating, &input, now) {
                    Verdict::Select if is_surplus => {
                        *taken += 1;
                        selection.drop_input(number, input);
                    }
                    Verdict::Select => {
                        *taken += u64::from(self.take(seating, seat, number, input, selection))
                    }
                    Verdict::Wait => self.waiting.push(input),
                    Verdict::Repeat => self.repeat(seat, input),
                    Verdict::Refuse(refusal) => input.reply.send(Err(refusal)),
                }
            }
            if self.waiting.is_empty() || selection.replies.len() == before {
                return self.count_backlogs(&taken, selection);
            }
        }
    }

    fn drops_surplus(&self, seat: u32) -> bool {
        self.limits.may_drop && self.backlogs.get(seat as usize).is_some_and(|it| *it >= BACKLOG_TICKS_MAX)
    }

    /// `taken` has the inputs of each seat in this tick.
    fn count_backlogs(&mut self, taken: &[u64], selection: &mut Selection) {
        self.backlogs.resize(taken.len(), 0);
        for (seat, (ticks, taken)) in (0..).zip(self.backlogs.iter_mut().zip(taken)) {
            let is_waiting = |input: &PendingInput| input.member.viewer == Viewer::Seat(seat);
            let is_behind =
                *taken > INPUTS_PER_SEAT || *taken == INPUTS_PER_SEAT && self.waiting.iter().any(is_waiting);
            *ticks = if is_behind { ticks.saturating_add(1) } else { 0 };
            if *ticks == BACKLOG_TICKS_MAX {
                selection.flooding.push(seat);
            }
        }
    }

    /// Returns false if the input must wait after all.
    fn take(
        &mut self,
        seating: &mut dyn Seating,
        seat: &SeatState,
        number: u32,
        input: PendingInput,
        selection: &mut Selection,
    ) -> bool {
        let PendingInput { sequence, seen_tick, .. } = input;
        let entry =
            Entry { sequence, seen_tick, body: input.body.clone(), ..Entry::new(EntryKind::Input, number) };
        let Some(entry) = seating.admit(seat, entry) else {
            self.waiting.push(input);
            return false;
        };

        self.viewers.applied_input(number);
        selection.oldest.get_or_insert(input.arrived);
        selection.input_bytes += input.body.len();
        selection.entries.push(entry);
        selection.replies.push(input.reply);
        true
    }

    fn repeat(&mut self, seat: &SeatState, input: PendingInput) {
        match seat.original(input.sequence, &input.body) {
            Ok(applied) => self.held.push(Held::Input(input.reply, applied)),
            Err(refusal) => input.reply.send(Err(refusal)),
        }
    }
}

impl Selection {
    /// The input uses up its number, so that the later ones need not wait for it.
    fn drop_input(&mut self, seat: u32, input: PendingInput) {
        self.input_bytes += input.body.len();
        self.entries.push(Entry {
            sequence: input.sequence,
            body: input.body,
            code: Refusal::QueueFull as i32,
            is_dropped: true,
            ..Entry::new(EntryKind::Input, seat)
        });
        self.replies.push(input.reply);
    }

    fn has_room(&self, ledger: &Ledger) -> bool {
        let is_large = ledger.seats.len() > SEATS_MAX as usize;
        let count_max = if is_large { LARGE_MATCH_INPUTS_PER_TICK } else { INPUTS_PER_TICK };
        self.replies.len() < count_max && self.input_bytes < INPUT_BYTES_PER_TICK
    }
}

impl Sender<'_> {
    fn verdict(&self, seating: &dyn Seating, input: &PendingInput, now: Instant) -> Verdict {
        let seat = self.seat;
        if let Some(refusal) = seating.closure(seat, &input.member) {
            return Verdict::Refuse(refusal);
        }
        if input.sequence <= seat.processed {
            return Verdict::Repeat;
        }
        if !input.member.connection.is_of(&seat.admission) {
            return Verdict::Refuse(Refusal::NotJoined);
        }
        if input.sequence == self.next_sequence() && self.has_room {
            return Verdict::Select;
        }

        let is_beyond_window = input.sequence - seat.processed > INPUT_WINDOW;
        if is_beyond_window || self.lacks_predecessor(seating, input) && now > input.arrived + GAP_WAIT {
            return Verdict::Refuse(Refusal::OutOfOrder);
        }
        Verdict::Wait
    }

    fn next_sequence(&self) -> u64 {
        self.seat.processed + self.taken + 1
    }

    /// Returns whether an earlier input is missing, as opposed to waiting for its turn.
    fn lacks_predecessor(&self, seating: &dyn Seating, input: &PendingInput) -> bool {
        let is_seat_stalled = self.taken == 0 && self.has_room && !seating.holds_back(self.seat);
        input.sequence > self.next_sequence() && is_seat_stalled
    }
}
