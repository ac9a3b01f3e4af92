//! The bounded queues between request handlers and the task of one match.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use node::lock::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, oneshot, watch};
use tokio::time::Instant;
use wire::arena::Refusal;
use wire::arena::message::{Ack, Applied, INPUT_BYTES_MAX, Input, Joined, State};
use wire::arena::timed::TimedInput;

use crate::allocation::zone_records::ZoneRecord;
use crate::environment::Connection;
use crate::error::Error;
use crate::lock_order;
pub(crate) use crate::shared::member::Member;
use crate::shared::membership::HostId;
use crate::shared::packets::Forwarder;
use crate::storage::records::SeatSpec;
use crate::ticket::{Claims, TicketKey};
use crate::view::Viewer;

/// Pending joins, leaves and external events of a match, and the share of one account.
const COMMANDS_MAX: usize = 512;
const COMMANDS_PER_ACCOUNT_MAX: usize = 4;

pub(crate) type Reply<T> = oneshot::Sender<Result<T, Error>>;

pub(crate) struct PendingInput {
    pub member: Arc<Member>,
    pub sequence: u64,
    pub body: Bytes,
    pub seen_tick: u64,
    pub arrived: Instant,
    pub reply: InputReply,
}

/// Sends the reply to an input. It is called once, on any thread, and under none of this crate's locks.
pub type Responder = Box<dyn FnOnce(Result<Applied, Refusal>) + Send + Sync>;

/// Holds one of the member's permits until the input is answered.
pub(crate) struct InputReply {
    respond: Option<Responder>,
    slot: Option<OwnedSemaphorePermit>,
}

impl InputReply {
    pub fn new(respond: Responder) -> Self {
        Self { respond: Some(respond), slot: None }
    }

    pub fn send(mut self, result: Result<Applied, Refusal>) {
        self.finish(result);
    }

    fn finish(&mut self, result: Result<Applied, Refusal>) {
        self.slot = None;
        if let Some(respond) = self.respond.take() {
            respond(result);
        }
    }
}

impl Drop for InputReply {
    /// This host no longer runs the match. The client then joins again and resends.
    fn drop(&mut self) {
        self.finish(Err(Refusal::Recovering));
    }
}

/// The matches of a host that each connection has joined.
#[derive(Default)]
pub(crate) struct Joins(Mutex<BTreeSet<(Connection, u64)>>);

/// Lists a connection in [`Joins`] until it is dropped.
pub(crate) struct ListedJoin(Arc<Joins>, (Connection, u64));

impl Joins {
    pub fn add(self: &Arc<Self>, connection: Connection, match_id: u64) -> ListedJoin {
        let key = (connection, match_id);
        self.0.lock().insert(key.clone());
        ListedJoin(self.clone(), key)
    }

    pub fn matches_of(&self, connection: &Connection) -> Vec<u64> {
        self.0
            .lock()
            .range((connection.clone(), 0)..=(connection.clone(), u64::MAX))
            .map(|(_, id)| *id)
            .collect()
    }
}

impl Drop for ListedJoin {
    fn drop(&mut self) {
        let Self(joins, key) = self;
        joins.0.lock().remove(key);
    }
}

/// A join with an authentic ticket.
pub(crate) struct Applicant {
    pub connection: Connection,
    pub account: String,
    pub client: u64,
    pub claims: Claims,
    pub is_expired: bool,
    pub accepts_packets: bool,
    /// The seat of a player that the match does not have, as the allocation has it.
    pub late_seat: Option<SeatSpec>,
}

/// A player who loses the seat if it is banned, or else if it has never joined.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Dismissal {
    pub account: String,
    /// Identifies the seat; see [`SeatSpec::first_ticket`].
    pub first_ticket: u64,
    pub is_banned: bool,
}

pub(crate) enum Command {
    Join(Applicant, Reply<Joined>),
    Leave(Arc<Member>, Reply<()>),
    /// The reply is whether the match has the player. Otherwise it refuses the player from now on.
    Dismiss(Dismissal, Reply<bool>),
    External(u64, Bytes, Reply<()>),
    Cancel(Reply<()>),
    End(Reply<()>),
    Inspect(Viewer, Reply<State>),
    /// The reply is the JSON of a CPU profile.
    Profile(Duration, Reply<String>),
    Visits(Reply<BTreeMap<u64, String>>),
}

impl Command {
    fn account(&self) -> Option<&str> {
        match self {
            Self::Join(applicant, _) => Some(&applicant.account),
            Self::Leave(member, _) => Some(&member.account),
            _ => None,
        }
    }
}

/// A request to stop at the next tick and release the match.
pub(crate) struct Handover {
    /// Empty for any host.
    pub successor: String,
    /// Receives the successor's epoch, or 0 without a named successor.
    pub reply: Reply<u64>,
}

/// A handover that ended before the release, so that the match has stayed.
pub(crate) struct FailedTrial {
    pub at: Instant,
    pub error: Error,
}

/// The values that are known once the match accepts joins.
pub(crate) struct Opened {
    pub key: TicketKey,
    pub generation: u64,
    pub epoch: u64,
    /// The last mail that a zone had applied at that time.
    pub received: u64,
    /// The players who have a seat in the match.
    pub accounts: Mutex<BTreeSet<String>>,
    pub packets: Option<Mutex<Forwarder, { lock_order::PACKETS }>>,
}

#[derive(Default)]
struct Queues {
    /// The refusal of all further requests.
    closed: Option<Refusal>,
    members: BTreeMap<Connection, Arc<Member>>,
    commands: Vec<Command>,
    inputs: Vec<PendingInput>,
    handover: Option<Handover>,
    /// When the current or next tick is due, and how long the last one took.
    timing: Option<(Instant, Duration)>,
}

#[derive(Default)]
pub(crate) struct Inbox {
    queues: Mutex<Queues>,
    pub opened: OnceLock<Opened>,
    /// Wakes an event-driven match.
    pub changed: Notify,
    /// Ends the match's task as a crash would.
    pub abandoned: Notify,
    /// The latest durable record of a zone that is awake under this owner; otherwise the default.
    pub zone: watch::Sender<Arc<ZoneRecord>>,
    /// The allocation is draining.
    pub is_cancelled: AtomicBool,
    /// The recent failures, by successor.
    pub failed_trials: Mutex<BTreeMap<HostId, FailedTrial>>,
}

impl Inbox {
    /// Refuses all further requests. Pending ones fail with an unknown outcome.
    pub fn close(&self, refusal: Refusal) {
        let closed = Queues { closed: Some(refusal), ..Queues::default() };
        let pending = std::mem::replace(&mut *self.queues.lock(), closed);
        // Outside the lock, since a failed input is finished on this thread.
        drop(pending);
    }

    pub fn is_closed(&self) -> bool {
        self.queues.lock().closed.is_some()
    }

    pub fn opened(&self) -> Result<&Opened, Refusal> {
        self.queues.lock().closed.map_or_else(|| self.opened.get().ok_or(Refusal::Recovering), Err)
    }

    pub fn member(&self, connection: &Connection) -> Result<Arc<Member>, Refusal> {
        let queues = self.queues.lock();
        let member =
            queues.members.get(connection).cloned().ok_or(queues.closed.unwrap_or(Refusal::NotJoined))?;
        drop(queues);

        member.note_message(Instant::now());
        Ok(member)
    }

    /// Returns `None` unless the match has packets.
    pub fn with_packets<T>(&self, work: impl FnOnce(&mut Forwarder) -> T) -> Option<T> {
        Some(work(&mut self.opened.get()?.packets.as_ref()?.lock()))
    }

    pub fn members(&self) -> Vec<Arc<Member>> {
        self.queues.lock().members.values().cloned().collect()
    }

    /// Notes the newest state that a member has decoded.
    pub fn acknowledge(&self, now: Instant, member: &Member, ack: &Ack) {
        if self.opened.get().is_some_and(|opened| opened.epoch == ack.epoch) {
            member.acknowledged.fetch_max(ack.tick, Ordering::Relaxed);
            member.lag.lock().acknowledged(now, ack.tick);
        }
    }

    pub fn attach(&self, member: &Arc<Member>) {
        self.queues.lock().members.insert(member.connection.clone(), member.clone());
    }

    pub fn detach(&self, member: &Member) {
        self.queues.lock().members.remove(&member.connection);
        self.with_packets(|packets| packets.detach(member));
    }

    /// Queues an input, or returns its reply with the refusal.
    pub fn input(
        &self,
        connection: &Connection,
        timed: TimedInput,
        mut reply: InputReply,
    ) -> Result<(), (InputReply, Refusal)> {
        let arrived = Instant::now();
        let member = match self.sender_of(connection, &timed.input, arrived) {
            Ok(member) => member,
            Err(refusal) => return Err((reply, refusal)),
        };
        reply.slot = member.slots.clone().try_acquire_owned().ok();
        if reply.slot.is_none() {
            return Err((reply, Refusal::QueueFull));
        }

        let mut queues = self.queues.lock();
        if let Some(refusal) = queues.closed {
            return Err((reply, refusal));
        }
        let TimedInput { input: Input { sequence, body, .. }, seen_tick, .. } = timed;
        queues.inputs.push(PendingInput { member, sequence, body, seen_tick, arrived, reply });
        self.changed.notify_one();
        Ok(())
    }

    /// Checks an input, and notes the state that it acknowledges.
    fn sender_of(
        &self,
        connection: &Connection,
        input: &Input,
        now: Instant,
    ) -> Result<Arc<Member>, Refusal> {
        let member = self.member(connection)?;
        self.acknowledge(
            now,
            &member,
            &Ack { match_id: input.match_id, epoch: input.epoch, tick: input.acknowledged },
        );

        if member.viewer == Viewer::Spectator || member.session != input.session {
            return Err(Refusal::SessionClosed);
        }
        if input.body.len() > INPUT_BYTES_MAX || input.sequence == 0 {
            return Err(Refusal::InputInvalid);
        }
        Ok(member)
    }

    /// Queues a command and waits for its reply.
    pub async fn command<T>(&self, command: impl FnOnce(Reply<T>) -> Command) -> Result<T, Error> {
        let (sender, reply) = oneshot::channel();
        let command = command(sender);
        {
            let mut queues = self.queues.lock();
            queues.closed.map_or(Ok(()), Err)?;
            let own = |other: &&Command| other.account().is_some() && other.account() == command.account();
            let commands = &queues.commands;
            if commands.len() >= COMMANDS_MAX
                || commands.iter().filter(own).count() >= COMMANDS_PER_ACCOUNT_MAX
            {
                return Err(Refusal::QueueFull.into());
            }
            queues.commands.push(command);
        }
        self.changed.notify_one();
        received(reply).await
    }

    /// Returns whether a join or a leave of this account waits for a tick.
    pub fn has_command_of(&self, account: &str) -> bool {
        self.queues.lock().commands.iter().any(|command| command.account() == Some(account))
    }

    pub async fn hand_over(&self, successor: String) -> Result<u64, Error> {
        let (reply, done) = oneshot::channel();
        {
            let mut queues = self.queues.lock();
            queues.closed.map_or(Ok(()), Err)?;
            if queues.handover.is_some() {
                return Err(Refusal::Recovering.into());
            }
            queues.handover = Some(Handover { successor, reply });
        }
        self.changed.notify_one();
        received(done).await
    }

    /// Returns up to `max` commands, and moves all inputs to `inputs`.
    pub fn take(&self, max: usize, inputs: &mut Vec<PendingInput>) -> Vec<Command> {
        let mut queues = self.queues.lock();
        inputs.append(&mut queues.inputs);
        let count = queues.commands.len().min(max);
        if count < queues.commands.len() {
            self.changed.notify_one();
        }
        queues.commands.drain(..count).collect()
    }

    pub fn take_handover(&self) -> Option<Handover> {
        self.queues.lock().handover.take()
    }

    pub fn set_timing(&self, next_due: Instant, took: Duration) {
        self.queues.lock().timing = Some((next_due, took));
    }

    pub fn clear_timing(&self) {
        self.queues.lock().timing = None;
    }

    /// Returns the time that the last tick took, or that the current one has taken so far if that is longer.
    pub fn tick_delay(&self, now: Instant) -> Option<Duration> {
        self.queues.lock().timing.map(|(due, took)| took.max(now.saturating_duration_since(due)))
    }
}

/// A dropped sender means that this host no longer runs the match. The client then joins again and resends.
pub(crate) async fn received<T>(reply: oneshot::Receiver<Result<T, Error>>) -> Result<T, Error> {
    reply.await.unwrap_or_else(|_| Err(Refusal::Recovering.into()))
}
