//! Describes a table of a binding for the registered schema.

use crate::intern;
use crate::raw_record::RawSchema;
use crate::schema::TableShape;
use crate::schema::declarations::Declared;
use crate::schema::language::Language;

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
            removed: &[],
            removes_others: true,
            has_dependents: false,
            language: Language::TypeScript,
        }
    }
}
