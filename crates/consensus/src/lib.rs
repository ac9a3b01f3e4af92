//! A state that several nodes hold as one: what a majority has written down is applied by all, in one order, and
//! survives the loss of any minority. Raft is openraft's, which nobody outside of this crate names.
//!
//! | module | is |
//! |---|---|
//! | [`Group`] | one member: propose, read, change who is a member |
//! | `election` | when a member stands for election, gives the lead up, and may vote after it lost its disk |
//! | [`Lead`] | the right to decide for all, and the facts that outlive it |
//! | [`log`] | entries and votes, durable before anybody is told |
//! | [`machine`] | the state, what changes it, and its snapshots |

mod election;
mod group;
mod lead;
pub mod log;
pub mod machine;
mod room;
mod transport;
mod types;

pub use group::{Config, Env, Error, Group, Health, Part, Seen, Service, StartError, Status, Storage};
pub use group::{JoinFn, Joining, join_over, join_over_tcp};
pub use lead::{Facts, Lead, Lost, RestoreError, Said, restore};
pub use log::{Log, LogError, Owner};
pub use machine::{Machine, Replica, Shelf, SnapshotError, SnapshotFile, View};
pub use room::Room;
pub use types::{Commands, Member, Outputs, Types, member_id};
