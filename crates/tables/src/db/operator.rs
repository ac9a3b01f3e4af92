//! The methods of [`Db`] for operators.

use node::task::boxed;
use serde_json::Value;
use storage::TableId;

use super::Db;
use crate::error::Error;
use crate::operator::erase::Erasure;
use crate::operator::{self, RecordFailure, RecordOperation, RecordRequest, TableInfo};

impl Db {
    /// Returns the open tables in the order of their ids, including the framework's.
    pub fn tables(&self) -> Vec<TableInfo> {
        self.shared.registrar.catalog().all().iter().map(|entry| entry.info.clone()).collect()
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
                let declared = self.shared.table_jobs.declared.lock().clone();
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
