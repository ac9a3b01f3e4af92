//! Received packets that wait for their state or for the game, and the detection of gaps. It sends nothing.

use std::collections::VecDeque;

use wire::arena::packets::{Delivery, Incoming};

use super::{PacketEvent, ReceivedPacket};

/// Beyond this, one gap replaces all queued events.
const QUEUED_BYTES_MAX: usize = 1024 * 1024;
/// The bytes that each event counts beside its data.
const EVENT_BYTES: usize = 64;

#[derive(Debug)]
pub(super) struct Inbox {
    /// The epoch of the newest reliable delivery.
    pub epoch: u64,
    /// The number that the next reliable delivery should have.
    number: u64,
    queue: VecDeque<Queued>,
    queued_bytes: usize,
    /// The throttled packets that the game has not learned of.
    throttled: u64,
}

#[derive(Debug)]
struct Queued {
    /// The tick of the state that this event and all before it need.
    tick: u64,
    event: PacketEvent,
}

impl Default for Inbox {
    fn default() -> Self {
        Self { epoch: 1, number: 0, queue: VecDeque::new(), queued_bytes: 0, throttled: 0 }
    }
}

impl Inbox {
    pub fn add_reliable(&mut self, delivery: Delivery) {
        if (delivery.epoch, delivery.number) != (self.epoch, self.number) {
            self.push(delivery.tick, PacketEvent::Gap { seat: None });
        }

        self.epoch = delivery.epoch;
        self.number = delivery.number.saturating_add(delivery.packets.len() as u64);
        self.add_throttled(delivery.throttled);
        self.push_packets(delivery, true);
    }

    pub fn add_throttled(&mut self, count: u64) {
        self.throttled = self.throttled.saturating_add(count);
    }

    /// Drops the packets if they would have to wait for a state after `tick`, since they would be stale by then.
    pub fn add_unreliable(&mut self, delivery: Delivery, tick: u64) {
        if self.tick_after_queue(delivery.tick) <= tick {
            self.push_packets(delivery, false);
        }
    }

    /// Takes the next event, unless it needs a state after `tick`.
    pub fn take(&mut self, tick: u64) -> Option<PacketEvent> {
        if self.throttled > 0 {
            return Some(PacketEvent::Throttled { count: std::mem::take(&mut self.throttled) });
        }

        self.queue.front().filter(|first| first.tick <= tick)?;
        let event = self.queue.pop_front()?.event;
        self.queued_bytes -= counted_bytes(&event);
        Some(event)
    }

    pub fn has_queued(&self) -> bool {
        !self.queue.is_empty()
    }

    fn push_packets(&mut self, delivery: Delivery, is_reliable: bool) {
        let seat = delivery.seat;
        for Incoming { channel, data, is_private, is_gap, .. } in delivery.packets {
            let event = if is_gap {
                PacketEvent::Gap { seat: Some(seat) }
            } else {
                PacketEvent::Packet(ReceivedPacket { seat, channel, data, is_private, is_reliable })
            };
            self.push(delivery.tick, event);
        }
    }

    fn push(&mut self, tick: u64, mut event: PacketEvent) {
        if self.queued_bytes + counted_bytes(&event) > QUEUED_BYTES_MAX {
            self.queue.clear();
            self.queued_bytes = 0;
            event = PacketEvent::Gap { seat: None };
        }

        self.queued_bytes += counted_bytes(&event);
        self.queue.push_back(Queued { tick: self.tick_after_queue(tick), event });
    }

    /// Returns the tick that an event of `tick` needs at the end of the queue.
    fn tick_after_queue(&self, tick: u64) -> u64 {
        self.queue.back().map_or(tick, |last| last.tick.max(tick))
    }
}

fn counted_bytes(event: &PacketEvent) -> usize {
    match event {
        PacketEvent::Packet(packet) => EVENT_BYTES + packet.data.len(),
        _ => EVENT_BYTES,
    }
}
