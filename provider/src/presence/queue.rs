//! The reliable pushes of one session: numbering, acknowledgement, overflow and replay.
//!
//! Core: it returns the messages to send once its change is durable.

use wire::session::message::{Reliable, Resync};

use super::records::{Queue, StoredPush};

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

impl Queue {
    /// Appends a push. If the queue is full, all earlier ones are dropped.
    pub fn push(&mut self, push: StoredPush, limits: Limits) -> Vec<Outgoing> {
        let bytes: usize = self.pushes.iter().chain([&push]).map(|push| push.body.len()).sum();
        let mut out = Vec::new();
        if self.pushes.len() >= limits.count || bytes > limits.bytes {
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
