//! Logs and counts evictions once they have taken effect.

use base::NodeId;

use crate::lock_manager::{Arbiter, Event};

/// Why a session was evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Expired,
    Restarted,
    Abandoned,
    Exited,
    /// An additional shard follows the first shard, which logs the cause.
    Followed,
}

impl Cause {
    /// The cause of any eviction that this event leads to.
    pub fn of(event: &Event) -> Self {
        match event {
            Event::Tick => Self::Expired,
            Event::Login { .. } => Self::Restarted,
            _ => Self::Followed,
        }
    }
}

#[derive(Debug)]
pub(in crate::server) struct Eviction {
    node: NodeId,
    cause: Cause,
}

#[derive(Debug)]
pub(super) struct Evictions {
    cursor: u64,
    count: u64,
}

impl Evictions {
    pub fn new(core: &Arbiter) -> Self {
        let mut cursor = 0;
        // Earlier leaders have reported the restored evictions.
        core.evicted_since(&mut cursor);
        Self { cursor, count: 0 }
    }

    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the core's evictions since the last call.
    pub fn collect(&mut self, core: &Arbiter, cause: Cause) -> Vec<Eviction> {
        core.evicted_since(&mut self.cursor).into_iter().map(|node| Eviction { node, cause }).collect()
    }

    pub fn report(&mut self, evictions: Vec<Eviction>) {
        for Eviction { node, cause } in evictions {
            self.count += 1;
            let cause = match cause {
                Cause::Expired => "its lease expired",
                Cause::Restarted => "it restarted without logging out",
                Cause::Abandoned => "it dropped its records after losing its lease",
                Cause::Exited => "its watcher reported that its process has exited",
                Cause::Followed => continue,
            };
            tracing::warn!(%node, cause, "evicted a provider; its records are free and its late writes are fenced");
        }
    }
}
