//! The methods of [`Db`] that open collections.

use std::sync::Arc;

use super::{Db, Shared};
use crate::cell::Meta;
use crate::collections::{Collection, Declaration, Kind, OrderedMap, Queue};
use crate::error::OpenError;
use crate::key::Key;
use crate::record::Record;

impl Db {
    /// Opens the ordered maps of an entry type. It may be opened more than once. Cleared pages are freed on the
    /// current tokio runtime.
    ///
    /// # Errors
    ///
    /// Fails if a table or another collection has the same id, or if there is no runtime.
    pub fn ordered_map<O: Key, K: Key, V: Record<Key = (O, K)>>(
        &self,
    ) -> Result<OrderedMap<O, K, V>, OpenError> {
        self.collection(Declaration::of::<O, K, V>(Kind::Map)).map(OrderedMap::new)
    }

    /// Opens the queues of an entry type.
    ///
    /// # Errors
    ///
    /// As for [`ordered_map`](Self::ordered_map).
    pub fn queue<O: Key, V: Record<Key = (O, u64)>>(&self) -> Result<Queue<O, V>, OpenError> {
        self.collection(Declaration::of::<O, u64, V>(Kind::Queue)).map(OrderedMap::new).map(Queue)
    }

    fn collection(&self, declared: Declaration) -> Result<Arc<Collection>, OpenError> {
        let Shared { cache, registrar, outboxes, collections, .. } = &*self.shared;
        let Meta { id, name, durability, .. } = declared.meta;
        let mut open = collections.open.lock();
        if let Some(collection) = open.get(&id).filter(|collection| collection.matches(&declared)) {
            return Ok(collection.clone());
        }
        self.claim_id(id, name)?;
        self.select_write_back(id, name, durability, declared.write_back);
        let operator_writes = collections.operator_writes.get_or_init(|| registrar.table()).clone();
        let numbers = self.auto_key("_pages");
        let collection =
            Arc::new(Collection::new(declared, cache.clone(), registrar, numbers, operator_writes));
        open.insert(id, collection.clone());
        collection.start_freeing(outboxes)?;
        Ok(collection)
    }
}
