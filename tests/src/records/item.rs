//! What can happen in a run.

use base::{Fence, NodeId};
use tables::arbiter::Evicted;
use tables::backend::{Applied, BackendError, Batch, Stored};
use tables::cache::Load;

use super::talk::{ConnId, Down, Place};

/// One thing that happens.
pub enum Item {
    /// Something happens to a group of arbiters.
    At {
        group: usize,
        event: super::seat::Event,
    },
    /// The groups look after each other.
    Carry,
    /// A read reaches the storage.
    Load {
        place: Place,
        load: Load,
    },
    /// Fences reach it.
    Raise {
        place: Place,
        evicted: Vec<Evicted>,
    },
    /// A batch does.
    Apply {
        place: Place,
        batch: Batch,
    },
    /// Something happens in the process of a provider.
    In {
        place: Place,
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
    /// The directory lists a provider, or no longer does.
    List {
        who: usize,
        life: u64,
        listed: bool,
    },
    Heal,
}

/// What happens to a provider.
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
    Raised,
    Applied {
        result: Result<Applied, BackendError>,
    },
    /// The batch that failed is said again.
    WriteAgain,
    Flush,
    Look,
    /// Every so often: looks, and makes room.
    Beat,
    Tick,
    Abandon {
        fence: Option<Fence>,
    },
    Work {
        worker: usize,
        ticket: u64,
    },
    /// Writes everything and leaves.
    Stop,
    /// To its calls, or to its connections with other providers.
    Calls(super::calls::Event),
}

impl Event {
    pub fn is_work(&self) -> bool {
        matches!(self, Self::Work { .. })
    }
}

/// For a trace.
pub fn name(node: &Option<NodeId>) -> String {
    node.as_ref().map_or_else(|| "everybody".to_owned(), ToString::to_string)
}
