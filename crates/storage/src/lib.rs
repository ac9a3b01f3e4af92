//! Storage backends. A backend applies batches atomically and in order. It rejects late writes: those with a
//! fencing token below the current minimum, and those to a record that has a newer grant.
//!
//! | backend | keeps records | shared by processes |
//! |---|---|---|
//! | [`Local`] over `store` in memory | until the process ends | no |
//! | [`Local`] over sled or redb | on this machine's disk | no |
//! | [`Database`] PostgreSQL, MariaDB, MySQL or MongoDB | on a server | yes |
//!
//! This crate has no cache, transactions or record types. Those are in `tables`, which re-exports it as
//! `tables::backend`. All backends pass one suite, alone and under transactions: `crates/tables/tests/it/backends/`.

mod conditional;
mod count;
#[cfg_attr(
    not(any(feature = "postgres", feature = "mysql")),
    allow(dead_code, unused_imports, reason = "much of it serves only the SQL drivers")
)]
mod database;
mod error;
mod layout;
mod local;
mod open;
mod over;
pub mod owner;
mod readers;
mod writer_check;

use std::ops::{Bound, Range};
use std::pin::Pin;
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;

pub use conditional::{ConditionalWrite, RecordWrite};
pub use database::Database;
pub use database::claim::{Claim, ClaimError};
pub use database::driver::Writer;
pub use database::settings::{DatabaseKind, DatabaseSettings};
pub use database::transfer::Import;
pub use database::users::Purpose;
pub use error::{BackendError, FailureKind};
pub use local::Local;
pub use open::{LocalError, LocalKind, LocalOptions, check_local, is_new_local, open, open_with};
#[doc(hidden)]
pub use over::Over;
// Needed to implement a backend.
pub use store::backup::Source as BackupSource;
pub use store::{StoreError, StoreId};

/// Maximum size of a record's key, in bytes.
pub const KEY_BYTES_MAX: usize = 1_024;
/// Maximum size of a record, in bytes.
pub const RECORD_BYTES_MAX: usize = 1024 * 1024;
/// Maximum size of a stored value. Internal records may wrap a full-size record with metadata.
pub const VALUE_BYTES_MAX: usize = RECORD_BYTES_MAX + 4 * 1024;
/// Maximum number of records per batch. A batch is atomic and contains everything committed while the
/// previous one was written; backpressure blocks commits well below this limit.
pub const BATCH_RECORDS_MAX: usize = 200_000;
/// Maximum total size of a batch's records. A single record may exceed it.
pub const BATCH_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Placeholder for the schema during an import. Providers cannot parse it, so they do not start.
#[doc(hidden)]
pub const UNFINISHED: &[u8] = b"\xff an import that has not ended";

/// The end of the schema while it lists commit logs. Earlier releases read it as a format that they do not support.
#[doc(hidden)]
pub const HAS_LOGS: &[u8] = b"\x2a\x0bcommit logs\x08\x03";

/// The table of all commit logs. A key begins with its node's name and a zero byte.
#[doc(hidden)]
pub const COMMIT_LOG_TABLE: TableId = TableId(0xF000_0008);

/// The target of every log line, so that the filter `tables` includes the backends.
const LOG_TARGET: &str = "tables::backend";

/// A table, by its number in the game's schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableId(pub u32);

/// A commit sequence number. Each provider numbers its commits consecutively, and the durable commits always
/// form a prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Csn(pub u64);

/// The grant under which a record was written. Later grants of the same record compare greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Granted {
    /// The global cache's epoch.
    pub epoch: Epoch,
    /// The grant's sequence number within that epoch.
    pub seq: u64,
}

/// A stored record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    pub granted: Granted,
    /// Larger with each write of the record.
    pub version: u64,
    pub value: Bytes,
}

/// One change of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub table: TableId,
    pub key: Bytes,
    pub granted: Granted,
    pub version: u64,
    /// `None`: the record is removed.
    pub value: Option<Bytes>,
}

/// One provider's commits from `first` to `last`, with the final state of each changed record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    pub node: NodeId,
    pub fence: Fence,
    pub first: Csn,
    pub last: Csn,
    pub changes: Vec<Change>,
}

/// The result of applying a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Applied {
    /// It is durable.
    Now,
    /// It was already durable (the earlier response was lost), so nothing was changed.
    Before,
}

/// The direction of a scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Ascending,
    Descending,
}

impl Order {
    /// Returns the key at which a scan starts, and whether it is included.
    fn start(self, from: Bound<&[u8]>) -> (&[u8], bool) {
        match (from, self) {
            (Bound::Included(key), _) => (key, true),
            (Bound::Excluded(key), _) => (key, false),
            (Bound::Unbounded, Self::Ascending) => (&[], true),
            (Bound::Unbounded, Self::Descending) => (&[u8::MAX; KEY_BYTES_MAX], true),
        }
    }
}

/// The future returned by a backend call.
pub type Answer<'a, T> = Pin<Box<dyn Future<Output = Result<T, BackendError>> + Send + 'a>>;

/// A callback for a loaded record.
pub type Then = Box<dyn FnOnce(Result<Option<Stored>, BackendError>) + Send>;

/// A record storage. A call may be dropped at any time; it may then still take effect, and the caller resends
/// the batch.
pub trait Backend: Send + Sync + std::fmt::Debug {
    /// Its name in configuration and in messages.
    fn name(&self) -> &'static str;

    /// The id stored in a storage that only this process can open. `None` if processes share the storage.
    fn id(&self) -> Option<StoreId>;

    /// Whether one provider is the storage's only user, so that it need not look for the writes of others.
    fn is_exclusive(&self) -> bool {
        false
    }

    /// Waits until the storage is unusable unless it is opened again, and returns the cause. A database server never is.
    fn failure(&self) -> node::task::Boxed<'_, StoreError> {
        Box::pin(std::future::pending())
    }

    /// The record as the last applied batch left it.
    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>>;

    /// Like [`load`](Self::load), but calls `then` once on a backend thread.
    ///
    /// # Errors
    ///
    /// Returns `then` if the backend does not support callbacks or is overloaded.
    fn load_then(&self, table: TableId, key: Bytes, then: Then) -> Result<(), Then> {
        let _ = (table, key);
        Err(then)
    }

    /// Applies a batch atomically and durably. A provider sends its batches one at a time, each directly
    /// following the previous one.
    ///
    /// # Errors
    ///
    /// Nothing is changed on [`Fenced`](BackendError::Fenced), [`Superseded`](BackendError::Superseded),
    /// [`Order`](BackendError::Order), [`Bounds`](BackendError::Bounds) and [`Busy`](BackendError::Busy).
    /// After [`Storage`](BackendError::Storage) the batch may have been applied; resend it.
    fn apply(&self, batch: Batch) -> Answer<'_, Applied>;

    /// Like [`apply`](Self::apply), for a large batch that must not delay the batches of other writers.
    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        self.apply(batch)
    }

    /// Whether providers keep a commit log for tables with `write_back`. Existing logs are applied on any backend.
    fn supports_write_back(&self) -> bool {
        false
    }

    /// Returns the time that a batch should take, if a full one would take too long. Providers then close their
    /// batches earlier, by the measured time of a write.
    fn batch_time(&self) -> Option<Duration> {
        None
    }

    /// Applies each write whose guard has the expected version, all in one durable commit, and returns for each
    /// whether it was applied. Fences and grants are not checked, so the record cache must not use these tables.
    ///
    /// After a process has lost its [`Claim`], none of its writes applies.
    ///
    /// `false` may also mean that a resent attempt had already applied the write, or that another writer had locked
    /// the guard. The caller reads the guard to find out. A write that is found after an *error* may be missing on
    /// the standby, so the caller writes again before it relies on it.
    ///
    /// # Errors
    ///
    /// As [`apply`](Self::apply). A backend without conditional writes returns [`Bounds`](BackendError::Bounds).
    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        let what = format!("{} conditional writes; backend {} supports none", writes.len(), self.name());
        Box::pin(async { Err(BackendError::Bounds { what }) })
    }

    /// Rejects future writes with a fence below `below` from this node, or from all nodes if `None`.
    /// Idempotent; the minimum never decreases.
    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()>;

    /// Returns the fence and CSN of the node's last durable commit.
    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>>;

    /// Returns the newest global cache epoch in any fence, which is [`Epoch::NONE`] if no provider has written yet.
    /// Returns `None` if the backend does not track it.
    fn newest_epoch(&self) -> Answer<'_, Option<Epoch>> {
        Box::pin(async { Ok(None) })
    }

    /// Counts the connections that have carried batches. A new connection may lead to another server.
    fn write_connections(&self) -> u64 {
        0
    }

    /// Returns the runtime that drives the backend's connections. A task that runs there needs no thread wake-up to
    /// call the backend, and must not block.
    fn runtime(&self) -> Option<tokio::runtime::Handle> {
        None
    }

    /// Returns the chunks of an online backup, or `None` if the storage is not embedded in this process.
    fn backup(&self) -> Option<BackupSource> {
        None
    }

    /// Returns the current schema revision and schema, or 0 and no bytes if none is registered.
    fn schema(&self) -> Answer<'_, (u64, Bytes)>;

    /// Like [`schema`](Self::schema), but writes nothing, so the result may be missing on a standby.
    fn peek_schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.schema()
    }

    /// Replaces schema revision `before` with revision `before + 1`. Returns false if another schema was
    /// registered in the meantime.
    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool>;

    /// Up to `count` records of a table from `from` on, in the order of their keys.
    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>>;

    /// Like [`scan`](Self::scan), from `from` down to the lowest key.
    ///
    /// # Errors
    ///
    /// A backend without reverse scans returns [`Bounds`](BackendError::Bounds).
    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        let _ = (table, from);
        let what = format!("a reverse scan of {count} records; backend {} supports none", self.name());
        Box::pin(async { Err(BackendError::Bounds { what }) })
    }

    /// Returns the number of a table's records in a range of keys, but at most `count_max`. The default reads them.
    fn count_keys(&self, table: TableId, keys: Range<Bytes>, count_max: usize) -> Answer<'_, usize> {
        Box::pin(count::by_scans(self, table, keys, count_max))
    }
}

impl Batch {
    /// Validates the batch against the size limits.
    fn check(&self) -> Result<(), BackendError> {
        let bounds = |what: String| Err(BackendError::Bounds { what });
        if self.first > self.last || self.first == Csn(0) {
            return bounds(format!("commits {} to {}", self.first.0, self.last.0));
        }
        if self.changes.len() > BATCH_RECORDS_MAX {
            return bounds(format!("{} records; at most {BATCH_RECORDS_MAX}", self.changes.len()));
        }
        let mut bytes = 0;
        for change in &self.changes {
            let (key, value) = (change.key.len(), change.value.as_ref().map_or(0, Bytes::len));
            if key == 0 || key > KEY_BYTES_MAX || value > VALUE_BYTES_MAX {
                let most = format!("allowed: 1 to {KEY_BYTES_MAX} and up to {VALUE_BYTES_MAX}");
                return bounds(format!("a key of {key} and a record of {value} bytes; {most}"));
            }
            if bytes > 0 && bytes + value > BATCH_BYTES_MAX {
                return bounds(format!("more than {BATCH_BYTES_MAX} bytes"));
            }
            bytes += value;
        }
        Ok(())
    }
}
