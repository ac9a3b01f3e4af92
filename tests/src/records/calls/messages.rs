//! Decoded messages between providers, and the events of their calls.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::Span;
use linkstead::sim::Ticket;
use mesh::peers::Slot;
use wire::hello::Refusal;
use wire::mesh::{Heartbeat, HeartbeatAck, Table};

use super::super::messages::ProcessId;
use super::wires::WireId;

/// A call's result: the call's ID, and the transaction that executed it, if any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reply {
    pub call: u64,
    pub run: u64,
}

pub type Outcome = Result<Reply, Refusal>;

/// A call on the wire.
#[derive(Debug, Clone, Copy)]
pub struct Sent {
    pub id: u64,
    pub hash: u32,
    /// Call number within the caller's incarnation; 0 if the call is never resent.
    pub request: u64,
    /// The caller's transaction number for the partition; 0 for a non-transactional call.
    pub once: u64,
    /// The remaining timeout.
    pub left: Span,
}

#[derive(Debug, Clone)]
pub enum Frame {
    /// The first frame from the accepting side.
    Hello,
    Beat(Heartbeat),
    Echo(HeartbeatAck),
    Table {
        table: Table,
        names: Arc<BTreeSet<String>>,
    },
    Call {
        number: u64,
        sent: Sent,
    },
    Cancel {
        number: u64,
    },
    Answer {
        number: u64,
        outcome: Outcome,
    },
}

/// An event of a provider's calls or mesh connections.
pub enum Event {
    /// The service manager's list of providers.
    Listed {
        version: u64,
        all: Vec<ProcessId>,
    },
    /// An inbound connection.
    Accepted {
        wire: WireId,
        from: ProcessId,
    },
    /// A dial timed out.
    DialLate {
        wire: WireId,
        slot: Slot,
    },
    /// The connection was refused.
    DialFailed {
        slot: Slot,
    },
    Received {
        wire: WireId,
        frame: Frame,
    },
    Closed {
        wire: WireId,
    },
    /// The timer of the peer state machine.
    Tick,
    /// The provider's advertised services change.
    Publish,
    /// A new call starts.
    Begin,
    /// A call is retried.
    Again {
        id: u64,
    },
    /// The caller cancels a call, or times out if `late` is set.
    GaveUp {
        id: u64,
        late: bool,
    },
    /// Polls a waiting call.
    Look {
        ticket: Ticket,
    },
    /// A non-transactional call has finished.
    Worked {
        ticket: Ticket,
    },
    /// An inbound call's deadline has passed.
    Late {
        ticket: Ticket,
    },
}
