//! An operator's requests for the records of a provider, and their wire form. The provider's database
//! validates and executes them.

use wire::admin as msg;

/// The operation of a [`RecordRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecordOperation {
    /// Reads the record `key`.
    Get,
    /// Writes `value` to the record `key`.
    Set,
    /// Removes the record `key`.
    Delete,
    /// Lists records in key order, from `key` if there is one.
    Scan,
    /// Lists the changes of the record `key`.
    History,
    /// Compares the next part of the index `key` with its table.
    CheckIndex,
    /// Removes the index `key`.
    DropIndex,
    /// Starts the manual migration `key`.
    Migrate,
    /// Runs the migration `key` on the next records, and discards its changes.
    DryRun,
}

impl RecordOperation {
    /// Returns the name on the command line and on the wire.
    pub fn name(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Set => "set",
            Self::Delete => "delete",
            Self::Scan => "scan",
            Self::History => "history",
            Self::CheckIndex => "check-index",
            Self::DropIndex => "drop-index",
            Self::Migrate => "migrate",
            Self::DryRun => "dry-run",
        }
    }

    /// Returns the operation with this name.
    pub fn parse(name: &str) -> Option<Self> {
        let all = [Self::Get, Self::Set, Self::Delete, Self::Scan, Self::History];
        let of_jobs = [Self::CheckIndex, Self::DropIndex, Self::Migrate, Self::DryRun];
        all.into_iter().chain(of_jobs).find(|operation| operation.name() == name)
    }
}

/// A request for records. Keys and values are JSON text, so that numbers stay exact. A key with one part
/// needs no quotes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordRequest {
    pub operation: RecordOperation,
    /// The table's name or id.
    pub table: String,
    pub key: Option<String>,
    /// For `Set`: an object.
    pub value: String,
    /// For `Set`: the fields that `value` omits keep their values.
    pub merge: bool,
    /// For writes: the reason, for the log and the history.
    pub reason: String,
    /// For `Scan`: the first parts of a tuple key, or the beginning of a text key.
    pub prefix: Option<String>,
    /// For operations with several pages: the field `next` of the previous reply.
    pub after: Option<String>,
    /// For `Scan`: the maximum number of records.
    pub count: u32,
    /// For `History`: skips older changes.
    pub since_unix_ms: u64,
    /// The caller's name for the log and the history. The ops port sets it from the connection.
    pub operator: String,
}

/// The reason that a [`RecordRequest`] failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RecordFailure {
    /// The request does not fit the table. Nothing was changed.
    #[error("{0}")]
    Invalid(String),
    /// The transaction or the scan failed.
    #[error("{0}")]
    Failed(String),
    /// The change may be durable. The ops port sends it as `Failed`.
    #[doc(hidden)]
    #[error("{0}")]
    OutcomeUnknown(String),
}

impl RecordRequest {
    /// Returns a request without a key. A scan returns up to 100 records.
    pub fn new(operation: RecordOperation, table: &str) -> Self {
        Self {
            operation,
            table: table.to_owned(),
            key: None,
            value: String::new(),
            merge: false,
            reason: String::new(),
            prefix: None,
            after: None,
            count: 100,
            since_unix_ms: 0,
            operator: "local".to_owned(),
        }
    }

    pub(super) fn into_message(self) -> msg::TableRequest {
        let Self { operation, table, key, value, merge, reason, prefix, after, count, since_unix_ms, .. } =
            self;
        let operation = operation.name().to_owned();
        msg::TableRequest { operation, table, key, value, merge, reason, prefix, after, count, since_unix_ms }
    }

    pub(super) fn from_message(message: msg::TableRequest, operator: String) -> Result<Self, String> {
        let msg::TableRequest {
            operation,
            table,
            key,
            value,
            merge,
            reason,
            prefix,
            after,
            count,
            since_unix_ms,
        } = message;
        let operation = RecordOperation::parse(&operation)
            .ok_or_else(|| format!("this node has no record operation {operation:?}; upgrade it"))?;
        Ok(Self {
            operation,
            table,
            key,
            value,
            merge,
            reason,
            prefix,
            after,
            count,
            since_unix_ms,
            operator,
        })
    }
}
