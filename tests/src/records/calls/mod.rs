//! Simulated calls between providers. They use the production code for peer state (`Peers`), ownership
//! (`Members`), inbound scheduling (`CallScheduler`) and retries (`RetryState`). Connections break, stall in
//! one direction and duplicate frames. A call holds its partition through a record in the production cache,
//! and an exactly-once call stores its result in its own transaction.
//!
//! Reading order: `runtime` (one provider's state), `caller`, `callee`, `peers`, then `wires` and `book`.

mod book;
mod callee;
mod caller;
mod messages;
mod peers;
mod runtime;
mod wires;

use base::Span;

pub use book::{CallEnd, CallHistory};
#[cfg(test)]
pub use book::{Executing, Sight, View};
pub use messages::Event;
#[cfg(test)]
pub use messages::Reply;
pub use runtime::RpcRuntime;
pub use wires::Wires;

/// Number of distinct hashes that are called.
pub const HASHES: u32 = 4;
/// Number of redirect partitions.
pub const GROUPS: u32 = 3;
/// The module whose methods are called.
pub const MODULE: i32 = 7;
/// Maximum timeout of a call.
pub const TIMEOUT: Span = Span::secs(6);
/// The mesh heartbeat interval.
pub const HEARTBEAT: Span = Span::secs(1);

/// Returns the partition of a hash.
pub fn group(hash: u32) -> linkstead::sim::GroupId {
    linkstead::sim::GroupId { module: MODULE, groups: GROUPS, group: hash % GROUPS }
}
