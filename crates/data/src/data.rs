//! One version of all tables, in memory. It never changes, so reads need no lock.

use std::borrow::Borrow;
use std::sync::Arc;

use crate::row::{CompositeKey, Row, TypedRows};

/// One version of a game's data tables. Cheap to clone. Reading takes no lock and allocates nothing.
#[derive(Debug, Clone)]
pub struct Data {
    pub(crate) tables: Arc<[TypedRows]>,
}

impl Data {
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
