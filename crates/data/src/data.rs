//! One version of all tables, in memory. It never changes, so reads need no lock.

use std::any::Any;
use std::borrow::Borrow;
use std::sync::{Arc, OnceLock};

use crate::code::LoadedCode;
use crate::row::{Column, CompositeKey, RawRows, Row, TypedRows};

/// One version of a game's data tables. Cheap to clone. Reading takes no lock and allocates nothing.
#[derive(Debug, Clone)]
pub struct Data {
    tables: Arc<[TypedRows]>,
    derived: Arc<OnceLock<Derived>>,
    pub(crate) code: Option<LoadedCode>,
}

/// A list of values that only grows.
#[derive(Debug)]
struct Derived {
    value: Box<dyn Any + Send + Sync>,
    next: Box<OnceLock<Derived>>,
}

impl Data {
    pub(crate) fn new(tables: Arc<[TypedRows]>) -> Self {
        Self { tables, derived: Arc::default(), code: None }
    }

    /// Returns the result of [`Code::load`](crate::Code::load), if this version has code.
    pub fn code<T: Send + Sync + 'static>(&self) -> Option<Arc<T>> {
        self.code.as_ref()?.value.clone().downcast().ok()
    }

    /// Returns the SHA-256 of this version's code, if it has any.
    pub fn code_hash(&self) -> Option<&str> {
        self.code.as_ref().map(|code| code.hash.as_str())
    }

    /// Returns the stored values of a [raw table](crate::Schema::raw_table), sorted by key.
    #[doc(hidden)]
    pub fn raw_rows(&self, table: &str) -> Option<&[Vec<serde_json::Value>]> {
        self.raw_table(table).map(|it| &it.rows[..])
    }

    /// Returns the columns with which [`raw_rows`](Self::raw_rows) were read.
    #[doc(hidden)]
    pub fn raw_columns(&self, table: &str) -> Option<&'static [Column]> {
        self.raw_table(table).map(|it| it.columns)
    }

    fn raw_table(&self, table: &str) -> Option<&RawRows> {
        self.tables.iter().filter_map(|rows| rows.downcast_ref::<RawRows>()).find(|it| it.table == table)
    }

    /// Returns this version's value of type `T`, such as an index, and computes it at the first call. Concurrent first
    /// calls may each run `make`, and all get one result.
    pub fn derived<T: Send + Sync + 'static>(&self, make: impl Fn(&Self) -> T) -> &T {
        let mut slot = &*self.derived;
        let mut made = None;
        loop {
            let Some(Derived { value, next }) = slot.get() else {
                // Not `get_or_init`, because `make` may derive other values.
                let new =
                    made.unwrap_or_else(|| Derived { value: Box::new(make(self)), next: Box::default() });
                made = slot.set(new).err();
                continue;
            };
            match value.downcast_ref() {
                Some(value) => return value,
                None => slot = next,
            }
        }
    }

    /// Returns whether the schema has the table `R`.
    pub fn has<R: Row>(&self) -> bool {
        self.tables.iter().any(|rows| rows.is::<Vec<R>>())
    }

    /// Returns the row with this key, by binary search: `data.get::<Item, _>("sword")`.
    ///
    /// # Panics
    ///
    /// Panics unless the schema has `R`.
    #[track_caller]
    pub fn get<R: Row<Key: Borrow<K>>, K: Ord + ?Sized>(&self, key: &K) -> Option<&R> {
        const {
            assert!(R::FURTHER_KEY_COLUMNS.is_empty(), "the table has a composite key; use `find` or `group`")
        };
        let rows = self.rows::<R>();
        rows.binary_search_by(|row| row.key().borrow().cmp(key)).ok().map(|at| &rows[at])
    }

    /// Returns the row with this composite key, by binary search: `data.find::<Level, _>(("knight", &3))`.
    ///
    /// # Panics
    ///
    /// Panics unless the schema has `R`.
    #[track_caller]
    pub fn find<R: CompositeKey<Parts>, Parts>(&self, parts: Parts) -> Option<&R> {
        let rows = self.rows::<R>();
        rows.binary_search_by(|row| row.compare_parts(&parts)).ok().map(|at| &rows[at])
    }

    /// Returns the rows whose composite key begins with `first`, sorted by key: `data.group::<Level, _>("knight")`.
    ///
    /// # Panics
    ///
    /// Panics unless the schema has `R`.
    #[track_caller]
    pub fn group<R: Row<Key: Borrow<K>>, K: Ord + ?Sized>(&self, first: &K) -> &[R] {
        let rows = self.rows::<R>();
        let rows = &rows[rows.partition_point(|row| row.key().borrow() < first)..];
        &rows[..rows.partition_point(|row| row.key().borrow() == first)]
    }

    /// Returns the rows of a table, sorted by key.
    ///
    /// # Panics
    ///
    /// Panics unless the schema has `R`.
    #[track_caller]
    pub fn rows<R: Row>(&self) -> &[R] {
        match self.tables.iter().find_map(|rows| rows.downcast_ref::<Vec<R>>()) {
            Some(rows) => rows,
            None => panic!(
                "the schema has no table {}; add `.table::<{}>()`",
                R::TABLE,
                std::any::type_name::<R>()
            ),
        }
    }
}
