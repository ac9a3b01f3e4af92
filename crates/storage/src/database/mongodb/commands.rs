//! Reads and writes, with their concerns, size limits and timeouts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use mongodb::bson::raw::cstr;
use mongodb::bson::{Document, RawArrayBuf, RawDocumentBuf, doc, rawdoc};
use mongodb::options::{Hint, ReadConcern};
use mongodb::{ClientSession, Database};

use super::super::driver::{Answers, Fault, within};
use super::documents::{RECORDS, read_head};
use super::errors::Failure;
use crate::{FailureKind, Order, Stored};

/// The documents and the bytes at which a command ends. A command is itself a document of at most 16 MiB.
pub(super) const DOCUMENTS_MAX: usize = 2_048;
const BYTES_MAX: usize = 8 * 1024 * 1024;

/// Statements for one collection, which may run in any order.
#[derive(Default)]
pub(super) struct Writes {
    updates: Vec<RawDocumentBuf>,
    deletes: Vec<RawDocumentBuf>,
}

impl Writes {
    pub fn update(&mut self, filter: RawDocumentBuf, update: RawDocumentBuf) {
        self.updates.push(rawdoc! { "q": filter, "u": update, "hint": "_id_" });
    }

    pub fn upsert(&mut self, filter: RawDocumentBuf, update: RawDocumentBuf) {
        self.updates.push(rawdoc! { "q": filter, "u": update, "upsert": true });
    }

    pub fn delete(&mut self, filter: RawDocumentBuf) {
        self.deletes.push(rawdoc! { "q": filter, "limit": 1 });
    }
}

/// Access to the database, for as long as the client keeps its connections.
pub(super) struct Commands {
    pub database: Database,
    pub is_sharded: bool,
    pub timeout: Duration,
    disconnects: Arc<AtomicU64>,
    known_disconnects: u64,
}

impl Commands {
    pub fn new(database: Database, is_sharded: bool, timeout: Duration, disconnects: Arc<AtomicU64>) -> Self {
        let known_disconnects = disconnects.load(Ordering::Relaxed);
        Self { database, is_sharded, timeout, disconnects, known_disconnects }
    }

    pub fn admin(&self) -> Database {
        self.database.client().database("admin")
    }

    /// Runs a call of the driver. It reconnects silently, perhaps to another storage, which must be checked first.
    pub async fn call<T>(
        &self,
        call: impl IntoFuture<Output = mongodb::error::Result<T>>,
    ) -> Result<T, Failure> {
        if self.disconnects.load(Ordering::Relaxed) != self.known_disconnects {
            return Err(Fault::new(FailureKind::Away, "a connection was lost", true).into());
        }
        Ok(within(self.timeout, async { Ok::<_, Fault>(call.await) }).await??)
    }

    /// Returns up to `count` documents in the order of their ids. The read waits for commits across shards, and a
    /// primary that has been replaced cannot serve it.
    pub async fn find(&self, collection: &str, filter: Document, count: usize) -> Answers<RawDocumentBuf> {
        self.find_in_order(collection, filter, Order::Ascending, count).await
    }

    pub async fn find_in_order(
        &self,
        collection: &str,
        filter: Document,
        order: Order,
        count: usize,
    ) -> Answers<RawDocumentBuf> {
        let direction = if order == Order::Ascending { 1 } else { -1 };
        let collection = self.database.collection::<RawDocumentBuf>(collection);
        // The driver adds 1 to the batch size, and sends 32 signed bits.
        let count = count.min(i32::MAX as usize - 1) as u32;
        let find = collection.find(filter).read_concern(ReadConcern::linearizable()).max_time(self.timeout);
        let find =
            find.sort(doc! { "_id": direction }).hint(id_index()).limit(count.into()).batch_size(count);
        let mut found = Vec::new();
        // For the server, a limit of 0 means none.
        if count > 0 {
            let mut cursor = self.call(find).await?;
            while self.call(cursor.advance()).await? {
                found.push(cursor.current().to_owned());
            }
        }
        Ok(found)
    }

    pub async fn find_one(
        &self,
        collection: &str,
        filter: Document,
    ) -> Result<Option<RawDocumentBuf>, Fault> {
        Ok(self.find(collection, filter, 1).await?.pop())
    }

    /// Reads records without their values in a transaction. That takes no lock, but a write to one of them then
    /// conflicts with any change since.
    pub async fn find_heads(
        &self,
        ids: &[String],
        session: &mut ClientSession,
    ) -> Result<BTreeMap<String, Stored>, Failure> {
        let collection = self.database.collection::<RawDocumentBuf>(RECORDS);
        let mut found = BTreeMap::new();
        for ids in ids.chunks(DOCUMENTS_MAX) {
            let find = collection.find(doc! { "_id": { "$in": ids } }).projection(doc! { "value": 0 });
            let find = find.hint(id_index()).batch_size(DOCUMENTS_MAX as u32 + 1).max_time(self.timeout);
            let mut cursor = self.call(find.session(&mut *session)).await?;
            while self.call(cursor.advance(session)).await? {
                let id = cursor.current().get_str("_id").map_err(Fault::from)?;
                found.insert(id.to_owned(), read_head(cursor.current())?);
            }
        }
        Ok(found)
    }

    /// Writes in the session's transaction, or else durably. Returns whether every update has found its document.
    pub async fn write(
        &self,
        collection: &str,
        writes: &Writes,
        mut session: Option<&mut ClientSession>,
    ) -> Result<bool, Failure> {
        let mut matched = 0;
        for updates in chunks(&writes.updates) {
            matched += self
                .send(rawdoc! { "update": collection, "updates": updates }, session.as_deref_mut())
                .await?;
        }
        for deletes in chunks(&writes.deletes) {
            self.send(rawdoc! { "delete": collection, "deletes": deletes }, session.as_deref_mut()).await?;
        }
        Ok(usize::try_from(matched) == Ok(writes.updates.len()))
    }

    /// Returns the number of documents that a write command has found or inserted.
    async fn send(
        &self,
        mut command: RawDocumentBuf,
        session: Option<&mut ClientSession>,
    ) -> Result<i32, Failure> {
        // A router sends only unordered statements to its shards in parallel.
        command.append(cstr!("ordered"), false);
        command.append(cstr!("maxTimeMS"), i32::try_from(self.timeout.as_millis()).unwrap_or(i32::MAX));
        let reply = match session {
            Some(session) => self.call(self.database.run_raw_command(command).session(session)).await?,
            None => {
                command.append(cstr!("writeConcern"), rawdoc! { "w": "majority", "j": true });
                self.call(self.database.run_raw_command(command)).await?
            }
        };
        let failed_statement =
            reply.get_array("writeErrors").ok().and_then(|errors| errors.first()?.as_document());
        if let Some(error) = failed_statement.or(reply.get_document("writeConcernError").ok()) {
            return Err(Failure::of_code(
                error.get_i32("code").unwrap_or(0),
                error.get_str("errmsg").unwrap_or(""),
            ));
        }
        Ok(reply.get_i32("n").map_err(Fault::from)?)
    }
}

/// Otherwise the server would also try the hashed index.
fn id_index() -> Hint {
    Hint::Name("_id_".to_owned())
}

/// Divides statements into commands.
fn chunks(mut rest: &[RawDocumentBuf]) -> impl Iterator<Item = RawArrayBuf> {
    std::iter::from_fn(move || {
        let mut chunk = RawArrayBuf::new();
        for statement in std::iter::from_fn(|| rest.split_off_first()).take(DOCUMENTS_MAX) {
            chunk.push(statement);
            if chunk.as_bytes().len() >= BYTES_MAX {
                break;
            }
        }
        (!chunk.is_empty()).then_some(chunk)
    })
}
