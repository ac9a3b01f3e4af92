//! Tables that are described at run time, for a binding of another language. Keys and records are bytes. They are
//! ordinary tables for the cache, the schema check, indexes and operators.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::Error;
use crate::index::{IndexPage, Query};
use crate::index_spec::Index;
pub use crate::raw_record::{RAW_INDEXES_MAX, RawField, RawMessage, RawSchema};
use crate::raw_record::{RawKey, RawRecord};
use crate::scan::Prefix;
use crate::table::Table;
pub use crate::table::catalog::INTERNAL_ID_MIN;
use crate::tx::Tx;

impl Prefix<RawKey> for RawKey {}

/// A table of [`Db::raw_table`](crate::Db::raw_table). A key is the concatenated [`Key`](crate::Key) encoding of its
/// parts. The methods fail as those of [`Table`] do.
#[derive(Debug, Clone)]
pub struct RawTable {
    pub(crate) table: Table<RawKey, RawRecord>,
    pub(crate) schema: &'static RawSchema,
}

/// A record with its key.
#[derive(Debug, Clone)]
pub struct RawRow {
    key: Bytes,
    record: Arc<RawRecord>,
}

impl RawRow {
    fn new((key, record): (RawKey, Arc<RawRecord>)) -> Self {
        Self { key: key.0, record }
    }

    pub fn key(&self) -> &[u8] {
        &self.key
    }

    pub fn record(&self) -> &[u8] {
        &self.record.message.bytes
    }
}

/// A range of an index. Its values are encoded like keys, and may lack their last fields.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct RawQuery {
    /// The position of the index.
    pub index: usize,
    /// The first value, included.
    pub from: Option<Vec<u8>>,
    /// The last value, included.
    pub to: Option<Vec<u8>>,
    pub is_reversed: bool,
    /// The cursor of the previous page.
    pub after: String,
    pub count: usize,
}

/// The rows of a [`RawQuery`], and the cursor of the next page.
pub type RawPage = (Vec<RawRow>, Option<String>);

impl RawTable {
    pub fn get(&self, tx: &mut Tx, key: &[u8]) -> Result<Option<RawRow>, Error> {
        let key = raw_key(key);
        Ok(self.table.get(tx, &key)?.map(|record| RawRow::new((key, record))))
    }

    /// Like [`get`](Self::get), and a cache miss acquires the record for writing.
    pub fn get_to_write(&self, tx: &mut Tx, key: &[u8]) -> Result<Option<RawRow>, Error> {
        let cell = self.table.cell(tx, &raw_key(key))?;
        tx.read_to_write(cell)?;
        self.get(tx, key)
    }

    /// Inserts or replaces a record, which must have only the fields of the schema. It keeps the stored unknown ones.
    pub fn put(&self, tx: &mut Tx, key: &[u8], record: Vec<u8>) -> Result<(), Error> {
        self.get_to_write(tx, key)?;
        self.table.put(
            tx,
            &raw_key(key),
            RawRecord { message: RawMessage::new(record), schema: Some(self.schema) },
        )
    }

    pub fn remove(&self, tx: &mut Tx, key: &[u8]) -> Result<bool, Error> {
        self.table.remove(tx, &raw_key(key))
    }

    /// Looks a whole value up in the unique index at this position.
    pub fn find(&self, tx: &mut Tx, index: usize, value: &[u8]) -> Result<Option<RawRow>, Error> {
        Ok(self.table.find(tx, Index::<_, RawKey, true>::at(index), &raw_key(value))?.map(RawRow::new))
    }

    /// As [`Query::page`].
    pub async fn page(&self, query: &RawQuery) -> Result<RawPage, Error> {
        self.query(query).page(query.count).await.map(rows)
    }

    /// As [`Query::live_page`].
    pub fn live_page(&self, tx: &mut Tx, query: &RawQuery) -> Result<RawPage, Error> {
        self.query(query).live_page(tx, query.count).map(rows)
    }

    /// As [`Table::scan_prefix`]. An empty prefix selects all keys.
    pub async fn scan(
        &self,
        prefix: &[u8],
        after: Option<&[u8]>,
        count: usize,
    ) -> Result<Vec<RawRow>, Error> {
        let after = after.map(raw_key);
        let found = match prefix {
            [] => {
                self.table
                    .scan((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded), count)
                    .await?
            }
            _ => self.table.scan_prefix(&raw_key(prefix), after.as_ref(), count).await?,
        };
        Ok(found.into_iter().map(RawRow::new).collect())
    }

    fn query(&self, query: &RawQuery) -> Query<'_, RawKey, RawRecord, RawKey> {
        let bound =
            |value: &Option<Vec<u8>>| value.as_deref().map(raw_key).map_or(Bound::Unbounded, Bound::Included);
        let all = self.table.query(Index::<_, RawKey, false>::at(query.index));
        let range = all.range::<RawKey>((bound(&query.from), bound(&query.to))).after(&query.after);
        if query.is_reversed { range.reverse() } else { range }
    }
}

fn raw_key(bytes: &[u8]) -> RawKey {
    RawKey(Bytes::copy_from_slice(bytes))
}

fn rows(page: IndexPage<RawKey, RawRecord>) -> RawPage {
    (page.records.into_iter().map(RawRow::new).collect(), page.next)
}
