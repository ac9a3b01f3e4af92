//! A replicated state machine: entries persisted by a majority are applied by all members in one order and
//! survive the loss of any minority. Raft is implemented by openraft, which no other crate names.
//!
//! | module | contents |
//! |---|---|
//! | [`Group`] | one member: proposals, reads, membership changes |
//! | `election` | leader election, pre-vote, and recovery after a lost disk |
//! | [`Leadership`] | a service's leadership and its replicated key-value state |
//! | [`log`] | the write-ahead log: entries and votes, durable before they are acknowledged |
//! | [`machine`] | the state machine and its snapshots |

#![expect(clippy::result_large_err, reason = "openraft's traits require its own errors")]

mod catch_up;
mod disk_space;
mod election;
mod group;
mod lead;
pub mod log;
pub mod machine;
mod transport;
mod types;

pub use disk_space::DiskSpace;
pub use group::{
    Config, Env, Error, Group, Health, MemberStatus, RaftRole, Service, StartError, Status, Storage,
};
pub use group::{JoinFn, Joining, join_over, join_over_network, join_over_tcp};
pub use lead::{Applied, KvState, Leadership, LeadershipLost, RestoreError, restore};
pub use log::{Log, LogError, Owner};
pub use machine::{Machine, Replica, SnapshotError, SnapshotFile, SnapshotStore, View};
pub use types::{Commands, Member, Outputs, Types, member_id};

#[deprecated(note = "renamed to `LeadershipLost`")]
#[doc(hidden)]
pub use LeadershipLost as Lost;
#[deprecated(note = "renamed to `RaftRole`")]
#[doc(hidden)]
pub use RaftRole as Part;
#[deprecated(note = "renamed to `KvState`")]
#[doc(hidden)]
pub type Facts = KvState;
#[deprecated(note = "renamed to `Applied`")]
#[doc(hidden)]
pub type Said = Applied;
#[deprecated(note = "renamed to `SnapshotStore`")]
#[doc(hidden)]
pub type Shelf = SnapshotStore;
#[deprecated(note = "renamed to `DiskSpace`")]
#[doc(hidden)]
pub type Room = DiskSpace;
#[deprecated(note = "renamed to `Leadership`")]
#[doc(hidden)]
pub type Lead = Leadership;
#[deprecated(note = "renamed to `MemberStatus`")]
#[doc(hidden)]
pub type Seen = MemberStatus;
