//! Splits bundles into their tables, combines them, and compares their cells. It checks no rows.

use std::collections::{BTreeMap, BTreeSet};

use release::Parts;
use serde_json::Value;

use crate::bundle::{Bundle, Document, StoredTable, sha256};
use crate::code::CODE_TABLE;
use crate::draft::Key;
use crate::problem::Problems;
use crate::schema::Schema;

impl Schema {
    /// Returns a hash of each table's rows, and of the code.
    #[doc(hidden)]
    pub fn parts(&self, bundle: &Bundle) -> Result<Parts, Problems> {
        Ok(self.renamed(bundle)?.iter().map(|(name, table)| (name.clone(), digest(table))).collect())
    }

    /// Returns `base` with the named tables as they are in `source`.
    #[doc(hidden)]
    pub fn combine(&self, base: &Bundle, source: &Bundle, names: &[String]) -> Result<Bundle, Problems> {
        let present = self.parts(base)?;
        let wanted = self.parts(source)?;
        // An equal table is taken too, since it may have further empty columns.
        let is_taken = |stored: &str| {
            let name = self.current_name(stored);
            names.contains(&name) || present.get(&name) == wanted.get(&name)
        };

        let mut combined = base.encoded_tables()?;
        combined.retain(|stored, _| !is_taken(stored));
        if combined.is_empty() && wanted.keys().all(|name| is_taken(name)) {
            return Ok(source.clone());
        }

        combined.extend(source.encoded_tables()?.into_iter().filter(|(stored, _)| is_taken(stored)));
        Bundle::pack_tables(&combined)
    }

    /// Returns the tables and columns in which a row loses its value, because a file of `after` lacks that column.
    #[doc(hidden)]
    pub fn emptied_columns(
        &self,
        before: &Bundle,
        after: &Bundle,
    ) -> Result<Vec<(String, String)>, Problems> {
        let before = self.renamed(before)?;
        let mut emptied = Vec::new();

        for (name, table) in self.renamed(after)? {
            let Some(earlier) = before.get(&name) else { continue };
            for column in &table.omitted {
                let had_values = keys_with_value(earlier, column, true);
                if !had_values.is_empty() && !had_values.is_disjoint(&keys_with_value(&table, column, false))
                {
                    emptied.push((name.clone(), column.clone()));
                }
            }
        }
        Ok(emptied)
    }

    /// Returns the tables to which `proposed` would bring back changes that a rollback from `undone` to `restored` has
    /// removed.
    #[doc(hidden)]
    pub fn returning_tables(
        &self,
        undone: &Bundle,
        restored: &Bundle,
        live: &Bundle,
        proposed: &Bundle,
    ) -> Result<Vec<String>, Problems> {
        let [undone, restored, live, proposed] =
            [undone, restored, live, proposed].map(|it| self.renamed(it));
        let versions = [undone?, restored?, live?, proposed?];

        let is_returning = |name: &&String| {
            let [undone, restored, live, proposed] =
                versions.each_ref().map(|it| it.get(*name).map(row_texts).unwrap_or_default());
            let is_whole = proposed == undone && undone != restored && undone != live;
            let is_back = |row: &String| proposed.contains(row) && !live.contains(row);
            is_whole || *name != CODE_TABLE && undone.difference(&restored).any(is_back)
        };
        Ok(versions[0].keys().filter(is_returning).cloned().collect())
    }

    fn renamed(&self, bundle: &Bundle) -> Result<Document, Problems> {
        Ok(bundle.document()?.into_iter().map(|(name, table)| (self.current_name(&name), table)).collect())
    }
}

/// Returns the keys of the rows whose cell in a column is filled, or of those whose cell is empty.
fn keys_with_value(table: &StoredTable, column: &str, is_wanted_filled: bool) -> BTreeSet<String> {
    let Some(at) = table.columns.iter().position(|name| name == column) else { return BTreeSet::new() };
    let key_of = |row: &Vec<Value>| {
        Key::join([&table.key].into_iter().chain(&table.further_keys).map(|part| Key::of(&row[*part])))
    };
    table.rows.iter().filter(|row| is_filled(&row[at]) == is_wanted_filled).map(key_of).collect()
}

fn is_filled(cell: &Value) -> bool {
    !cell.is_null() && cell.as_array().is_none_or(|items| !items.is_empty())
}

fn digest(table: &StoredTable) -> String {
    sha256(&serde_json::to_vec(&Vec::from_iter(filled_rows(table))).expect("the keys are texts"))
}

fn row_texts(table: &StoredTable) -> BTreeSet<String> {
    filled_rows(table).map(|row| serde_json::to_string(&row).expect("the keys are texts")).collect()
}

/// Ignores the order of the columns, and empty cells. A later build may add an optional column to the same files.
fn filled_rows(table: &StoredTable) -> impl Iterator<Item = BTreeMap<&String, &Value>> {
    table.rows.iter().map(|row| table.columns.iter().zip(row).filter(|(_, cell)| is_filled(cell)).collect())
}
