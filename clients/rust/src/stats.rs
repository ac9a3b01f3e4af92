//! The counters of a client.

use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub pushes: AtomicU64,
    pub ignored: AtomicU64,
    pub stalls: AtomicU64,
    pub late_replies: AtomicU64,
    pub unexpected: AtomicU64,
    pub reconnects: AtomicU64,
}

/// A client's counters since it was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Pushes received.
    pub pushes: u64,
    /// Events dropped because events are disabled: see `Options::events_max`.
    pub ignored: u64,
    /// Times the connection was not read because the event queue was full.
    pub stalls: u64,
    /// Replies that arrived after their request was abandoned, or that match no request.
    pub late_replies: u64,
    /// Framework messages or server requests that this client does not know.
    pub unexpected: u64,
    /// Successful reconnects.
    pub reconnects: u64,
}

impl Counters {
    pub fn read(&self) -> Stats {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Stats {
            pushes: get(&self.pushes),
            ignored: get(&self.ignored),
            stalls: get(&self.stalls),
            late_replies: get(&self.late_replies),
            unexpected: get(&self.unexpected),
            reconnects: get(&self.reconnects),
        }
    }
}
