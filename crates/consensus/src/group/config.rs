//! How a group works, what surrounds a member, and where it keeps what it must not forget.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use net::hello::Role;
use net::{NetIo, Security};
use node::Home;
use openraft::SnapshotPolicy;
use store::{Kind, Options, Store, StoreError};

use crate::election::{CALL, LEASE};
use crate::machine::files::{Files, Folder};
use crate::room::Room;
use crate::types::Member;

/// How a group works. Its members have the same.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Names the group; messages of others are refused.
    pub group: String,
    /// Entries after which a snapshot is made.
    pub snapshot_after: u64,
    /// Entries that are kept behind a snapshot, for members that are a little late.
    pub kept_after_snapshot: u64,
    /// The largest snapshot that is made or taken, in bytes.
    pub snapshot_bytes_max: u64,
    /// Commands that wait to be proposed; more are refused as busy.
    pub waiting_max: usize,
    /// Commands, and their bytes, that one entry of the log has. A single command may have as many bytes.
    pub commands_max: usize,
    pub entry_bytes_max: usize,
    /// How long a proposal waits to be committed before its outcome is called unknown.
    pub patience: Duration,
}

impl Config {
    /// The usual of a group of this name.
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

    /// As openraft reads it. Errors: what it does not take, in words.
    pub(super) fn raft(&self) -> Result<openraft::Config, String> {
        let ms = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        openraft::Config {
            cluster_name: self.group.clone(),
            // `election` keeps the time. What is left of the three timers is how long a call with entries may take, how long
            // one for a vote, and the lease.
            enable_elect: false,
            enable_heartbeat: false,
            heartbeat_interval: ms(CALL),
            // One value to draw from, so that a simulated run repeats.
            election_timeout_min: ms(LEASE) - 1,
            election_timeout_max: ms(LEASE),
            // The last piece waits until the snapshot was read whole and is on the disk.
            install_snapshot_timeout: 30_000,
            max_payload_entries: 300,
            replication_lag_threshold: self.snapshot_after.saturating_mul(2).max(1_000),
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_after),
            snapshot_max_chunk_size: 512 * 1024,
            max_in_snapshot_log_to_keep: self.kept_after_snapshot,
            purge_batch_size: (self.kept_after_snapshot / 4).max(1),
            ..openraft::Config::default()
        }
        .validate()
        .map_err(|error| error.to_string())
    }
}

/// The surroundings of a member.
#[derive(Debug, Clone)]
pub struct Env<N: NetIo> {
    pub net: N,
    pub home: Home,
    /// Must be the others' too.
    pub cluster: String,
    pub node: NodeId,
    /// What this node is; nodes of other roles are refused.
    pub role: Role,
    pub security: Security,
    pub listen: SocketAddr,
    /// The members that the group begins with, the same at each of them. Empty: this one is added later by who leads.
    pub founders: Vec<Member>,
    pub storage: Storage,
}

/// Where a member keeps its log and its snapshots.
#[derive(Debug, Clone)]
pub struct Storage {
    pub store: Arc<dyn Store>,
    pub files: Arc<dyn Files>,
    pub room: Room,
    /// What messages call it.
    pub path: PathBuf,
}

/// Bytes that a log leaves free on its disk.
const RESERVE_BYTES: u64 = 64 << 20;
/// Bytes that must be free before a log is opened.
const OPENING_BYTES: u64 = 32 << 20;

impl Storage {
    /// In a data directory, which is made if it is not there: the log in a store of `kind`, snapshots beside it. This blocks.
    ///
    /// Errors: [`StoreError::Full`] when the disk has hardly any room, before anything is touched; what the store or the disk
    /// says.
    pub fn open(dir: &Path, kind: Kind, options: &Options) -> Result<Self, StoreError> {
        let io = |error: io::Error| StoreError::Io { path: dir.to_owned(), text: error.to_string() };
        std::fs::create_dir_all(dir).map_err(io)?;
        // sled writes while it recovers; on a full disk it damages what it holds.
        if Room::of(dir, OPENING_BYTES).is_short() {
            return Err(StoreError::Full { path: dir.to_owned() });
        }
        let opened = store::open(&dir.join("log"), kind, options)?;
        let files = Arc::new(Folder::new(dir.join("snapshots")).map_err(io)?);
        let room = Room::of(dir, RESERVE_BYTES);
        Ok(Self { store: opened.store, files, room, path: dir.to_owned() })
    }
}
