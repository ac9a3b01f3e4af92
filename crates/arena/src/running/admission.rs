//! Selects the entries of a tick from the inbox, and holds their replies until the tick is durable.
//! Joins, leaves and external events come first, and the inputs follow.

mod dismissals;
mod inputs;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use prost::Message;
use tokio::time::Instant;
use wire::arena::Refusal;
use wire::arena::message::{Applied, Joined, MatchResult, State};

pub(crate) use self::inputs::INPUTS_PER_SEAT;
use super::viewers::Viewers;
use crate::allocation::seats::Leaver;
use crate::shared::inbox::{Applicant, Command, Inbox, InputReply, Member, PendingInput, Reply};
use crate::state::ledger::{Ledger, SeatState};
use crate::storage::records::{Admission, Entry, EntryKind};
use crate::ticket::{Claims, SPECTATOR};
use crate::view::Viewer;

/// Further ones wait for the next tick.
const COMMANDS_PER_TICK: usize = 64;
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
    /// A player has lost the seat. It may still be connected.
    Dismissed(Leaver, Option<Arc<Member>>),
    Done(Reply<()>),
    /// A player gets its result while the match goes on.
    Departed(Arc<Member>, Box<MatchResult>),
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub epoch: u64,
    /// 0 for an event-driven match.
    pub tick_rate: u32,
    pub spectators_max: usize,
    /// Every host of the match can replay a [dropped](Entry::is_dropped) input.
    pub may_drop: bool,
}

/// Finds a player's seat, and admits its inputs. The defaults are for seats that keep their players.
pub(crate) trait Seating {
    fn seat_of(&self, _ledger: &Ledger, claims: &Claims) -> Result<u32, Refusal> {
        Ok(u32::try_from(claims.seat).unwrap_or(u32::MAX))
    }

    /// Returns why a member can no longer act in its seat.
    fn closure(&self, seat: &SeatState, member: &Member) -> Option<Refusal> {
        (seat.left || seat.admission.session != member.session).then_some(Refusal::SessionClosed)
    }

    /// Completes the entry of a seat's next input, or returns `None` while that must wait.
    fn admit(&mut self, _seat: &SeatState, entry: Entry) -> Option<Entry> {
        Some(entry)
    }

    /// Returns whether [`admit`](Self::admit) holds the seat's next input back.
    fn holds_back(&self, _seat: &SeatState) -> bool {
        false
    }
}

pub(crate) struct FixedSeats;

impl Seating for FixedSeats {}

/// The entries of one tick.
#[derive(Default)]
pub(crate) struct Selection {
    pub entries: Vec<Entry>,
    /// The number of leading entries that are already in the ledger. The others are inputs.
    pub recorded: usize,
    /// One per input.
    pub replies: Vec<InputReply>,
    pub oldest: Option<Instant>,
    /// The seats that have just been found to send more inputs than the match takes.
    pub flooding: Vec<u32>,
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
    /// By seat, the ticks in a row that have left some of its inputs waiting.
    backlogs: Vec<u32>,
    /// The players who have lost a seat that they never took, each with that seat's first ticket.
    refused: BTreeMap<String, u64>,
    pub viewers: Viewers,
    pub held: Vec<Held>,
    pub inspections: Vec<(Viewer, Reply<State>)>,
    pub profiles: Vec<(Duration, Reply<String>)>,
    /// An operator has ended the match.
    pub is_ended: bool,
    /// The rules have no function for external events.
    pub refuses_externals: bool,
}

impl Selector {
    pub fn new(limits: Limits, opened_tick: u64, viewers: Viewers) -> Self {
        Self {
            limits,
            opened_tick,
            opened_at: Instant::now(),
            is_in_grace: true,
            waiting: Vec::new(),
            backlogs: Vec::new(),
            refused: BTreeMap::new(),
            viewers,
            held: Vec::new(),
            inspections: Vec::new(),
            profiles: Vec::new(),
            is_ended: false,
            refuses_externals: false,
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

    /// Adds to a selection that has no inputs yet.
    pub fn select_after(
        &mut self,
        mut selection: Selection,
        seating: &mut dyn Seating,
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
            if let Some(entry) = self.command(seating, inbox, ledger, command) {
                selection.record(ledger, entry);
            }
        }
        self.select_inputs(seating, ledger, now, &mut selection);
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

    fn command(
        &mut self,
        seating: &dyn Seating,
        inbox: &Inbox,
        ledger: &Ledger,
        command: Command,
    ) -> Option<Entry> {
        match command {
            Command::Join(applicant, reply) => match self.join(seating, inbox, ledger, applicant) {
                Ok((joined, entry)) => {
                    self.held.push(Held::Joined(reply, joined));
                    entry
                }
                Err(refusal) => refuse(reply, refusal),
            },
            Command::Leave(member, reply) if self.viewers.members().any(|it| Arc::ptr_eq(it, &member)) => {
                self.viewers.detach(inbox, &member.account);
                dismissals::forget(inbox, &member.account);
                let viewer = member.viewer;
                self.held.push(Held::Left(reply, member, Ok(())));
                let Viewer::Seat(seat) = viewer else { return None };
                Some(Entry::new(EntryKind::Leave, seat))
            }
            Command::Leave(_, reply) => refuse(reply, Refusal::NotJoined),
            Command::Dismiss(dismissal, reply) => self.review(inbox, ledger, dismissal, reply),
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
            Command::Profile(duration, reply) => {
                self.profiles.push((duration, reply));
                None
            }
            Command::Visits(reply) => {
                let visits = ledger.visitors().map(|(_, seat)| (seat.visit, seat.admission.account.clone()));
                // The operator may have stopped waiting.
                drop(reply.send(Ok(visits.collect())));
                None
            }
            Command::External(sequence, body, reply) => match ledger.is_new_external(sequence, &body) {
                Ok(true) if self.refuses_externals => refuse(reply, Refusal::InputInvalid),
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
        seating: &dyn Seating,
        inbox: &Inbox,
        ledger: &Ledger,
        applicant: Applicant,
    ) -> Result<(Joined, Option<Entry>), Refusal> {
        let Applicant { connection, account, client, claims, is_expired, accepts_packets, late_seat } =
            applicant;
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
            let member = Member::new(connection, account, Viewer::Spectator, 0);
            self.viewers.attach(inbox, member.clone(), tick);
            inbox.with_packets(|packets| packets.attach(&member, accepts_packets, 0));
            return Ok((Joined { spectator: true, ..joined }, None));
        }

        let session = claims.serial;
        let seat = seating.seat_of(ledger, &claims)?;
        let state = ledger.seats.get(seat as usize).ok_or(Refusal::TicketInvalid)?;
        let admission = connection.admission(account.clone(), session, client);
        let first_ticket = late_seat.as_ref().map_or(0, |seat| seat.first_ticket);
        let was_dismissed = late_seat.is_some() && self.refused.get(&account) == Some(&first_ticket);
        // Its player has returned into another seat, and may have kept a ticket for this one.
        let was_given_up = late_seat.is_none() && state.left && state.admission.account.is_empty();
        if session < first_ticket || was_dismissed || was_given_up {
            return Err(Refusal::SessionClosed);
        }
        state.admits(&admission, first_ticket, is_expired)?;

        let processed = if session == state.admission.session { state.processed } else { 0 };
        let filled = late_seat.filter(|_| state.left || state.admission.account != account);
        let body = filled.map(|seat| seat.encode_to_vec().into()).unwrap_or_default();
        let entry = (!state.connected || state.admission != admission)
            .then(|| Entry { body, ..connect(seat, admission) });

        let member = Member::new(connection, account, Viewer::Seat(seat), session);
        let named_tick = if entry.is_some() { tick } else { ledger.tick };
        self.viewers.attach(inbox, member.clone(), tick);
        inbox.with_packets(|packets| packets.attach(&member, accepts_packets, named_tick));
        Ok((Joined { seat, session, processed, ..joined }, entry))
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
