//! The interface that each database implements: connecting, and the operations on a connection.

use std::ops::{Bound, Range};
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use store::StoreId;

use super::apply::Outcome;
use super::users::{FormatSwitch, Users};
use crate::error::FailureKind;
use crate::{BackendError, Batch, ConditionalWrite, Csn, Granted, HAS_LOGS, Order, Stored, TableId};

/// Format version of the SQL tables and the MongoDB collections.
pub(super) const FORMAT: i32 = 1;

/// The format while commit logs exist, which earlier releases refuse when they connect.
pub(super) const FORMAT_WITH_LOGS: i32 = 2;

/// The format while one process has claimed the database. Earlier releases refuse it too.
pub(super) const FORMAT_CLAIMED: i32 = 3;

/// Returns the statements that close the database to earlier releases, or open it again.
///
/// A provider that was frozen may still have its connections. It confirms the global fence in the row `''` before
/// its next session loads a record, so that row is named `'*'` while commit logs exist.
pub(super) fn switch_format(has_logs: bool) -> [String; 2] {
    let format = if has_logs { FORMAT_WITH_LOGS } else { FORMAT };
    let [from, to] = if has_logs { ["", "*"] } else { ["*", ""] };
    [
        format!("update linkstead_storage set format = {format} where format < {FORMAT_CLAIMED}"),
        format!("update linkstead_writer set node = '{to}' where node = '{from}'"),
    ]
}

/// Returns the names that the row of a node, or the global row, can have. See [`switch_format`].
pub(super) fn row_names(node: Option<&NodeId>) -> [&str; 2] {
    node.map_or(["", "*"], |node| [node.as_str(); 2])
}

/// A database kind and its connection settings.
pub(super) trait Driver: Clone + Send + 'static {
    type Session: Session + 'static;

    /// Its name in configuration and messages.
    const NAME: &'static str;
    /// See [`Backend::batch_time`](crate::Backend::batch_time).
    const BATCH_TIME: Option<Duration> = None;

    /// Connects to a writable server.
    async fn connect(&self, if_empty: IfEmpty) -> Result<Self::Session, Fault>;
}

/// The action on a database without the tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IfEmpty {
    Create,
    /// The storage has been opened before. Its other connections would take new tables for its own.
    Refuse,
}

impl IfEmpty {
    pub fn check_creates(self) -> Result<(), Fault> {
        let text = "the storage's tables are missing; restore them, or restart to create an empty storage";
        if self == Self::Create { Ok(()) } else { Err(Fault::new(FailureKind::Denied, text, true)) }
    }
}

/// One connection. Each call has its own timeout and finishes any transaction that it begins; otherwise the
/// connection is discarded.
pub(super) trait Session {
    /// A batch in the form that this driver's statements need.
    type Prepared<'a>;

    /// The storage id of the database.
    fn id(&self) -> StoreId;

    /// Loads each record, or `None` if it does not exist.
    async fn load(&mut self, keys: &[(TableId, Bytes)]) -> Answers<Option<Stored>>;

    fn prepare(batch: &Batch) -> Result<Self::Prepared<'_>, BackendError>;

    /// Applies a batch atomically, unless its writer is fenced or a record has a newer grant.
    async fn transaction(&mut self, batch: &Batch, prepared: &Self::Prepared<'_>) -> Result<Outcome, Fault>;

    /// Applies the writes whose guards have the expected versions, and returns which those are. With the epoch of a
    /// `claim`, it applies none if the global fence is beyond that, and a raise of that fence waits for it.
    async fn conditional(&mut self, writes: &[ConditionalWrite], claim: Option<Epoch>) -> Answers<bool>;

    /// Creates the row of a new node, starting at the global fence. Waits for a concurrent raise of that
    /// fence.
    async fn ensure(&mut self, node: &NodeId) -> Result<(), Fault>;

    /// Raises the fence of `node`, or of all nodes if `None`.
    async fn raise(&mut self, node: Option<&NodeId>, below: Fence) -> Result<(), Fault>;

    /// Commits a write that changes nothing, to the row of `node` or to the global row. The server logs and
    /// replicates commits in order, so everything that was visible before is durable when this returns.
    async fn confirm(&mut self, node: Option<&NodeId>) -> Result<(), Fault>;

    /// Lists the nodes that have written or were fenced. The entry without a node is the global fence.
    async fn writers(&mut self, only: Option<&NodeId>) -> Answers<Writer>;

    async fn scan(
        &mut self,
        table: TableId,
        from: Bound<&[u8]>,
        order: Order,
        count: usize,
    ) -> Answers<(Bytes, Stored)>;

    /// Counts records in the server. Returns `None` if the driver has no statement for that.
    async fn count(
        &mut self,
        _: TableId,
        _: &Range<Bytes>,
        _count_max: usize,
    ) -> Result<Option<usize>, Fault> {
        Ok(None)
    }

    /// Returns the schema revision and the schema of all tables.
    async fn schema(&mut self) -> Result<(u64, Bytes), Fault>;

    /// Returns false if another schema was registered concurrently.
    async fn register(&mut self, before: u64, schema: &Bytes) -> Result<bool, Fault>;

    /// Like [`register`](Self::register), and runs `statements` in the same transaction if it succeeds.
    async fn register_with(
        &mut self,
        before: u64,
        schema: &Bytes,
        statements: &[String],
    ) -> Result<bool, Fault>;

    /// Reads the current format version.
    async fn format(&mut self) -> Result<i32, Fault>;

    /// Registers the schema again, and changes the format if that succeeds.
    async fn switch_claimed(&mut self, switch: &FormatSwitch) -> Result<bool, Fault> {
        let shared = if switch.schema.ends_with(HAS_LOGS) { FORMAT_WITH_LOGS } else { FORMAT };
        let format = if switch.is_claimed { FORMAT_CLAIMED } else { shared };
        let statement = format!("update linkstead_storage set format = {format}");
        self.register_with(switch.revision, &switch.schema, &[statement]).await
    }

    /// Keeps this connection out of [`users`](Self::users).
    async fn mark_as_standalone(&mut self) -> Result<(), Fault>;

    async fn users(&mut self) -> Result<Users, Fault>;

    /// Shows this connection in [`other_clusters`](Self::other_clusters) until it closes, if the server can.
    async fn mark_cluster(&mut self, _cluster_hash: u32) -> Result<(), Fault> {
        Ok(())
    }

    /// Returns the addresses of the connections that another cluster has marked, unless this cluster has one too.
    async fn other_clusters(&mut self, _cluster_hash: u32) -> Answers<String> {
        Ok(Vec::new())
    }

    /// Tables that hold records.
    async fn tables(&mut self) -> Answers<TableId>;

    /// Returns the names and values of the server's variables that `risks` examines.
    async fn variables(&mut self) -> Answers<(String, String)>;
}

pub(super) type Answers<T> = Result<Vec<T>, Fault>;

/// The database's state for one writing node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Writer {
    /// `None` stands for all nodes.
    pub node: Option<NodeId>,
    /// Writes with a fence below this are rejected.
    pub below: Fence,
    /// The fence and CSN of its last durable commit, if any.
    pub durable: Option<(Fence, Csn)>,
}

impl Writer {
    /// From the row of a table: `node`, `below_epoch`, `below_session`, `epoch`, `session`, `csn`.
    pub fn of_row(node: &str, numbers: [i64; 5]) -> Result<Self, BackendError> {
        let [below_epoch, below_session, epoch, session, csn] = numbers.map(i64::cast_unsigned);
        let fence = |epoch, session| Fence::new(Epoch(epoch), session);
        let named = |text: &str| NodeId::new(text);
        let node = Some(node).filter(|node| !row_names(None).contains(node)).map(named).transpose();
        let node =
            node.map_err(|error| BackendError::Damaged { what: format!("invalid node name: {error}") })?;
        let durable = (csn > 0).then_some((fence(epoch, session), Csn(csn)));
        Ok(Self { node, below: fence(below_epoch, below_session), durable })
    }
}

/// A failed operation on a connection.
#[derive(Debug)]
pub(super) struct Fault {
    pub error: BackendError,
    /// The connection can't be used any more.
    pub broken: bool,
}

impl Fault {
    pub fn new(trouble: FailureKind, text: impl ToString, broken: bool) -> Self {
        Self { error: BackendError::Database { trouble, text: text.to_string() }, broken }
    }
}

impl From<BackendError> for Fault {
    /// A logical error, which leaves the connection usable.
    fn from(error: BackendError) -> Self {
        Self { error, broken: false }
    }
}

/// Applies a timeout. On expiry the connection is marked broken, and the operation may still complete.
pub(super) async fn within<T, E: Into<Fault>>(
    time: Duration,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, Fault> {
    match tokio::time::timeout(time, work).await {
        Ok(done) => done.map_err(Into::into),
        Err(_) => Err(Fault::new(FailureKind::Slow, format!("timed out after {time:?}"), true)),
    }
}

/// Validates the format version and parses the storage id. `users::admit` decides about a claimed database.
pub(super) fn identity(id: &[u8], format: i32, supported: i32) -> Result<StoreId, Fault> {
    if format > supported && format != FORMAT_CLAIMED {
        let text =
            format!("its tables were created by a newer release (format {format}, supported: {supported})");
        return Err(Fault::new(FailureKind::Setting, text, true));
    }
    let id =
        <[u8; 16]>::try_from(id).map_err(|_| BackendError::Damaged { what: "invalid storage id".into() })?;
    Ok(StoreId(u128::from_be_bytes(id)))
}

/// Checks that a [confirmation](Session::confirm) has written a row.
pub(super) fn confirmed(rows: u64) -> Result<(), Fault> {
    let what = "a row of linkstead_writer is missing".to_owned();
    if rows > 0 { Ok(()) } else { Err(BackendError::Damaged { what }.into()) }
}

/// Converts to the signed integers that SQL columns use.
pub(super) fn signed(number: u64) -> Result<i64, BackendError> {
    let bounds = |_| BackendError::Bounds { what: format!("the number {number}: at most {}", i64::MAX) };
    i64::try_from(number).map_err(bounds)
}

/// A record from the row of a table.
pub(super) fn stored(epoch: i64, seq: i64, version: i64, value: impl Into<Bytes>) -> Stored {
    let granted = Granted { epoch: Epoch(epoch.cast_unsigned()), seq: seq.cast_unsigned() };
    Stored { granted, version: version.cast_unsigned(), value: value.into() }
}

/// Returns `None` if the number is not a valid table id.
pub(super) fn table_of(number: i64) -> Option<TableId> {
    u32::try_from(number).ok().map(TableId)
}
