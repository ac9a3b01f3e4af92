//! A table's methods that save a load or a row. Each relies on a promise of its caller, so games do not use them.

use std::sync::Arc;

use super::{Table, own, typed};
use crate::error::Error;
use crate::key::Key;
use crate::record::Record;
use crate::tx::Tx;

#[doc(hidden)]
impl<K: Key, V: Record<Key = K>> Table<K, V> {
    /// Like [`put`](Self::put), without a load. The key must contain an ID that this transaction has drawn.
    pub fn put_new(&self, tx: &mut Tx, key: &K, value: V) -> Result<(), Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.create(cell)?;

        tx.begin_write(at, self.meta())?;
        *tx.value_mut(at) = Some(Arc::new(value));
        Ok(())
    }

    /// Like [`get_mut`](Self::get_mut), without writing a row. The caller may change only fields that are not encoded.
    pub fn get_unstored_mut<'t>(&self, tx: &'t mut Tx, key: &K) -> Result<Option<&'t mut V>, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read_to_write(cell)?;

        tx.write_unchanged(at);
        Ok(tx.value_mut(at).as_mut().and_then(own::<V>))
    }

    /// Like [`get`](Self::get), but no other provider writes the record before this transaction is durable. A scan after
    /// such a write therefore sees the transaction.
    pub fn get_as_barrier(&self, tx: &mut Tx, key: &K) -> Result<Option<Arc<V>>, Error> {
        let cell = self.cell(tx, key)?;
        let at = tx.read(cell)?;

        tx.keep_until_durable(at);
        Ok(tx.value(at).as_ref().and_then(typed))
    }
}
