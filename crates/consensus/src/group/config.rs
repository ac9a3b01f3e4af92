//! Settings, environment and storage of a Raft member.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use net::hello::Role;
use net::{Network, Security};
use node::Placement;
use openraft::{SnapshotPolicy, StepDownPolicy};
use store::{Kind, Options, Store, StoreError};

use crate::disk_space::DiskSpace;
use crate::election::{CALL, LEASE};
use crate::machine::files::{Files, Folder};
use crate::types::Member;

/// Settings of a Raft group, equal on all members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The group's name. Messages for other groups are rejected.
    pub group: String,
    /// Entries after which a snapshot is made.
    pub snapshot_after: u64,
    /// Entries retained before a snapshot, for members that lag slightly.
    pub kept_after_snapshot: u64,
    /// Maximum size of a snapshot that is written or received, in bytes.
    pub snapshot_bytes_max: u64,
    /// Maximum number of queued proposals. More are rejected as busy.
    pub waiting_max: usize,
    /// Maximum commands, and bytes, per log entry. A single command may use all the bytes.
    pub commands_max: usize,
    pub entry_bytes_max: usize,
    /// Commit timeout of a proposal, after which its outcome is reported as unknown.
    pub patience: Duration,
}

impl Config {
    /// Default settings for the named group.
    pub fn new(group: &str) -> Self {
        Self {
            group: group.to_owned(),
            snapshot_after: 20_000,
            kept_after_snapshot: 2_000,
            snapshot_bytes_max: 8 << 30,
            waiting_max: 8_192,
            commands_max: 4_096,
            entry_bytes_max: 512 * 1024,
            patience: Duration::from_secs(5),
        }
    }

    /// Converts to openraft's configuration, or returns its validation error.
    pub(super) fn raft(&self) -> Result<openraft::Config, String> {
        let ms = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        openraft::Config {
            cluster_name: self.group.clone(),
            // `election` decides when a member campaigns, sends heartbeats and steps down.
            enable_elect: false,
            enable_heartbeat: false,
            enable_pre_vote: Some(false),
            enable_leader_restore: Some(false),
            removed_leader_step_down: StepDownPolicy::Never,
            // These three values only set the AppendEntries timeout, the vote timeout and the lease.
            heartbeat_interval: ms(CALL),
            // A range of one value keeps simulations deterministic.
            election_timeout_min: ms(LEASE) - 1,
            election_timeout_max: ms(LEASE),
            // The last chunk waits until the whole snapshot is verified and on disk.
            install_snapshot_timeout: 30_000,
            max_payload_entries: 300,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_after),
            max_in_snapshot_log_to_keep: self.kept_after_snapshot,
            purge_batch_size: (self.kept_after_snapshot / 4).max(1),
            ..openraft::Config::default()
        }
        .validate()
        .map_err(|error| error.to_string())
    }
}

/// The environment of a member.
#[derive(Debug, Clone)]
pub struct Env {
    pub net: Network,
    pub home: Placement,
    /// Must be equal on all members.
    pub cluster: String,
    pub node: NodeId,
    /// This node's role. Peers with other roles are rejected.
    pub role: Role,
    pub security: Security,
    pub listen: SocketAddr,
    /// The initial members, equal on each of them. Empty if the leader adds this member later.
    pub founders: Vec<Member>,
    pub storage: Storage,
}

/// Storage for a member's write-ahead log and snapshots.
#[derive(Debug, Clone)]
pub struct Storage {
    pub store: Arc<dyn Store>,
    pub files: Arc<dyn Files>,
    pub room: DiskSpace,
    /// The path shown in messages.
    pub path: PathBuf,
}

/// Bytes that a log leaves free on its disk.
const RESERVE_BYTES: u64 = 64 << 20;
/// Bytes that must be free before a log is opened.
const OPENING_BYTES: u64 = 32 << 20;

impl Storage {
    /// Opens or creates a data directory, with the log in a store of `kind` and the snapshots next to it.
    /// Blocks.
    ///
    /// # Errors
    ///
    /// [`StoreError::Full`] if the disk is nearly full, before anything is modified; store and I/O errors.
    pub fn open(dir: &Path, kind: Kind, options: &Options) -> Result<Self, StoreError> {
        let io = |error: io::Error| StoreError::Io { path: dir.to_owned(), text: error.to_string() };
        platform::files::private_dirs().recursive(true).create(dir).map_err(io)?;
        // sled writes during recovery, and corrupts its data on a full disk.
        if DiskSpace::of(dir, OPENING_BYTES).is_short() {
            return Err(StoreError::Full { path: dir.to_owned() });
        }
        let opened = store::open(&dir.join("log"), kind, options)?;
        let files = Arc::new(Folder::new(dir.join("snapshots")).map_err(io)?);
        let room = DiskSpace::of(dir, RESERVE_BYTES);
        Ok(Self { store: opened.store, files, room, path: dir.to_owned() })
    }
}
