//! The event queue, ordered by time and then by insertion.

use std::collections::BTreeMap;

use base::{LinkSid, Mono};

use super::network::{ConnId, ProcessId, Side};
use super::provider::Job;
use super::talk::Packet;

/// A scheduled event.
#[derive(Debug)]
pub enum Item {
    /// A message reaches the end `to` of a connection.
    Deliver {
        conn: ConnId,
        to: Side,
        talk: Packet,
    },
    /// The end `to` of a connection learns that the connection is over.
    Gone {
        conn: ConnId,
        to: Side,
    },
    /// A process's timer.
    Tick(ProcessId),
    /// A handler of a provider has done its work.
    Worked {
        at: ProcessId,
        conn: ConnId,
        sid: LinkSid,
        job: Job,
    },
    /// The service manager's batch is on disk.
    Saved(ProcessId),
    /// The plan's fault of this number begins, or ends.
    Fault(usize),
    Lift(usize),
    /// The process in this slot starts or restarts.
    Start(usize),
    /// A paused process goes on.
    Resume(usize),
    /// All faults end.
    Heal,
}

/// An event queue, generic so that the records simulator can share it.
#[derive(Debug)]
pub struct Queue<T = Item> {
    items: BTreeMap<(Mono, u64), T>,
    pushed: u64,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { items: BTreeMap::new(), pushed: 0 }
    }
}

impl<T> Queue<T> {
    pub fn push(&mut self, at: Mono, item: T) {
        self.pushed += 1;
        self.items.insert((at, self.pushed), item);
    }

    pub fn pop_before(&mut self, end: Mono) -> Option<(Mono, T)> {
        self.items.first_key_value().filter(|((at, _), _)| *at < end)?;
        self.pop()
    }

    pub fn pop(&mut self) -> Option<(Mono, T)> {
        self.items.pop_first().map(|((at, _), item)| (at, item))
    }
}
