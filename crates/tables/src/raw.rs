//! Tables that are described at run time, for a binding of another language. Keys and records are bytes. They are
//! ordinary tables for the cache, the schema check, indexes and operators.
//!
//! Each version of the binding's code has its own [`RawTable`], and all share one table. The cache holds a record with all
//! its fields, so a new field invalidates nothing.

mod versions;

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

pub(crate) use self::versions::Versions;
use crate::error::Error;
use crate::index::{IndexPage, Query};
pub use crate::raw_record::{RAW_INDEXES_MAX, RawField, RawMessage, RawSchema};
use crate::raw_record::{RawKey, RawRecord};
use crate::scan::Prefix;
use crate::schema::keep;
pub use crate::table::catalog::INTERNAL_ID_MIN;
use crate::table::{Table, typed};
use crate::tx::Tx;

impl Prefix<RawKey> for RawKey {}

/// One version of a table, from [`Db::raw_tables`](crate::Db::raw_tables). It sees only the fields of its schema, and its
/// writes keep all others. A key is the concatenated [`Key`](crate::Key) encoding of its parts. The methods fail as those
/// of [`Table`] do.
#[derive(Clone)]
pub struct RawTable(Arc<Version>);

struct Version {
    versions: Arc<Versions>,
    schema: Arc<RawSchema>,
    /// Above 0, and unique among the versions of the table.
    number: u64,
}

impl std::fmt::Debug for RawTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RawTable").field("name", &self.0.schema.name).finish_non_exhaustive()
    }
}

/// A record with its key.
#[derive(Debug, Clone)]
pub struct RawRow {
    key: Bytes,
    record: Arc<RawRecord>,
}

impl RawRow {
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
    pub fn schema(&self) -> &RawSchema {
        &self.0.schema
    }

    /// Gives the table this version's durability, history and privacy rules, and shows it to operators. In the background,
    /// it removes all other indexes from the cluster. Call it only for the version that the cluster runs.
    pub fn activate(&self) {
        self.0.versions.activate(&self.0.schema);
    }

    /// Returns the names of this version's indexes that cannot be read yet. A build needs the index at all providers.
    /// It leaves out those that only the activation can build.
    pub fn unready_indexes(&self, tx: &mut Tx) -> Result<Vec<&'static str>, Error> {
        let mut unready = Vec::new();
        for spec in
            self.0.schema.indexes.iter().filter(|spec| !self.0.versions.following.needs_activation(spec))
        {
            if !self.table().registration().is_open() || !self.table().indexes(tx)?.is_ready(tx, spec)? {
                unready.push(spec.name);
            }
        }
        Ok(unready)
    }

    pub fn get(&self, tx: &mut Tx, key: &[u8]) -> Result<Option<RawRow>, Error> {
        let key = raw_key(key);
        Ok(self.table().get(tx, &key)?.map(|record| self.row((key, record))))
    }

    /// Like [`get`](Self::get), and a cache miss acquires the record for writing.
    pub fn get_to_write(&self, tx: &mut Tx, key: &[u8]) -> Result<Option<RawRow>, Error> {
        let cell = self.table().cell(tx, &raw_key(key))?;
        tx.read_to_write(cell)?;
        self.get(tx, key)
    }

    /// Inserts or replaces a record, which must have only the fields of the schema. It keeps the stored unknown ones.
    pub fn put(&self, tx: &mut Tx, key: &[u8], record: Vec<u8>) -> Result<(), Error> {
        let key = raw_key(key);
        let cell = self.table().cell(tx, &key)?;
        let at = tx.read_to_write(cell)?;

        let Version { schema, number, .. } = &*self.0;
        let record = match tx.value(at).as_ref().and_then(typed::<RawRecord>) {
            Some(stored) if !self.knows(&stored) => {
                let merged = keep::merged(&schema.graph, &stored.message.bytes, &record);
                RawRecord::new(merged.map_err(|loss| tx.refuse(loss.in_table(schema.name)))?)
            }
            _ => {
                let record = RawRecord::new(record);
                record.set_known_to(*number);
                record
            }
        };

        self.table().add_hook(tx);
        self.table().put(tx, &key, record)
    }

    pub fn remove(&self, tx: &mut Tx, key: &[u8]) -> Result<bool, Error> {
        self.table().add_hook(tx);
        self.table().remove(tx, &raw_key(key))
    }

    /// Looks a whole value up in the unique index at this position.
    pub fn find(&self, tx: &mut Tx, index: usize, value: &[u8]) -> Result<Option<RawRow>, Error> {
        let found = self.table().find_by(tx, self.0.schema.indexes[index], &raw_key(value))?;
        Ok(found.map(|found| self.row(found)))
    }

    /// As [`Query::page`].
    pub async fn page(&self, query: &RawQuery) -> Result<RawPage, Error> {
        self.query(query).page(query.count).await.map(|page| self.rows(page))
    }

    /// As [`Query::live_page`].
    pub fn live_page(&self, tx: &mut Tx, query: &RawQuery) -> Result<RawPage, Error> {
        self.query(query).live_page(tx, query.count).map(|page| self.rows(page))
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
                self.table()
                    .scan((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded), count)
                    .await?
            }
            _ => self.table().scan_prefix(&raw_key(prefix), after.as_ref(), count).await?,
        };
        Ok(found.into_iter().map(|found| self.row(found)).collect())
    }

    fn query(&self, query: &RawQuery) -> Query<'_, RawKey, RawRecord, RawKey> {
        let bound =
            |value: &Option<Vec<u8>>| value.as_deref().map(raw_key).map_or(Bound::Unbounded, Bound::Included);
        let all = self.table().query_by(self.0.schema.indexes[query.index]);
        let range = all.range::<RawKey>((bound(&query.from), bound(&query.to))).after(&query.after);
        if query.is_reversed { range.reverse() } else { range }
    }

    fn table(&self) -> &Table<RawKey, RawRecord> {
        &self.0.versions.table
    }

    /// Returns whether this version has all fields of a record.
    fn knows(&self, record: &RawRecord) -> bool {
        let Version { schema, number, .. } = &*self.0;
        if record.is_known_to(*number) {
            return true;
        }

        let is_known = keep::is_known(&schema.graph, &record.message.bytes);
        if is_known {
            record.set_known_to(*number);
        }
        is_known
    }

    fn row(&self, (key, mut record): (RawKey, Arc<RawRecord>)) -> RawRow {
        if !self.knows(&record)
            && let Some(known) = keep::without_unknown(&self.0.schema.graph, &record.message.bytes)
        {
            record = Arc::new(RawRecord::new(known));
        }
        RawRow { key: key.0, record }
    }

    fn rows(&self, page: IndexPage<RawKey, RawRecord>) -> RawPage {
        (page.records.into_iter().map(|found| self.row(found)).collect(), page.next)
    }
}

fn raw_key(bytes: &[u8]) -> RawKey {
    RawKey(Bytes::copy_from_slice(bytes))
}
