//! Calls between the providers of a run: the production views of each other (`Peers`), of who owns what (`Members`), the
//! production desk of calls that are here, and what becomes of those without an answer (`Tries`), over connections that break,
//! fall silent one way, and say things twice. A call holds its group by a record of the production cache, and what it does
//! once it keeps in the transaction that does it.
//!
//! Reading order: `office` (what one provider has for it), `caller`, `callee`, `peers`, then `wires` and `book`.

mod book;
mod callee;
mod caller;
mod office;
mod peers;
mod talk;
mod wires;

use base::Span;

pub use book::{Book, Told};
#[cfg(test)]
pub use book::{Executing, Sight, View};
pub use office::Office;
pub use talk::Event;
#[cfg(test)]
pub use talk::Reply;
pub use wires::Wires;

/// Hashes that are called.
pub const HASHES: u32 = 4;
/// Groups that they are in.
pub const GROUPS: u32 = 3;
/// The module whose methods are called.
pub const MODULE: i32 = 7;
/// How long a call may take.
pub const TIMEOUT: Span = Span::secs(6);
/// Of the mesh.
pub const HEARTBEAT: Span = Span::secs(1);

/// The group of a hash.
pub fn group(hash: u32) -> linkstead::sim::Place {
    linkstead::sim::Place { module: MODULE, groups: GROUPS, group: hash % GROUPS }
}
