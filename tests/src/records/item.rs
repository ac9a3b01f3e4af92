//! The events of a run.

use base::{Fence, NodeId};
use tables::backend::{Applied, BackendError, Batch, Stored};
use tables::cache::Load;
use tables::global_cache_client::Evicted;

use super::messages::{ConnId, Down, ProcessId};

/// An entry of the event queue.
pub enum Item {
    /// An event for a global cache shard.
    At {
        group: usize,
        event: super::shard::Event,
    },
    /// The shards synchronise sessions and migrate slots.
    Carry,
    /// A read reaches the storage.
    Load {
        pid: ProcessId,
        load: Load,
    },
    /// Raised fencing tokens reach the storage.
    Raise {
        pid: ProcessId,
        evicted: Vec<Evicted>,
    },
    /// A batch reaches the storage.
    Apply {
        pid: ProcessId,
        batch: Batch,
    },
    /// A delayed copy of a batch reaches the storage, although its provider is cut off.
    LateBatch {
        pid: ProcessId,
        batch: Batch,
    },
    /// A call of a provider's task reaches the storage.
    Call {
        pid: ProcessId,
        call: super::tasks::Call,
    },
    /// An event for a provider process.
    In {
        pid: ProcessId,
        event: Event,
    },
    Fault(usize),
    Resume {
        who: usize,
        life: u64,
    },
    Start {
        who: usize,
    },
    /// The service manager lists or unlists a provider.
    List {
        who: usize,
        life: u64,
        listed: bool,
    },
    Heal,
}

/// An event for a provider.
pub enum Event {
    Dial,
    Down {
        conn: ConnId,
        down: Down,
    },
    Closed {
        conn: ConnId,
    },
    Loaded {
        load: Load,
        result: Result<Option<Stored>, BackendError>,
    },
    Raised(Vec<Evicted>),
    /// The storage has responded to a task's call.
    Responded,
    Applied {
        result: Result<Applied, BackendError>,
    },
    /// Retries the failed batch.
    WriteAgain,
    Flush,
    Look,
    /// Periodic cache maintenance and eviction.
    Beat,
    Tick,
    Abandon {
        fence: Option<Fence>,
    },
    Work {
        worker: usize,
        ticket: u64,
    },
    /// Flushes all commits and exits.
    Stop,
    /// An event of the provider's calls or mesh connections.
    Calls(super::calls::Event),
    Unseen(super::unseen::Step),
}

impl Event {
    pub fn is_work(&self) -> bool {
        matches!(self, Self::Work { .. })
    }
}

/// Formats a node for the trace.
pub fn name(node: &Option<NodeId>) -> String {
    node.as_ref().map_or_else(|| "everybody".to_owned(), ToString::to_string)
}
