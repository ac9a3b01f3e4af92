//! A replicated state machine: entries persisted by a majority are applied by all members in one order and
//! survive the loss of any minority. Raft is implemented by openraft, which no other crate names.
//!
//! | module | contents |
//! |---|---|
//! | [`Group`] | one member: proposals, reads, membership changes |
//! | `election` | leader election, pre-vote, and recovery after a lost disk |
//! | [`Leadership`] | a service's leadership and its replicated key-value state |
//! | [`Log`] | the write-ahead log: entries and votes, durable before they are acknowledged |
//! | [`Machine`] | the state machine and its snapshots |

mod catch_up;
mod disk_space;
mod election;
mod group;
mod lead;
mod log;
mod machine;
mod runtime;
mod transport;
mod types;

pub use disk_space::DiskSpace;
pub use group::{
    Config, Env, Error, Group, Health, MemberStatus, RaftRole, Service, StartError, Status, Storage,
};
pub use group::{Joining, join};
pub use lead::{Applied, KvState, Leadership, LeadershipLost, RestoreError, restore};
pub use log::{Log, LogError, Owner, READ_BYTES_MAX};
pub use machine::{
    Adapter, Machine, Replica, SnapshotError, SnapshotFile, SnapshotStore, View, files, format,
};
pub use types::{Commands, Member, Outputs, Types, member_id};
