//! Backend decorators, for wrappers that count, delay or inject faults.

use std::fmt::Debug;
use std::ops::Bound;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use store::StoreId;

use super::{Answer, Applied, Backend, Batch, ConditionalWrite, Csn, Stored, TableId};

/// A backend that forwards every method that it does not override. Not part of the game API.
#[doc(hidden)]
pub trait Over: Send + Sync + Debug {
    /// The wrapped backend.
    fn over(&self) -> &dyn Backend;

    fn name(&self) -> &'static str {
        self.over().name()
    }

    fn id(&self) -> Option<StoreId> {
        self.over().id()
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.over().load(table, key)
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.over().apply(batch)
    }

    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        self.over().apply_in_background(batch)
    }

    fn supports_write_back(&self) -> bool {
        self.over().supports_write_back()
    }

    fn batch_time(&self) -> Option<std::time::Duration> {
        self.over().batch_time()
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        self.over().apply_conditional(writes)
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.over().raise_fence(node, below)
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        self.over().durable(node)
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.over().schema()
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        self.over().register(before, schema)
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.over().scan(table, from, count)
    }

    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        self.over().scan_reverse(table, from, count)
    }
}

/// [`Backend::load_then`] is not forwarded, so every load goes through [`Over::load`].
impl<T: Over> Backend for T {
    fn name(&self) -> &'static str {
        Over::name(self)
    }

    fn id(&self) -> Option<StoreId> {
        Over::id(self)
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        Over::load(self, table, key)
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        Over::apply(self, batch)
    }

    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        Over::apply_in_background(self, batch)
    }

    fn supports_write_back(&self) -> bool {
        Over::supports_write_back(self)
    }

    fn apply_conditional(&self, writes: Vec<ConditionalWrite>) -> Answer<'_, Vec<bool>> {
        Over::apply_conditional(self, writes)
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        Over::raise_fence(self, node, below)
    }

    fn durable(&self, node: NodeId) -> Answer<'_, Option<(Fence, Csn)>> {
        Over::durable(self, node)
    }

    fn is_exclusive(&self) -> bool {
        self.over().is_exclusive()
    }

    fn newest_epoch(&self) -> Answer<'_, Option<Epoch>> {
        self.over().newest_epoch()
    }

    fn backup(&self) -> Option<super::BackupSource> {
        self.over().backup()
    }

    fn write_connections(&self) -> u64 {
        self.over().write_connections()
    }

    fn schema(&self) -> Answer<'_, (u64, Bytes)> {
        Over::schema(self)
    }

    fn batch_time(&self) -> Option<std::time::Duration> {
        Over::batch_time(self)
    }

    fn peek_schema(&self) -> Answer<'_, (u64, Bytes)> {
        self.over().peek_schema()
    }

    fn register(&self, before: u64, schema: Bytes) -> Answer<'_, bool> {
        Over::register(self, before, schema)
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        Over::scan(self, table, from, count)
    }

    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        Over::scan_reverse(self, table, from, count)
    }
}
