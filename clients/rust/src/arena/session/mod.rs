//! One client's part in a match: joins, rejoins and resends. The connection's reader and the handles call it
//! directly, and a task calls it for timeouts, so a state or a reply wakes only the task that waits for it.
//!
//! Its requests bypass the client's table of requests: one that is stuck at a frozen owner must neither use up the
//! in-flight limit nor delay a move to another linkd.

mod packets;
mod receive;

use std::sync::Arc;
use std::time::Duration;

use base::TypeId;
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::Notify;
use tokio::time::Instant;
use wire::payload::Head;

use self::packets::Outbox;
use super::inbox::Inbox;
use super::inputs::{Inputs, Numbered, Sent};
use super::message::{Input, Join, Joined, Leave, MatchResult, Protocols, ResultRequest};
use super::states::Baselines;
use super::timed::{PacketJoin, TimedInput};
use super::{MatchError, MatchOptions, MatchStats, Refusal};
use crate::bots::Random;
use crate::link::Link;
use crate::{Client, Error};

/// The delay before a failed request is repeated.
pub(super) const RETRY_DELAY: std::ops::Range<Duration> =
    Duration::from_millis(70)..Duration::from_millis(130);
/// A join or a request for the result is repeated after this long without a reply. A late reply still counts.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// Attempts whose replies are still accepted.
const ATTEMPTS_MAX: usize = 16;
/// The client joins again after this long without a state, or after five ticks if they take longer.
const STATE_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for an event-driven match, whose owner drops a connection that is silent for a minute.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// The client joins again if an input or a leave has no reply after this long, although states arrive.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Shared {
    pub session: Mutex<Session>,
    pub signals: Arc<Signals>,
}

#[derive(Debug, Default)]
pub(super) struct Signals {
    /// A deadline has moved forwards, or the connection has changed.
    pub timer: Notify,
    /// A state has arrived, or the session has ended.
    pub state: Notify,
    /// A join has succeeded, or the session has ended.
    pub phase: Notify,
    /// The inbox may have an event for the game, or the session has ended.
    pub packet: Notify,
}

/// Repeated attempts to join, or to fetch the result.
#[derive(Debug)]
struct Recovery {
    wants_result: bool,
    /// An event-driven match was only idle, and no attempt has failed yet.
    is_routine: bool,
    since: Instant,
    next_attempt: Instant,
    /// The request numbers of the latest attempts on the current connection.
    requests: Vec<i64>,
    /// The inputs that were answered before the first attempt.
    answered: u64,
    last_error: MatchError,
}

#[derive(Debug)]
pub(super) struct Session {
    client: Client,
    protocols: Protocols,
    options: MatchOptions,
    signals: Arc<Signals>,
    join: Join,
    random: Random,
    /// The connection that the request numbers refer to.
    link: Option<Arc<Link>>,
    recovery: Option<Recovery>,
    /// The latest successful join.
    pub joined: Option<Joined>,
    pub end: Option<Result<MatchResult, MatchError>>,
    /// The newest epoch of any message.
    epoch: u64,
    /// The newest epoch for which a join was sent.
    epoch_requested: u64,
    /// Until then, a failure does not cause an immediate join.
    cooldown_until: Instant,
    inputs: Inputs,
    /// Set while inputs are held after a temporary refusal.
    resend_at: Option<Instant>,
    is_leaving: bool,
    leave: Option<Sent>,
    pub baselines: Baselines,
    /// The time of the latest state or successful join.
    active_at: Instant,
    /// When the newest state's time arrived.
    timed_at: Instant,
    /// The device may have slept, so an event-driven match joins again early to get the time.
    checks_clock: bool,
    /// Counts the states for the game, including those that only correct the time.
    pub deliveries: u64,
    unacknowledged_since: Option<Instant>,
    acknowledges_full_state: bool,
    outbox: Outbox,
    pub inbox: Inbox,
    pub stats: MatchStats,
}

impl Session {
    pub fn new(
        client: Client,
        module: i32,
        join: Join,
        options: MatchOptions,
        signals: Arc<Signals>,
    ) -> Self {
        let now = Instant::now();
        let mut session = Self {
            client,
            protocols: Protocols::of(module),
            options,
            signals,
            random: Random::new(join.client, 0),
            join,
            link: None,
            recovery: None,
            joined: None,
            end: None,
            epoch: 0,
            epoch_requested: 0,
            cooldown_until: now,
            inputs: Inputs::default(),
            resend_at: None,
            is_leaving: false,
            leave: None,
            baselines: Baselines::default(),
            active_at: now,
            timed_at: now,
            checks_clock: false,
            deliveries: 0,
            unacknowledged_since: None,
            acknowledges_full_state: false,
            outbox: Outbox::default(),
            inbox: Inbox::default(),
            stats: MatchStats::default(),
        };
        session.recover(now);
        session
    }

    pub fn is_recovering(&self) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| !recovery.is_routine)
    }

    fn is_event_driven(&self) -> bool {
        self.joined.as_ref().is_some_and(|joined| joined.tick_rate == 0)
    }

    /// Checks that the client may send inputs and packets.
    fn check_playing(&self) -> Result<(), MatchError> {
        match &self.end {
            Some(Ok(_)) => Err(MatchError::Ended { applied: false }),
            Some(Err(error)) => Err(error.clone()),
            None if self.is_leaving => Err(MatchError::Left),
            None if self.joined.as_ref().is_some_and(|joined| joined.spectator) => Err(MatchError::Spectator),
            None => Ok(()),
        }
    }

    /// Numbers an input, and sends it unless earlier ones are held.
    pub fn input(&mut self, body: Bytes, seen_tick: u64) -> Result<Numbered, MatchError> {
        self.check_playing()?;
        let numbered = self.inputs.add(body, seen_tick)?;

        self.flush_packets();
        if self.recovery.is_none() && self.resend_at.is_none() {
            self.send_inputs(self.inputs.pending.len() - 1, Instant::now());
        }
        Ok(numbered)
    }

    pub fn check_clock(&mut self) {
        self.checks_clock = true;
        self.signals.timer.notify_one();
    }

    pub fn leave(&mut self) {
        self.flush_packets();
        self.is_leaving = true;
        self.send_leave(Instant::now());
    }

    /// Handles timeouts and changes of the connection. Returns the next deadline, or `None` after the end.
    pub fn poll(&mut self, now: Instant) -> Option<Instant> {
        if self.end.is_some() {
            return None;
        }
        self.follow_connection(now);
        if self.recovery.is_none() && self.deadline() <= now {
            self.recover(now).is_routine =
                self.is_event_driven() && self.reply_deadline().is_none_or(|at| now < at);
        }
        if self.outbox.due.is_some_and(|at| at <= now) {
            self.send_batch();
        }
        if self.resend_at.is_some_and(|at| at <= now) {
            self.send_inputs(0, now);
        }
        let after = self.options.join_timeout;
        match &self.recovery {
            Some(recovery) if now - recovery.since >= after => {
                let last = Box::new(recovery.last_error.clone());
                self.finish(Err(MatchError::Unreachable { after, last }));
            }
            Some(recovery) if recovery.next_attempt <= now => self.attempt(now),
            _ => {}
        }
        let next = match &self.recovery {
            Some(Recovery { since, next_attempt, .. }) => {
                since.checked_add(after).map_or(*next_attempt, |limit| limit.min(*next_attempt))
            }
            // A new input does not wake the timer, so it must not sleep beyond that input's timeout.
            None => self.deadline().min(self.resend_at.unwrap_or(now + REPLY_TIMEOUT)),
        };
        self.end.is_none().then(|| self.outbox.due.map_or(next, |due| due.min(next)))
    }

    fn follow_connection(&mut self, now: Instant) {
        let link = match self.client.link() {
            Ok(link) => Some(link),
            Err(Error::Reconnecting) => None,
            Err(error) => return self.finish(Err(error.into())),
        };
        if link.as_ref().map(Arc::as_ptr) != self.link.as_ref().map(Arc::as_ptr) {
            self.link = link;
            self.inputs.forget_requests();
            self.recover(now).requests.clear();
        }
    }

    /// Returns when the owner counts as unresponsive.
    fn deadline(&self) -> Instant {
        let timeout = match self.joined.as_ref().map_or(1, |joined| joined.tick_rate) {
            0 if self.checks_clock => STATE_TIMEOUT,
            0 => IDLE_TIMEOUT,
            tick_rate => STATE_TIMEOUT.max(Duration::from_secs(5) / tick_rate),
        };
        let states = self.active_at + timeout;
        self.reply_deadline().map_or(states, |at| at.min(states))
    }

    fn reply_deadline(&self) -> Option<Instant> {
        let oldest = self.inputs.pending.front().and_then(|input| input.latest).or(self.leave);
        oldest.map(|sent| sent.at + REPLY_TIMEOUT)
    }

    /// Schedules an attempt, and holds inputs until one succeeds.
    fn recover(&mut self, at: Instant) -> &mut Recovery {
        (self.resend_at, self.leave) = (None, None);
        self.signals.timer.notify_one();
        let recovery = self.recovery.get_or_insert_with(|| Recovery {
            wants_result: false,
            is_routine: false,
            since: Instant::now(),
            next_attempt: at,
            requests: Vec::new(),
            answered: self.inputs.answered(),
            last_error: Error::Timeout(ATTEMPT_TIMEOUT).into(),
        });
        recovery.next_attempt = at;
        recovery.is_routine = false;
        recovery
    }

    fn attempt(&mut self, now: Instant) {
        let sent = if self.recovery.as_ref().is_some_and(|recovery| recovery.wants_result) {
            self.request(self.protocols.result.type_id, &ResultRequest { match_id: self.join.match_id })
        } else {
            self.acknowledges_full_state = true;
            let mut join = PacketJoin::from(self.join.clone());
            join.accepts_packets = 1;
            self.request(self.protocols.join.type_id, &join)
        };
        let Some(recovery) = &mut self.recovery else { return };
        recovery.next_attempt = now + ATTEMPT_TIMEOUT;
        recovery.is_routine &= sent.is_ok() && recovery.requests.is_empty();
        match sent {
            Ok(request) => {
                if recovery.requests.len() == ATTEMPTS_MAX {
                    recovery.requests.remove(0);
                }
                recovery.requests.push(request);
            }
            Err(error @ Error::TooLarge { .. }) => self.finish(Err(error.into())),
            Err(error) => recovery.last_error = error.into(),
        }
    }

    fn request(&self, type_id: TypeId, message: &impl Message) -> Result<i64, Error> {
        let link = self.link.as_ref().ok_or(Error::Reconnecting)?;
        let request = link.calls.number();
        link.send(type_id, Head::request(request), message, self.client.options().payload_bytes_max)?;
        Ok(request)
    }

    /// Sends the unanswered inputs from this index on.
    fn send_inputs(&mut self, first: usize, now: Instant) {
        let Some(Joined { session, processed, epoch: owner, .. }) = self.joined else { return };
        let (match_id, (epoch, acknowledged)) = (self.join.match_id, self.baselines.position());
        self.resend_at = None;
        self.inputs.pending.range_mut(first..).for_each(|input| input.supersede());
        for index in first..self.inputs.pending.len() {
            let (sequence, body) =
                (self.inputs.pending[index].sequence, self.inputs.pending[index].body.clone());
            let mut message =
                TimedInput::from(Input { match_id, session, sequence, body, epoch, acknowledged });
            message.seen_tick = self.inputs.pending[index].seen_tick;
            let request = match self.request(self.protocols.input.type_id, &message) {
                Ok(request) => request,
                Err(error @ Error::TooLarge { .. }) => return self.finish(Err(error.into())),
                Err(_) => return self.resend_later(now),
            };
            let input = &mut self.inputs.pending[index];
            self.stats.resent_inputs += u64::from(input.was_sent);
            (input.latest, input.was_sent) = (Some(Sent { request, at: now }), true);
            input.epoch = (sequence > processed).then_some(owner);
            self.unacknowledged_since = None;
        }
    }

    fn resend_later(&mut self, now: Instant) {
        if self.resend_at.is_none() {
            self.resend_at = Some(now + self.random.duration(&RETRY_DELAY));
            self.signals.timer.notify_one();
        }
    }

    /// Sends a requested leave once every input is answered.
    fn send_leave(&mut self, now: Instant) {
        let is_idle = self.recovery.is_none() && self.inputs.pending.is_empty() && self.end.is_none();
        let Some(joined) =
            self.joined.as_ref().filter(|_| self.is_leaving && is_idle && self.leave.is_none())
        else {
            return;
        };
        let leave = Leave { match_id: self.join.match_id, session: joined.session };
        match self.request(self.protocols.leave.type_id, &leave) {
            Ok(request) => self.leave = Some(Sent { request, at: now }),
            Err(error) => self.failed(error.into(), now),
        }
    }

    /// Ends the session and completes the unanswered inputs. The first end stays.
    pub fn finish(&mut self, end: Result<MatchResult, MatchError>) {
        if self.end.is_some() {
            return;
        }
        let processed = end.as_ref().map_err(Clone::clone).and_then(|result| {
            let ours = |seat, session| {
                // An aborted match has no session for a seat if none of its inputs was stored.
                self.joined.as_ref().is_some_and(|it| it.seat == seat && [0, it.session].contains(&session))
            };
            let player = result.players.iter().find(|player| ours(player.seat, player.session));
            // The result counts only the inputs of a seat's last session.
            player.map(|player| player.processed).ok_or(MatchError::Refused(Refusal::SessionClosed))
        });
        for input in self.inputs.pending.drain(..) {
            let ended = |processed| MatchError::Ended { applied: input.sequence <= processed };
            let error = processed.clone().map_or_else(|error| error, ended);
            input.complete(Err(error), None);
        }
        (self.end, self.recovery, self.link) = (Some(end), None, None);
        self.signals.timer.notify_one();
        self.signals.state.notify_waiters();
        self.signals.phase.notify_waiters();
        self.signals.packet.notify_waiters();
    }
}
