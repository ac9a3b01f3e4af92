//! What one kind of database server is to the rest: how it is reached, and what is asked of it on one connection.

use std::ops::Bound;
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use store::StoreId;

use super::apply::Made;
use crate::backend::error::Trouble;
use crate::backend::{BackendError, Batch, Csn, Granted, Stored, TableId};

/// What the tables are in, so that a later release knows.
pub(super) const FORMAT: i32 = 1;

/// A kind of server, and where it is.
pub(super) trait Driver: Clone + Send + 'static {
    type Session: Session + 'static;

    /// Its name in configuration and messages.
    const NAME: &'static str;

    /// A connection to a server that takes writes, with all tables made.
    async fn connect(&self) -> Result<Self::Session, Fault>;
}

/// One connection. Each call bounds its own time, and whatever it begins it ends, or the connection is given up.
pub(super) trait Session {
    /// A batch as this kind's statements take it.
    type Cut<'a>;

    /// Which storage the database is.
    fn id(&self) -> StoreId;

    /// Each record, or that there is none.
    async fn load(&mut self, keys: &[(TableId, Bytes)]) -> Answers<Option<Stored>>;

    fn cut(batch: &Batch) -> Result<Self::Cut<'_>, BackendError>;

    /// Makes a batch in one transaction if its writer may, and if no record was granted since; or changes nothing.
    async fn transaction(&mut self, batch: &Batch, cut: &Self::Cut<'_>) -> Result<Made, Fault>;

    /// A node that was never seen begins where everybody stands. Who raises everybody's fence meanwhile is waited for.
    async fn ensure(&mut self, node: &NodeId) -> Result<(), Fault>;

    /// `None`: everybody.
    async fn raise(&mut self, node: Option<&NodeId>, below: Fence) -> Result<(), Fault>;

    /// Everybody who has written or was fenced; who is nobody is everybody.
    async fn writers(&mut self, only: Option<&NodeId>) -> Answers<Writer>;

    async fn scan(&mut self, table: TableId, from: Bound<&[u8]>, count: usize) -> Answers<(Bytes, Stored)>;

    /// The schema of all tables, and which revision that is.
    async fn schema(&mut self) -> Result<(u64, Bytes), Fault>;

    /// False: somebody has registered another one meanwhile.
    async fn register(&mut self, before: u64, schema: &Bytes) -> Result<bool, Fault>;

    /// Tables that hold records.
    async fn tables(&mut self) -> Answers<TableId>;
}

pub(super) type Answers<T> = Result<Vec<T>, Fault>;

/// What the database knows of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Writer {
    /// `None`: everybody.
    pub node: Option<NodeId>,
    /// Under which fence it does not write any more.
    pub below: Fence,
    /// How far its commits are durable, and under which fence; `None`: it has none.
    pub durable: Option<(Fence, Csn)>,
}

impl Writer {
    /// From the row of a table: `node`, `below_epoch`, `below_session`, `epoch`, `session`, `csn`.
    pub fn of_row(node: &str, numbers: [i64; 5]) -> Result<Self, BackendError> {
        let [below_epoch, below_session, epoch, session, csn] = numbers.map(i64::cast_unsigned);
        let fence = |epoch, session| Fence::new(Epoch(epoch), session);
        let named = |text: &str| NodeId::new(text);
        let node = Some(node).filter(|node| !node.is_empty()).map(named).transpose();
        let node = node.map_err(|error| BackendError::Damaged { what: format!("a node's name: {error}") })?;
        let durable = (csn > 0).then_some((fence(epoch, session), Csn(csn)));
        Ok(Self { node, below: fence(below_epoch, below_session), durable })
    }
}

/// Why a connection did not do what it was asked.
#[derive(Debug)]
pub(super) struct Fault {
    pub error: BackendError,
    /// The connection can't be used any more.
    pub broken: bool,
}

impl Fault {
    pub fn trouble(trouble: Trouble, text: impl ToString, broken: bool) -> Self {
        Self { error: BackendError::Database { trouble, text: text.to_string() }, broken }
    }
}

impl From<BackendError> for Fault {
    /// What the connection has found out; it is as good as before.
    fn from(error: BackendError) -> Self {
        Self { error, broken: false }
    }
}

/// Ends a connection that does not answer in time: what it was doing may still be done.
pub(super) async fn within<T, E: Into<Fault>>(
    time: Duration,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, Fault> {
    match tokio::time::timeout(time, work).await {
        Ok(done) => done.map_err(Into::into),
        Err(_) => Err(Fault::trouble(Trouble::Slow, format!("no answer within {time:?}"), true)),
    }
}

/// Which storage it is, by what stands there.
pub(super) fn identity(id: &[u8], format: i32) -> Result<StoreId, Fault> {
    if format > FORMAT {
        let text = format!("its tables are of a newer release (format {format}, this one knows {FORMAT})");
        return Err(Fault::trouble(Trouble::Setting, text, true));
    }
    let id =
        <[u8; 16]>::try_from(id).map_err(|_| BackendError::Damaged { what: "the storage's id".into() })?;
    Ok(StoreId(u128::from_be_bytes(id)))
}

/// The numbers of a database have a sign.
pub(super) fn signed(number: u64) -> Result<i64, BackendError> {
    let bounds = |_| BackendError::Bounds { what: format!("the number {number}: at most {}", i64::MAX) };
    i64::try_from(number).map_err(bounds)
}

/// A record from the row of a table.
pub(super) fn stored(epoch: i64, seq: i64, version: i64, value: impl Into<Bytes>) -> Stored {
    let granted = Granted { epoch: Epoch(epoch.cast_unsigned()), seq: seq.cast_unsigned() };
    Stored { granted, version: version.cast_unsigned(), value: value.into() }
}

/// `None`: it is of no table of ours.
pub(super) fn table_of(number: i64) -> Option<TableId> {
    u32::try_from(number).ok().map(TableId)
}
