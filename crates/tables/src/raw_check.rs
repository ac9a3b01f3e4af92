//! Compares the tables of a binding with a storage's schema before they are opened. It registers nothing.

use storage::TableId;

use crate::intern;
use crate::raw_record::RawSchema;
use crate::schema::declarations::{self, DEPENDENTS, Declared, name_of};
use crate::schema::language::Language;
use crate::schema::{Schema, TableShape, check};

impl RawSchema {
    pub(crate) fn shape(&self) -> TableShape {
        TableShape {
            id: self.id,
            names: vec![self.name.to_owned()],
            key: self.key.clone(),
            graph: self.graph.clone(),
        }
    }

    pub(crate) fn declared(&self) -> Declared {
        Declared {
            indexes: intern::slice(self.indexes.iter().map(|index| **index)),
            removed: intern::slice(self.removed_indexes.iter().copied()),
            removes_others: false,
            has_dependents: false,
            language: Language::TypeScript,
        }
    }

    /// Returns the reasons for which a storage with this schema would refuse the table.
    #[doc(hidden)]
    pub fn refusals(&self, registered: &Schema) -> Vec<String> {
        let shape = self.shape();
        let mut refused =
            check::merge_declared(registered, &[(&shape, Language::TypeScript)]).err().unwrap_or_default();
        refused.extend(declarations::merge(registered, &mut registered.clone(), &[(shape, self.declared())]));
        refused.iter().map(ToString::to_string).collect()
    }
}

impl Schema {
    /// Returns the names of the indexes that a table must declare or remove.
    #[doc(hidden)]
    pub fn required_indexes(&self, table: TableId) -> Vec<String> {
        let required =
            declarations::required(self).into_iter().filter(|(id, one)| *id == table && one != DEPENDENTS);
        required.map(|(_, one)| name_of(&one).to_owned()).collect()
    }
}
