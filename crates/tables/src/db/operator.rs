//! The methods of [`Db`] for operators.

use std::ops::Bound;

use bytes::Bytes;
use node::task::boxed;
use serde_json::Value;
use storage::{KEY_BYTES_MAX, TableId};

use super::Db;
use crate::error::Error;
use crate::operator::erase::Erasure;
use crate::operator::{self, RecordFailure, RecordOperation, RecordRequest, TableInfo};
use crate::scan;

impl Db {
    /// Returns the open tables in the order of their ids, including the framework's.
    pub fn tables(&self) -> Vec<TableInfo> {
        self.shared.registrar.catalog().all().iter().map(|entry| entry.info.clone()).collect()
    }

    /// Returns the first encoded keys of a table that begin with `prefix`, even if this provider has not opened it. For
    /// a collection, they are those of its pages. It sees the same commits as [`Table::scan`](crate::Table::scan).
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] unless `count` is 1 to 10,000 and the prefix fits a key; [`Error::Storage`]; [`Error::Timeout`].
    pub async fn stored_keys(
        &self,
        table: TableId,
        prefix: &[u8],
        count: usize,
    ) -> Result<Vec<Bytes>, Error> {
        if !(1..=scan::SCAN_RECORDS_MAX).contains(&count) || prefix.len() > KEY_BYTES_MAX {
            let what = "a scan must request 1 to 10,000 keys, with a prefix that fits a key";
            return Err(Error::Unfit { table: "a table", what });
        }

        // Other providers may defer the table even if this one does not.
        scan::apply_logs(&self.shared.cache).await?;
        let from = if prefix.is_empty() { Bound::Unbounded } else { Bound::Included(prefix.to_vec()) };
        let rows = scan::stored_rows(&self.shared.cache, table, from, count).await?;
        Ok(rows.into_iter().map(|(key, _)| key).take_while(|key| key.starts_with(prefix)).collect())
    }

    /// Removes from the history the changes of the records and entries that `selector` accepts, by table and encoded
    /// key. Games call it through `PersonalData`.
    ///
    /// # Errors
    ///
    /// Fails if the storage is unavailable or has no conditional writes. It may be repeated.
    #[doc(hidden)]
    pub async fn erase_history(
        &self,
        selector: &(dyn Fn(TableId, &[u8]) -> bool + Sync),
    ) -> Result<(), Error> {
        let backend = self.shared.table_jobs.backend.upgrade().ok_or(Error::Stopping)?;
        let erasure = Erasure {
            cache: self.cache_handle(),
            backend: &*backend,
            catalog: self.shared.registrar.catalog(),
            collections: &self.shared.collections,
            selector,
        };
        Box::pin(erasure.run()).await
    }

    /// Executes an operator's request. Every reply has the field `table`. A collection appears as a table of its
    /// entries.
    ///
    /// | operation | other fields of the reply |
    /// |---|---|
    /// | get | `key`, and `value`, which is null if the record does not exist |
    /// | set, delete | `key`, `value`, `before`; the write is durable |
    /// | scan | `records`, each with `key` and `value`; `next` |
    /// | history | `key`, `complete`, `changes`, `next` |
    /// | check-index, dry-run | `counts`; `listed`, with the first findings of each kind; `next` |
    /// | drop-index, migrate | none |
    ///
    /// If `next` is not null, repeat the request with it as `after`.
    ///
    /// # Errors
    ///
    /// Fails if the table is unknown, if the key or the value does not fit it, or if the transaction fails.
    pub fn operate<'a>(
        &'a self,
        request: &'a RecordRequest,
    ) -> impl Future<Output = Result<Value, RecordFailure>> + Send + 'a {
        boxed(async move {
            use RecordOperation::{CheckIndex, DropIndex, DryRun, Migrate};
            if matches!(request.operation, CheckIndex | DropIndex | Migrate | DryRun) {
                let declared = self.shared.table_jobs.declared();
                return operator::jobs::execute(
                    &declared,
                    self.shared.registrar.catalog(),
                    &self.shared.collections,
                    request,
                )
                .await;
            }
            operator::execute(
                self.cache_handle(),
                self.shared.registrar.catalog(),
                &self.shared.collections,
                request,
            )
            .await
        })
    }
}
