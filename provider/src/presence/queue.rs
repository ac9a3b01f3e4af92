//! The reliable pushes of one session: numbering, acknowledgement, overflow and replay.
//!
//! Core: it returns the messages to send once its change is durable.

use wire::session::message::{Reliable, Resync};

use super::records::{Queue, StoredPush};

/// The acknowledged pushes that a stored queue may still have.
const UNWRITTEN_MAX: u64 = 16;

/// The acknowledgements of a connection, at the provider that receives them.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Acknowledged {
    pub received: u64,
    /// As last written to the queue.
    unwritten_until: u64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub count: usize,
    pub bytes: usize,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Outgoing {
    Push(Reliable),
    Resync(Resync),
}

impl Acknowledged {
    /// Notes an acknowledgement, and returns false if the queue must have it too.
    pub fn keep(&mut self, received: u64) -> bool {
        let is_kept = received <= self.unwritten_until;
        if is_kept {
            self.received = self.received.max(received);
        }
        is_kept
    }
}

impl Queue {
    /// Appends a push. If the queue is full, all earlier ones are dropped.
    pub fn push(&mut self, push: StoredPush, limits: Limits) -> Vec<Outgoing> {
        let is_full = |queue: &Self| {
            let bytes: usize = queue.pushes.iter().chain([&push]).map(|push| push.body.len()).sum();
            queue.pushes.len() >= limits.count || bytes > limits.bytes
        };

        // The client may have acknowledged these. If it lacks one, its next replay begins with a Resync.
        while self.base < self.unwritten_until && !self.pushes.is_empty() && is_full(self) {
            self.pushes.remove(0);
            self.base += 1;
            self.overflowed = true;
        }

        let mut out = Vec::new();
        if is_full(self) {
            self.base = self.last();
            self.overflowed = true;
            self.pushes = Vec::new();
            out.push(Outgoing::Resync(Resync { dropped: self.base }));
        }
        out.push(numbered(self.last() + 1, &push));
        self.pushes.push(push);
        out
    }

    /// Returns whether [`acknowledge`](Self::acknowledge) would change the queue.
    pub fn is_advanced_by(&self, received: u64) -> bool {
        (self.overflowed && received >= self.base) || (received > self.base && !self.pushes.is_empty())
    }

    /// Forgets the pushes up to this number. A number that was never assigned counts as the last.
    pub fn acknowledge(&mut self, received: u64) {
        let Some(count) = received.min(self.last()).checked_sub(self.base) else { return };
        self.pushes.drain(..count as usize);
        self.pushes.shrink_to_fit();
        (self.base, self.overflowed) = (self.base + count, false);
    }

    /// Like [`acknowledge`](Self::acknowledge), and lets the next acknowledgements stay in memory.
    pub fn acknowledge_ahead(&mut self, received: u64) -> Acknowledged {
        self.acknowledge(received);
        self.unwritten_until = self.base + UNWRITTEN_MAX;
        Acknowledged { received: received.min(self.base), unwritten_until: self.unwritten_until }
    }

    /// Returns whether a push that was dropped as possibly acknowledged has never reached the client.
    pub fn has_trimmed_beyond(&self, received: u64) -> bool {
        self.overflowed && received < self.base && self.base <= self.unwritten_until
    }

    /// Returns everything that the client has not acknowledged.
    pub fn replay(&self) -> Vec<Outgoing> {
        let resync = self.overflowed.then_some(Outgoing::Resync(Resync { dropped: self.base }));
        let pushes = self.pushes.iter().zip(self.base + 1..).map(|(push, number)| numbered(number, push));
        resync.into_iter().chain(pushes).collect()
    }

    fn last(&self) -> u64 {
        self.base + self.pushes.len() as u64
    }
}

fn numbered(number: u64, push: &StoredPush) -> Outgoing {
    Outgoing::Push(Reliable { number, type_id: push.type_id, body: push.body.clone().into() })
}
