//! The operations of one connection.

use std::collections::BTreeMap;
use std::ops::Bound;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use mongodb::bson::{doc, rawdoc};
use store::StoreId;

use super::super::apply::Outcome;
use super::super::driver::{Answers, FORMAT, FORMAT_CLAIMED, Fault, Session, Writer, signed};
use super::super::users::{FormatSwitch, Users};
use super::commands::{Commands, Writes};
use super::documents::{
    AFTER_DIGITS, RECORDS, STORAGE, WRITERS, binary, collection_of, read_id, read_record, record_id,
};
use super::transaction::{self, Statements};
use super::{setup, writers};
use crate::{BackendError, Batch, ConditionalWrite, Order, Stored, TableId};

pub(in crate::database) struct MongodbSession {
    pub(super) id: StoreId,
    pub(super) commands: Commands,
}

impl Session for MongodbSession {
    type Prepared<'a> = Statements;

    fn id(&self) -> StoreId {
        self.id
    }

    async fn load(&mut self, keys: &[(TableId, Bytes)]) -> Answers<Option<Stored>> {
        let mut found = BTreeMap::new();
        for collection in [RECORDS, WRITERS] {
            let keys = keys.iter().filter(|(table, _)| collection_of(*table) == collection);
            let ids: Vec<_> = keys.map(|(table, key)| record_id(*table, key)).collect();
            for document in self.commands.find(collection, doc! { "_id": { "$in": &ids } }, ids.len()).await?
            {
                found.insert(read_id(&document)?, read_record(&document)?);
            }
        }
        Ok(keys.iter().map(|key| found.get(key).cloned()).collect())
    }

    fn prepare(batch: &Batch) -> Result<Statements, BackendError> {
        Statements::of_batch(batch)
    }

    async fn transaction(
        &mut self,
        batch: &Batch,
        statements: &Self::Prepared<'_>,
    ) -> Result<Outcome, Fault> {
        Box::pin(transaction::batch(&self.commands, batch, statements)).await
    }

    async fn conditional(&mut self, writes: &[ConditionalWrite], claim: Option<Epoch>) -> Answers<bool> {
        Box::pin(transaction::conditional(&self.commands, writes, claim)).await
    }

    async fn ensure(&mut self, node: &NodeId) -> Result<(), Fault> {
        self.raise(Some(node), Fence::default()).await
    }

    async fn raise(&mut self, node: Option<&NodeId>, below: Fence) -> Result<(), Fault> {
        match node {
            Some(node) => Box::pin(writers::raise_one(&self.commands, node, below)).await,
            None => Box::pin(writers::raise_all(&self.commands, below)).await,
        }
    }

    /// Every read and write has already waited until a majority has the data that it found.
    async fn confirm(&mut self, _node: Option<&NodeId>) -> Result<(), Fault> {
        Ok(())
    }

    async fn writers(&mut self, only: Option<&NodeId>) -> Answers<Writer> {
        writers::list(&self.commands, only).await
    }

    async fn scan(
        &mut self,
        table: TableId,
        from: Bound<&[u8]>,
        order: Order,
        count: usize,
    ) -> Answers<(Bytes, Stored)> {
        let (key, is_included) = order.start(from);
        let start = record_id(table, key);
        let range = match (order, is_included) {
            (Order::Ascending, true) => doc! { "$gte": start, "$lt": end_of(table) },
            (Order::Ascending, false) => doc! { "$gt": start, "$lt": end_of(table) },
            (Order::Descending, true) => doc! { "$lte": start, "$gt": record_id(table, &[]) },
            (Order::Descending, false) => doc! { "$lt": start, "$gt": record_id(table, &[]) },
        };
        let found =
            self.commands.find_in_order(collection_of(table), doc! { "_id": range }, order, count).await?;
        found.iter().map(|document| Ok((read_id(document)?.1, read_record(document)?))).collect()
    }

    async fn schema(&mut self) -> Result<(u64, Bytes), Fault> {
        let found = self.commands.find_one(STORAGE, doc! { "_id": "schema" }).await?.unwrap_or_default();
        Ok((
            found.get_i64("revision")?.cast_unsigned(),
            Bytes::copy_from_slice(found.get_binary("tables")?.bytes),
        ))
    }

    async fn register(&mut self, before: u64, schema: &Bytes) -> Result<bool, Fault> {
        let mut writes = Writes::default();
        writes.update(
            rawdoc! { "_id": "schema", "revision": signed(before)? },
            rawdoc! { "$inc": { "revision": 1_i64 }, "$set": { "tables": binary(schema) } },
        );
        Ok(self.commands.write(STORAGE, &writes, None).await?)
    }

    /// The statements keep out earlier releases, which cannot open MongoDB anyway.
    async fn register_with(
        &mut self,
        before: u64,
        schema: &Bytes,
        _statements: &[String],
    ) -> Result<bool, Fault> {
        self.register(before, schema).await
    }

    async fn tables(&mut self) -> Answers<TableId> {
        let mut tables = Vec::new();
        for collection in [RECORDS, WRITERS] {
            let mut after = String::new();
            let next = |after: &str| doc! { "_id": { "$gt": after, "$lt": AFTER_DIGITS } };
            while let Some(document) = self.commands.find_one(collection, next(&after)).await? {
                let (table, _) = read_id(&document)?;
                tables.push(table);
                after = end_of(table);
            }
        }
        tables.sort();
        Ok(tables)
    }

    async fn format(&mut self) -> Result<i32, Fault> {
        let found = self.commands.find_one(STORAGE, doc! { "_id": "storage" }).await?.unwrap_or_default();
        Ok(found.get_i32("format")?)
    }

    /// The format keeps the revision of its last switch, so that a late one changes nothing.
    async fn switch_claimed(&mut self, switch: &FormatSwitch) -> Result<bool, Fault> {
        let revision = signed(switch.revision)?;
        let format = if switch.is_claimed { FORMAT_CLAIMED } else { FORMAT };
        let mut writes = Writes::default();
        writes.update(
            rawdoc! { "_id": "storage", "switched": { "$not": { "$gt": revision } } },
            rawdoc! { "$set": { "format": format, "switched": revision } },
        );

        Ok(self.register(switch.revision, &switch.schema).await?
            && self.commands.write(STORAGE, &writes, None).await?)
    }

    async fn mark_as_standalone(&mut self) -> Result<(), Fault> {
        Ok(())
    }

    async fn users(&mut self) -> Result<Users, Fault> {
        Ok(Users { writer_reads: writers::count_reads(&self.commands).await?, ..Users::default() })
    }

    async fn variables(&mut self) -> Answers<(String, String)> {
        setup::variables(&self.commands).await
    }
}

fn end_of(table: TableId) -> String {
    record_id(table, &[]) + AFTER_DIGITS
}
