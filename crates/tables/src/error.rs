//! The errors of transactions, and of opening a database or its parts.

use std::cell::RefCell;

use base::{Blame, Retry, Span};
use storage::{BackendError, RECORD_BYTES_MAX, TableId};
use wire::code::{self, Code};

thread_local! {
    /// The cause of the timeout that [`Error::into_with_cause`] is converting.
    static TIMEOUT_CAUSE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Why a transaction did not commit, or may not have. See [`retry`](Self::retry) and [`blame`](Self::blame)
/// for how to handle it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A cache miss. Propagate it with `?`; the transaction is retried once the record is available.
    #[error("a record is not cached yet; the transaction is retried once it is loaded")]
    NotYet,
    /// It conflicted with other transactions until its time limit, or too often. Retry later.
    #[error("transaction conflicted with concurrent changes in all {runs} attempts; try again")]
    Conflict { runs: u32 },
    /// The global cache denied an acquire with this error code. Retry after `retry_after`.
    #[error("{}; retry after {retry_after}", denial(*.code))]
    Denied { code: i32, retry_after: Span },
    /// The global cache is or was unreachable, so other providers may hold the records. Nothing was
    /// committed.
    #[error("this provider has no lease from the global cache; try again when it is reachable")]
    NoLease,
    /// A record did not become available in time. The log names what the wait was for, and so does the text of a
    /// handler's or a transaction's own error type.
    #[error("timed out after {0} waiting for {cause}; try again", cause = timeout_cause())]
    Timeout(Span),
    /// The transaction committed in memory, but the storage did not acknowledge it in time or before the
    /// session ended. Read the records again to learn whether it is durable.
    #[error("commit outcome unknown: the storage did not acknowledge it in time; read the records again")]
    Unknown,
    /// The storage failed to load a record.
    #[error("{0}")]
    Storage(#[from] BackendError),
    /// A record exceeds 1 MiB.
    #[error("a record of table {table} is too large: {bytes} bytes, the limit is {RECORD_BYTES_MAX}")]
    TooLarge { table: &'static str, bytes: usize },
    /// A message that would follow the commit exceeds its limit.
    #[error("{0}")]
    Unsendable(String),
    /// A key is empty or exceeds 1,024 bytes.
    #[error("a key of table {table} has {bytes} bytes; it must have 1 to 1,024")]
    Key { table: &'static str, bytes: usize },
    /// The transaction touches too many records and must be split.
    #[error("a transaction touches more than {max} records; split it")]
    TooMany { max: usize },
    /// The transaction wrote at a read-only isolation level.
    #[error("a read-only transaction cannot change table {table}")]
    ReadOnly { table: &'static str },
    /// The transaction uses two storages, which cannot commit atomically together.
    #[error("one transaction can't use the storages of {one} and of {other}; split it")]
    CrossStore { one: &'static str, other: &'static str },
    /// The transaction's code panicked.
    #[error("the transaction's code panicked: {0}")]
    Panicked(String),
    /// A table is incompatible with the registered schema. The text names the table, the field and the fix.
    #[error("{0}")]
    Schema(String),
    /// The table does not support the operation or its arguments.
    #[error("invalid operation on table {table}: {what}")]
    Unfit { table: &'static str, what: &'static str },
    /// Another record has the same value in a unique index. Nothing was committed. The message omits `records`,
    /// because values and keys may be personal data of another player.
    #[error("another record of table {table} has the same value in the unique index {index}")]
    Duplicate { table: &'static str, index: &'static str, records: Box<Duplicate> },
    /// The index is still being built, or was removed.
    #[error("index {index} of table {table} is not ready, since it is being built or was removed")]
    IndexNotReady { table: &'static str, index: &'static str },
    /// A record's indexed value is too long.
    #[error(
        "an entry of index {index} of table {table} has {bytes} bytes, the limit is 1,024; shorten the value"
    )]
    IndexValue { table: &'static str, index: &'static str, bytes: usize },
    /// The cursor of a query did not come from a page of that index.
    #[error("invalid cursor for index {index} of table {table}; pass the `next` of an earlier page")]
    Cursor { table: &'static str, index: &'static str },
    /// This provider is shutting down.
    #[error("this provider is shutting down and accepts no new transactions")]
    Stopping,
}

/// Returns whether the storage itself has failed, and not the request or its record.
fn is_outage(error: &BackendError) -> bool {
    matches!(error, BackendError::Busy { .. } | BackendError::Database { .. } | BackendError::Storage(_))
}

fn denial(number: i32) -> String {
    if number == code::TIMEOUT.number {
        return "timed out waiting for another provider to flush and release a record".to_owned();
    }
    let name = Code::find(number).map_or_else(|| number.to_string(), ToString::to_string);
    format!("failed to acquire a record from the global cache: {name}")
}

fn timeout_cause() -> String {
    let cause = TIMEOUT_CAUSE.with_borrow(Clone::clone);
    cause.unwrap_or_else(|| "records (the provider's log names the cause)".to_owned())
}

/// Two records with the same value in a unique index, formatted for operators.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Duplicate {
    pub value: String,
    /// The record that has the entry, and then the other one.
    pub keys: [String; 2],
}

impl Error {
    /// Converts the error, with the cause of a timeout in any text that the conversion takes from it. The variant
    /// cannot hold the cause, because games match and compare it as it is.
    pub(crate) fn into_with_cause<E: From<Self>>(self, cause: Option<String>) -> E {
        TIMEOUT_CAUSE.set(cause);
        let converted = E::from(self);
        TIMEOUT_CAUSE.set(None);
        converted
    }

    /// The error code reported to clients.
    pub fn code(&self) -> &'static Code {
        match self {
            Self::Denied { code, .. } => Code::find(*code).unwrap_or(&code::BUSY),
            Self::NotYet | Self::Conflict { .. } | Self::NoLease => &code::BUSY,
            Self::Storage(error) if is_outage(error) => &code::BUSY,
            Self::Timeout(_) => &code::TIMEOUT,
            Self::Unknown => &code::PROVIDER_BROKEN,
            Self::Stopping => &code::SHUTTING_DOWN,
            Self::Duplicate { .. } => &code::DUPLICATE_VALUE,
            Self::Unsendable(_) => &code::LIMIT,
            Self::IndexNotReady { .. } => &code::INDEX_NOT_READY,
            Self::Cursor { .. } | Self::IndexValue { .. } | Self::Key { .. } => &code::INVALID_VALUE,
            Self::TooLarge { .. }
            | Self::TooMany { .. }
            | Self::ReadOnly { .. }
            | Self::CrossStore { .. }
            | Self::Unfit { .. }
            | Self::Storage(_)
            | Self::Schema(_)
            | Self::Panicked(_) => &code::EXCEPTION,
        }
    }

    /// Which side is at fault.
    pub fn blame(&self) -> Blame {
        match self {
            Self::Storage(error) => error.blame(),
            other => other.code().blame,
        }
    }

    /// Whether the same transaction may be run again, and when.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Denied { retry_after, .. } => Retry::After(*retry_after),
            Self::Storage(error) => error.retry(),
            Self::Conflict { .. } | Self::Timeout(_) | Self::NoLease | Self::NotYet => {
                Retry::After(Span::millis(200))
            }
            Self::Unknown => Retry::Unknown,
            Self::IndexNotReady { .. } => self.code().retry,
            _ => Retry::Never,
        }
    }
}

/// Failure to start a database or to open a table, outbox, group set or leaderboard.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The database thread could not be started.
    #[error("failed to start the database thread: {0}")]
    Thread(std::io::Error),
    /// Two tables have the same id.
    #[error("table {name} has the same id ({}) as table {other}; each table needs its own", id.0)]
    Table { id: TableId, name: &'static str, other: &'static str },
    /// A raw table has the durability `Memory`.
    #[error("table {name} is described at run time, so it must be stored; give it another durability")]
    RawInMemory { name: &'static str },
    /// An outbox is declared incorrectly.
    #[error("failed to open outbox {name:?}: {what}")]
    Outbox { name: String, what: &'static str },
    /// A group set is declared incorrectly.
    #[error("failed to partition {name:?} into groups: {what}")]
    Groups { name: String, what: &'static str },
    /// A leaderboard is declared incorrectly.
    #[error("failed to open leaderboard {name:?}: {what}")]
    Leaderboard { name: String, what: &'static str },
}
