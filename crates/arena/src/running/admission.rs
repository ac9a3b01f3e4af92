//! Selects the entries of a tick from the inbox, and holds their replies until the tick is durable.
//!
//! Joins, leaves and external events come first. Inputs follow in the order of their arrival, except that each seat's
//! are in the order of their sequence numbers.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use wire::arena::Refusal;
use wire::arena::message::{Applied, INPUT_WINDOW, Joined, MatchResult, State};

use super::payments::Payments;
use super::viewers::Viewers;
use crate::game::SEATS_MAX;
use crate::shared::inbox::{Applicant, Command, Inbox, InputReply, Member, PendingInput, Reply};
use crate::state::ledger::Ledger;
use crate::storage::records::{Admission, Entry, EntryKind};
use crate::ticket::SPECTATOR;
use crate::view::Viewer;

/// Limits of one tick. The rest waits for the next.
const COMMANDS_PER_TICK: usize = 64;
const INPUTS_PER_TICK: usize = 256;
const LARGE_MATCH_INPUTS_PER_TICK: usize = 1_024;
const INPUT_BYTES_PER_TICK: usize = 256 * 1024;
const INPUTS_PER_SEAT: u64 = 8;
/// How long an input waits for its predecessor.
const GAP_WAIT: Duration = Duration::from_secs(1);
/// A connection that sends nothing for this long counts as lost.
const IDLE: Duration = Duration::from_secs(10);
/// The same for an event-driven match, whose silent clients join again every 20 s.
const EVENT_DRIVEN_IDLE: Duration = Duration::from_secs(60);

/// A reply that waits for the commit.
pub(crate) enum Held {
    Input(InputReply, Applied),
    Joined(Reply<Joined>, Joined),
    /// The reply to a leave is sent once the player is free.
    Left(Reply<()>, Arc<Member>, Result<(), Refusal>),
    Done(Reply<()>),
    /// A player has left a zone.
    Departed(Arc<Member>, Box<MatchResult>),
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub epoch: u64,
    /// 0 for an event-driven match.
    pub tick_rate: u32,
    pub spectators_max: usize,
    pub is_zone: bool,
}

/// The entries of one tick.
#[derive(Default)]
pub(crate) struct Selection {
    pub entries: Vec<Entry>,
    /// The number of leading entries that are already in the ledger. The others are inputs.
    pub recorded: usize,
    /// One per input.
    pub replies: Vec<InputReply>,
    pub oldest: Option<Instant>,
    input_bytes: usize,
}

impl Selection {
    pub fn record(&mut self, ledger: &mut Ledger, entry: Entry) {
        ledger.apply(&entry);
        self.entries.push(entry);
        self.recorded += 1;
    }
}

pub(crate) struct Selector {
    limits: Limits,
    opened_tick: u64,
    opened_at: Instant,
    /// Players of the previous owner still count as connected.
    is_in_grace: bool,
    waiting: Vec<PendingInput>,
    pub payments: Payments,
    pub viewers: Viewers,
    pub held: Vec<Held>,
    pub inspections: Vec<(Viewer, Reply<State>)>,
    /// An operator has ended the match.
    pub is_ended: bool,
}

impl Selector {
    pub fn new(limits: Limits, opened_tick: u64, payments: Payments) -> Self {
        Self {
            limits,
            opened_tick,
            opened_at: Instant::now(),
            is_in_grace: true,
            waiting: Vec::new(),
            payments,
            viewers: Viewers::default(),
            held: Vec::new(),
            inspections: Vec::new(),
            is_ended: false,
        }
    }

    /// Returns how long an event-driven match may wait before it must select again.
    pub fn patience(&self) -> Duration {
        match self.waiting.is_empty() {
            true if self.is_in_grace => IDLE.saturating_sub(self.opened_at.elapsed()),
            true => EVENT_DRIVEN_IDLE / 2,
            false => GAP_WAIT / 4,
        }
    }

    pub fn select(&mut self, inbox: &Inbox, ledger: &mut Ledger, now: Instant) -> Selection {
        self.select_after(Selection::default(), inbox, ledger, now)
    }

    /// Adds to a selection that has no inputs yet.
    pub fn select_after(
        &mut self,
        mut selection: Selection,
        inbox: &Inbox,
        ledger: &mut Ledger,
        now: Instant,
    ) -> Selection {
        // With a fixed rate, ticks measure the time, so that a pause of the match disconnects no player.
        let (open_for, idle_max) = match self.limits.tick_rate {
            0 => (now.saturating_duration_since(self.opened_at), EVENT_DRIVEN_IDLE),
            rate => (Duration::from_secs(ledger.tick + 1 - self.opened_tick) / rate, IDLE),
        };
        let mut gone = self.viewers.expire(inbox, open_for, idle_max);
        if open_for >= IDLE && std::mem::take(&mut self.is_in_grace) {
            let seats = (0..ledger.seats.len() as u32).map(Viewer::Seat);
            gone.extend(seats.filter(|seat| self.viewers.members().all(|member| member.viewer != *seat)));
        }
        for viewer in gone {
            if let Viewer::Seat(seat) = viewer
                && ledger.seats[seat as usize].connected
            {
                selection.record(ledger, Entry::new(EntryKind::Disconnect, seat));
            }
        }
        if !ledger.cancelled && inbox.is_cancelled.load(Ordering::Relaxed) {
            selection.record(ledger, Entry::new(EntryKind::Cancel, 0));
        }
        for command in inbox.take(COMMANDS_PER_TICK, &mut self.waiting) {
            if let Some(entry) = self.command(inbox, ledger, command) {
                selection.record(ledger, entry);
            }
        }
        self.inputs(ledger, now, &mut selection);
        selection
    }

    /// Refers the players who have left in the last tick to the result, unless their leave can have decided it.
    /// Otherwise a winner would see only that it has left.
    pub fn redirect_leavers(&mut self, winners: &[u32]) {
        let mut is_first = true;
        for held in &mut self.held {
            let Held::Left(_, member, outcome) = held else { continue };
            let Viewer::Seat(seat) = member.viewer else { continue };
            if !std::mem::take(&mut is_first) || winners.contains(&seat) {
                *outcome = Err(Refusal::Ended);
            }
        }
    }

    fn command(&mut self, inbox: &Inbox, ledger: &Ledger, command: Command) -> Option<Entry> {
        match command {
            Command::Join(applicant, reply) => match self.join(inbox, ledger, applicant) {
                Ok((joined, entry)) => {
                    self.held.push(Held::Joined(reply, joined));
                    entry
                }
                Err(refusal) => refuse(reply, refusal),
            },
            Command::Leave(member, reply) if self.viewers.members().any(|it| Arc::ptr_eq(it, &member)) => {
                self.viewers.detach(inbox, &member.account);
                let viewer = member.viewer;
                self.held.push(Held::Left(reply, member, Ok(())));
                let Viewer::Seat(seat) = viewer else { return None };
                Some(Entry::new(EntryKind::Leave, seat))
            }
            Command::Leave(_, reply) => refuse(reply, Refusal::NotJoined),
            Command::Cancel(reply) => {
                self.held.push(Held::Done(reply));
                (!ledger.cancelled).then(|| Entry::new(EntryKind::Cancel, 0))
            }
            Command::End(reply) => {
                self.held.push(Held::Done(reply));
                self.is_ended = true;
                None
            }
            Command::Inspect(viewer, reply) => {
                self.inspections.push((viewer, reply));
                None
            }
            Command::Visits(reply) => {
                let visits = ledger.visitors().map(|(_, seat)| (seat.visit, seat.admission.account.clone()));
                // The operator may have stopped waiting.
                drop(reply.send(Ok(visits.collect())));
                None
            }
            Command::External(sequence, body, reply) => match ledger.is_new_external(sequence, &body) {
                Ok(is_new) => {
                    self.held.push(Held::Done(reply));
                    is_new.then(|| Entry { sequence, body, ..Entry::new(EntryKind::External, 0) })
                }
                Err(refusal) => refuse(reply, refusal),
            },
        }
    }

    fn join(
        &mut self,
        inbox: &Inbox,
        ledger: &Ledger,
        applicant: Applicant,
    ) -> Result<(Joined, Option<Entry>), Refusal> {
        let Applicant { connection, account, client, claims, is_expired, late_seat } = applicant;
        let (Limits { epoch, tick_rate, spectators_max, .. }, tick) = (self.limits, ledger.tick + 1);
        let joined = Joined { epoch, tick, tick_rate, ..Joined::default() };
        if claims.seat == SPECTATOR {
            let others =
                self.viewers.members().filter(|it| it.viewer == Viewer::Spectator && it.account != account);
            if others.count() >= spectators_max {
                return Err(Refusal::Full);
            }
            // A player would see the spectators' view.
            if ledger.seats.iter().any(|seat| seat.admission.account == account && !seat.left) {
                return Err(Refusal::TicketInvalid);
            }
            if is_expired {
                return Err(Refusal::TicketExpired);
            }
            self.viewers.attach(inbox, Member::new(connection, account, Viewer::Spectator, 0), tick);
            return Ok((Joined { spectator: true, ..joined }, None));
        }

        let session = claims.serial;
        let seat = match self.limits.is_zone {
            true => ledger.seat_of(claims.seat, session)?,
            false => u32::try_from(claims.seat).unwrap_or(u32::MAX),
        };
        let state = ledger.seats.get(seat as usize).ok_or(Refusal::TicketInvalid)?;
        let admission = connection.admission(account.clone(), session, client);
        state.admits(&admission, is_expired)?;
        let processed = if session == state.admission.session { state.processed } else { 0 };
        self.viewers.attach(inbox, Member::new(connection, account, Viewer::Seat(seat), session), tick);
        let body = if state.admission.account == admission.account { Default::default() } else { late_seat };
        let entry = (!state.connected || state.admission != admission)
            .then(|| Entry { body, ..connect(seat, admission) });
        Ok((Joined { seat, session, processed, ..joined }, entry))
    }

    fn inputs(&mut self, ledger: &Ledger, now: Instant, selection: &mut Selection) {
        if self.waiting.is_empty() {
            return;
        }
        let mut taken = vec![0; ledger.seats.len()];
        // An input that overtook its predecessor is taken in a later pass.
        loop {
            let before = selection.replies.len();
            for input in std::mem::take(&mut self.waiting) {
                let waits = self.input(ledger, (input, now), &mut taken, selection);
                self.waiting.extend(waits);
            }
            if self.waiting.is_empty() || selection.replies.len() == before {
                return;
            }
        }
    }

    /// Selects or answers an input, or returns it if it must wait.
    fn input(
        &mut self,
        ledger: &Ledger,
        (input, now): (PendingInput, Instant),
        taken: &mut [u64],
        selection: &mut Selection,
    ) -> Option<PendingInput> {
        let Viewer::Seat(seat) = input.member.viewer else { return None };
        let (state, taken) = (&ledger.seats[seat as usize], &mut taken[seat as usize]);
        let next = state.processed + *taken + 1;
        let count_max = if ledger.seats.len() > SEATS_MAX as usize {
            LARGE_MATCH_INPUTS_PER_TICK
        } else {
            INPUTS_PER_TICK
        };
        let has_space = *taken < INPUTS_PER_SEAT
            && selection.replies.len() < count_max
            && selection.input_bytes < INPUT_BYTES_PER_TICK;
        let is_closed = state.left || state.admission.session != input.member.session;
        // In a zone the seat may have another player by now, and the next join gets the cause.
        let refusal = if self.limits.is_zone && (is_closed || state.admission.account != input.member.account)
        {
            Refusal::NotJoined
        } else if is_closed {
            Refusal::SessionClosed
        } else if input.sequence <= state.processed {
            match state.original(input.sequence, &input.body) {
                Ok(applied) => self.held.push(Held::Input(input.reply, applied)),
                Err(refusal) => input.reply.send(Err(refusal)),
            }
            return None;
        } else if !input.member.connection.is_of(&state.admission) {
            Refusal::NotJoined
        } else if input.sequence == next && has_space {
            let Some(entry) = self.payments.entry_of(state, &input) else { return Some(input) };
            *taken += 1;
            self.viewers.applied_input(seat);
            selection.oldest.get_or_insert(input.arrived);
            selection.input_bytes += input.body.len();
            selection.entries.push(Entry { seat, ..entry });
            selection.replies.push(input.reply);
            return None;
        } else if input.sequence - state.processed > INPUT_WINDOW
            || input.sequence > next
                && *taken == 0
                && has_space
                && now > input.arrived + GAP_WAIT
                && !self.payments.is_paying(state)
        {
            Refusal::OutOfOrder
        } else {
            return Some(input);
        };
        input.reply.send(Err(refusal));
        None
    }
}

pub(crate) fn connect(seat: u32, admission: Admission) -> Entry {
    Entry { admission: Some(Box::new(admission)), ..Entry::new(EntryKind::Connect, seat) }
}

fn refuse<T>(reply: Reply<T>, refusal: Refusal) -> Option<Entry> {
    // The caller may be gone.
    let _ = reply.send(Err(refusal.into()));
    None
}
