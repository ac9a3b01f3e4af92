//! Combines a deployed folder with the live version, table by table. It checks no rows.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::bundle::{Bundle, Document, StoredTable, sha256};
use crate::code::CODE_TABLE;
use crate::problem::Problems;
use crate::schema::Schema;

/// A hash of each table's rows, and of the code, by name.
pub type Digests = BTreeMap<String, String>;

/// The version that a folder would release. The lists name tables, and the code as [`CODE_TABLE`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Merged {
    /// It is the live bundle if nothing is taken.
    pub bundle: Bundle,
    /// They differ, and are taken from the folder.
    pub taken: Vec<String>,
    /// Only a publication has changed them, so they stay.
    pub kept: Vec<String>,
    /// Both may have changed them. They stay too.
    pub conflicts: Vec<String>,
}

impl Schema {
    #[doc(hidden)]
    pub fn digests(&self, bundle: &Bundle) -> Result<Digests, Problems> {
        Ok(self.renamed(bundle)?.iter().map(|(name, table)| (name.clone(), digest(table))).collect())
    }

    /// `earlier` is the folder of the previous release, if one is known.
    #[doc(hidden)]
    pub fn merge_folder(
        &self,
        folder: &Bundle,
        live: &Bundle,
        earlier: Option<&Digests>,
    ) -> Result<Merged, Problems> {
        let earlier: Option<Digests> = earlier
            .map(|all| all.iter().map(|(name, digest)| (self.current_name(name), digest.clone())).collect());
        let mut own = self.renamed(folder)?;
        let mut document = self.renamed(live)?;
        let names: BTreeSet<_> = own.keys().chain(document.keys()).cloned().collect();
        let mut merged =
            Merged { bundle: live.clone(), taken: Vec::new(), kept: Vec::new(), conflicts: Vec::new() };

        for name in names {
            let new = own.get(&name).map(digest);
            let current = document.get(&name).map(digest);
            let before = earlier.as_ref().map(|all| all.get(&name).cloned());

            let list = match () {
                () if new == current => None,
                // No rows are lost. A rollback may have removed a table that the new code needs.
                () if current.is_none() && name != CODE_TABLE => Some(&mut merged.taken),
                () if before.as_ref() == Some(&new) => Some(&mut merged.kept),
                () if before.as_ref() == Some(&current) || name == CODE_TABLE => Some(&mut merged.taken),
                () => Some(&mut merged.conflicts),
            };
            list.into_iter().for_each(|list| list.push(name.clone()));

            // An equal table may have further empty columns.
            if new == current || merged.taken.last() == Some(&name) {
                document.remove(&name);
                document.extend(own.remove_entry(&name));
            }
        }

        if !merged.taken.is_empty() {
            merged.bundle = Bundle::pack(&document)?;
        }
        Ok(merged)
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

impl Bundle {
    /// Returns this bundle with those of the named tables that `other` has.
    #[doc(hidden)]
    pub fn with_tables_of(&self, other: &Self, names: &[String]) -> Result<Self, Problems> {
        let mut document = self.document()?;
        document.extend(other.document()?.into_iter().filter(|(name, _)| names.contains(name)));
        Self::pack(&document)
    }
}

fn digest(table: &StoredTable) -> String {
    sha256(&serde_json::to_vec(&Vec::from_iter(filled_rows(table))).expect("the keys are texts"))
}

fn row_texts(table: &StoredTable) -> BTreeSet<String> {
    filled_rows(table).map(|row| serde_json::to_string(&row).expect("the keys are texts")).collect()
}

/// Ignores the order of the columns, and empty cells. A later build may add an optional column to the same files.
fn filled_rows(table: &StoredTable) -> impl Iterator<Item = BTreeMap<&String, &Value>> {
    let is_filled =
        |(_, cell): &(&String, &Value)| !cell.is_null() && cell.as_array().is_none_or(|it| !it.is_empty());
    table.rows.iter().map(move |row| table.columns.iter().zip(row).filter(is_filled).collect())
}
