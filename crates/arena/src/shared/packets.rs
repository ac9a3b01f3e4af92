//! Forwards the packets of one match on the thread that has received them. Nothing here is logged or repeated.
//!
//! A sender numbers its reliable packets, and so does each receiver's stream. A loss on either way is therefore
//! noticed, at the latest by a status: it carries the receiver's number, and its answer carries the sender's.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use wire::arena::packets::{BATCH_PACKETS_MAX, Batch, Delivery, Incoming, Outgoing, PACKET_BYTES_MAX};

use super::inbox::Member;
use crate::config::millis;
use crate::environment::Environment;
use crate::stats::Stats;
use crate::view::Viewer;

/// Enough for 1,200 bytes to 15 players 30 times a second, and for some reliable packets beside them.
pub(crate) const BYTES_PER_SECOND_DEFAULT: u32 = 768 * 1024;
/// The bytes that a packet costs beyond its data, for each recipient.
const OVERHEAD_BYTES: usize = 32;
/// The cost that a seat may run ahead.
const BURST: Duration = Duration::from_secs(1);
/// The intervals of a listener's statuses while packets flow, and otherwise.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_STATUS_INTERVAL: Duration = Duration::from_secs(10);
/// Packets count as flowing for this long after the last one.
const ACTIVE_FOR: Duration = Duration::from_secs(5);
/// A status waits behind the earlier packets, so a listener that has not answered it for this long is slow.
const SLOW_AFTER: Duration = Duration::from_secs(1);

/// The packet streams of one match in one epoch.
pub(crate) struct Forwarder {
    match_id: u64,
    epoch: u64,
    pub bytes_per_second: u32,
    opened_at: Instant,
    active_until: Instant,
    /// One for each seat, and the last for the spectators.
    streams: Vec<Stream>,
    senders: Vec<Sender>,
    leader: Option<u32>,
    /// The tick whose state first names that leader.
    leader_tick: u64,
    /// A reliable packet was sent to the present leader, or while there was none.
    has_leader_packets: bool,
}

/// The packets for one seat, or for all spectators.
#[derive(Default)]
struct Stream {
    /// The reliable packets so far, including those for which no client was listening.
    number: u64,
    listeners: Vec<Listener>,
    /// The packets of the current batch.
    reliable: Vec<Incoming>,
    unreliable: Vec<Incoming>,
}

struct Listener {
    member: Arc<Member>,
    /// A released SDK would pass the pushes to its game.
    accepts_packets: bool,
    /// The tick whose state first names this member.
    named_tick: u64,
    asked_at: Option<Instant>,
    unanswered_since: Option<Instant>,
    throttled: u64,
}

#[derive(Default, Clone)]
struct Sender {
    account: String,
    session: u64,
    /// The number of its reliable packets that are accounted for.
    sequence: u64,
    /// It has sent a reliable packet to its own seat, so it may have lost one too.
    reaches_itself: bool,
    /// The time up to which its packets have used their rate.
    spent_until: Option<Instant>,
}

impl Forwarder {
    pub fn new(match_id: u64, epoch: u64, seats: usize, bytes_per_second: u32) -> Self {
        let now = Instant::now();
        Self {
            match_id,
            epoch,
            bytes_per_second: if bytes_per_second == 0 { BYTES_PER_SECOND_DEFAULT } else { bytes_per_second },
            opened_at: now,
            active_until: now,
            streams: (0..=seats).map(|_| Stream::default()).collect(),
            senders: vec![Sender::default(); seats],
            leader: None,
            leader_tick: 0,
            has_leader_packets: false,
        }
    }

    /// Adds a member. A repeated join of its connection interrupts nothing.
    pub fn attach(&mut self, member: &Arc<Member>, accepts_packets: bool, named_tick: u64) {
        if let Some(known) = self.listener(member) {
            known.member = member.clone();
            known.accepts_packets |= accepts_packets;
            return;
        }

        let member = member.clone();
        let listeners = &mut self.stream(member.viewer).listeners;
        listeners.push(Listener {
            member,
            accepts_packets,
            named_tick,
            asked_at: None,
            unanswered_since: None,
            throttled: 0,
        });
    }

    pub fn detach(&mut self, member: &Member) {
        self.stream(member.viewer).listeners.retain(|it| it.member.connection != member.connection);
    }

    /// The successor of a leader that has gone gets a gap, because that one may not have received its last packets.
    pub fn set_leader(&mut self, leader: Option<u32>, tick: u64) {
        let previous = std::mem::replace(&mut self.leader, leader);
        if previous == leader {
            return;
        }
        self.leader_tick = tick;

        let previous = previous.and_then(|seat| self.streams.get(seat as usize));
        self.has_leader_packets &= previous.is_none_or(|stream| stream.listeners.is_empty());
        if let Some(stream) = leader.and_then(|seat| self.streams.get_mut(seat as usize)) {
            stream.number += u64::from(std::mem::take(&mut self.has_leader_packets));
        }
    }

    pub fn is_active(&self, now: Instant) -> bool {
        now < self.active_until
    }

    /// Makes a member's status due. Returns false if its client would not answer one.
    pub fn ask(&mut self, member: &Member) -> bool {
        self.listener(member).filter(|it| it.accepts_packets).map(|it| it.asked_at = None).is_some()
    }

    /// Sends the statuses that are due, and returns when the next one is.
    pub fn send_statuses(&mut self, now: Instant, env: &dyn Environment) -> Option<Instant> {
        let mut status = self.delivery();
        status.time = self.time(now);
        let is_active = self.is_active(now);

        let mut next = None;
        for Stream { number, listeners, .. } in &mut self.streams {
            for listener in listeners.iter_mut().filter(|it| it.accepts_packets) {
                let interval = if is_active { STATUS_INTERVAL } else { IDLE_STATUS_INTERVAL };
                if listener.asked_at.is_none_or(|at| at + interval <= now) {
                    status.number = *number;
                    status.throttled = std::mem::take(&mut listener.throttled);
                    env.push_packets(&listener.member.connection, &status, true);
                    listener.asked_at = Some(now);
                    listener.unanswered_since.get_or_insert(now);
                }
                next = next.into_iter().chain(listener.asked_at.map(|at| at + interval)).min();
            }
        }
        next
    }

    /// Passes a member's packets on.
    pub fn forward(
        &mut self,
        now: Instant,
        member: &Member,
        batch: Batch,
        env: &dyn Environment,
        stats: &Stats,
    ) {
        let echoed_at =
            self.opened_at.checked_add(Duration::from_millis(batch.echo)).filter(|_| batch.echo > 0);
        let Some(listener) = self.listener(member) else { return };
        listener.accepts_packets = true;
        listener.note_answer(echoed_at);
        let mut tick = listener.named_tick;

        let seat = match member.viewer {
            Viewer::Seat(seat) if member.session == batch.session => seat,
            _ => return stats.dropped_packets("not_joined", batch.packets.len()),
        };
        let Some(has_lost) = self.senders[seat as usize].advance(member, &batch) else {
            return stats.dropped_packets("late", batch.packets.len());
        };
        if has_lost {
            let own = self.senders[seat as usize].reaches_itself.then_some(seat as usize);
            self.others(seat).chain(own).for_each(|at| self.streams[at].add_gap());
        }

        if !batch.packets.is_empty() {
            self.active_until = now + ACTIVE_FOR;
            member.note_packets(now);
        }
        if batch.packets.iter().any(|packet| packet.to_leader) {
            tick = tick.max(self.leader_tick);
        }

        let mut throttled = 0;
        for (position, packet) in batch.packets.into_iter().enumerate() {
            let is_valid = position < BATCH_PACKETS_MAX && packet.data.len() <= PACKET_BYTES_MAX;
            if self.route(now, seat, packet, is_valid) {
                stats.packets.increment(1);
            } else {
                stats.dropped_packets(if is_valid { "rate" } else { "size" }, 1);
                throttled += 1;
            }
        }
        self.listener(member).into_iter().for_each(|it| it.throttled += throttled);

        let mut delivery = self.delivery();
        delivery.tick = tick;
        delivery.seat = seat;
        self.streams.iter_mut().for_each(|stream| stream.deliver(now, &mut delivery, env, stats));
    }

    /// Adds a packet to the streams of its recipients. Returns false if it exceeds a limit.
    fn route(&mut self, now: Instant, seat: u32, packet: Outgoing, is_valid: bool) -> bool {
        let Outgoing { channel, data, mut to, to_leader, is_unreliable, .. } = packet;
        let seats = self.senders.len();
        let is_private = to_leader || !to.is_empty();

        to.extend(self.leader.filter(|_| to_leader));
        self.has_leader_packets |= to_leader && !is_unreliable;
        let mut recipients: Vec<usize> = match is_private {
            true => to.iter().map(|seat| *seat as usize).filter(|at| *at < seats).collect(),
            false => self.others(seat).collect(),
        };
        recipients.sort_unstable();
        recipients.dedup();
        self.senders[seat as usize].reaches_itself |= !is_unreliable && recipients.contains(&(seat as usize));

        // Spectators are free, so that they cannot use up a player's rate.
        let players = recipients.iter().filter(|at| **at < seats && !self.streams[**at].listeners.is_empty());
        let bytes = (data.len() + OVERHEAD_BYTES) * players.count().max(1);
        let cost = Duration::from_secs(bytes as u64) / self.bytes_per_second;
        let is_accepted = is_valid && self.senders[seat as usize].spend(now, cost);

        let mut incoming = Incoming::default();
        incoming.channel = channel;
        incoming.data = data;
        incoming.is_private = is_private;
        for at in recipients {
            let stream = &mut self.streams[at];
            match (is_accepted, is_unreliable) {
                (true, true) => stream.unreliable.push(incoming.clone()),
                (true, false) => stream.reliable.push(incoming.clone()),
                (false, false) => stream.add_gap(),
                (false, true) => {}
            }
        }
        is_accepted
    }

    /// Returns the streams of the other seats and of the spectators.
    fn others(&self, seat: u32) -> impl Iterator<Item = usize> + use<> {
        (0..self.streams.len()).filter(move |at| *at != seat as usize)
    }

    fn stream(&mut self, viewer: Viewer) -> &mut Stream {
        let at = if let Viewer::Seat(seat) = viewer { seat as usize } else { self.senders.len() };
        &mut self.streams[at]
    }

    fn listener(&mut self, member: &Member) -> Option<&mut Listener> {
        self.stream(member.viewer).listeners.iter_mut().find(|it| it.member.connection == member.connection)
    }

    fn delivery(&self) -> Delivery {
        let mut delivery = Delivery::default();
        delivery.match_id = self.match_id;
        delivery.epoch = self.epoch;
        delivery
    }

    /// It is rounded up, so that it is never 0.
    fn time(&self, now: Instant) -> u64 {
        millis(now.saturating_duration_since(self.opened_at)) + 1
    }
}

impl Stream {
    fn add_gap(&mut self) {
        if self.reliable.last().is_none_or(|last| !last.is_gap) {
            let mut gap = Incoming::default();
            gap.is_gap = true;
            self.reliable.push(gap);
        }
    }

    fn deliver(&mut self, now: Instant, delivery: &mut Delivery, env: &dyn Environment, stats: &Stats) {
        for is_reliable in [true, false] {
            let packets = if is_reliable { &mut self.reliable } else { &mut self.unreliable };
            if packets.is_empty() {
                continue;
            }

            delivery.packets.clear();
            delivery.packets.append(packets);
            delivery.number = if is_reliable { self.number } else { 0 };
            self.number += if is_reliable { delivery.packets.len() as u64 } else { 0 };

            for listener in self.listeners.iter().filter(|it| it.accepts_packets) {
                if is_reliable || listener.unanswered_since.is_none_or(|at| now < at + SLOW_AFTER) {
                    env.push_packets(&listener.member.connection, delivery, is_reliable);
                } else {
                    stats.dropped_packets("slow_receiver", delivery.packets.len());
                }
            }
        }
    }
}

impl Listener {
    fn note_answer(&mut self, echoed_at: Option<Instant>) {
        let Some((echoed_at, asked_at)) = echoed_at.zip(self.asked_at) else { return };
        self.unanswered_since = (echoed_at < asked_at).then(|| asked_at.min(echoed_at + STATUS_INTERVAL));
    }
}

impl Sender {
    /// Counts a batch, and returns whether reliable packets before it may be lost. Returns `None` if a later batch has
    /// overtaken it, so that it is already reported as lost.
    fn advance(&mut self, member: &Member, batch: &Batch) -> Option<bool> {
        // The last packets of a page that was reloaded are unknown.
        let mut has_lost = false;
        if self.session != member.session {
            has_lost = self.sequence > 0 && self.account == member.account;
            self.account.clone_from(&member.account);
            self.session = member.session;
            self.sequence = 0;
        }
        if batch.sequence < self.sequence {
            return None;
        }

        has_lost |= batch.sequence > self.sequence;
        let reliable = batch.packets.iter().filter(|packet| !packet.is_unreliable).count();
        self.sequence = batch.sequence.saturating_add(reliable as u64);
        Some(has_lost)
    }

    /// The last packet may exceed the burst, so that even a low rate lets the largest packet pass.
    fn spend(&mut self, now: Instant, cost: Duration) -> bool {
        let from = self.spent_until.map_or(now, |until| until.max(now));
        let has_rate = from < now + BURST;
        if has_rate {
            self.spent_until = Some(from + cost);
        }
        has_rate
    }
}
