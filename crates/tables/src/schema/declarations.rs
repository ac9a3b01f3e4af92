//! The indexes and migrations that the stored schema lists. A *declaration* names one of them, such as
//! `by_name=unique(name)` or `migration 3`.
//!
//! | list | meaning | stored in |
//! |---|---|---|
//! | required | a provider must declare it to open the table | the table's key type |
//! | added | it is new to a table that may have records | a further field of the schema |
//!
//! Earlier releases keep a key type as it is, and refuse a table whose key type differs from their own.

use std::collections::BTreeSet;

use prost::Message;
use storage::TableId;

use super::check::Refused;
use super::language::Language;
use super::shape::{Schema, TableShape};
use crate::index_spec::IndexSpec;

/// Follows the key type. It is worded for the error message of an earlier release.
const REQUIRES: &str = ", with indexes that need Linkstead 0.1.2: ";
const SEPARATOR: &str = "; ";

/// The declaration of a table with dependent records. Release 0.1.2 shows it as the name of an index.
pub(crate) const DEPENDENTS: &str = "dependent records, which need a later release";

/// Declarations with their tables.
pub(crate) type Declarations = BTreeSet<(TableId, String)>;

/// The declarations of an open table.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Declared {
    pub indexes: &'static [IndexSpec],
    pub removed: &'static [&'static str],
    /// The table stays closed until its undeclared indexes are removed, so they are no reason to refuse it.
    pub removes_others: bool,
    pub has_dependents: bool,
    pub language: Language,
}

impl Declared {
    pub fn all(self) -> impl Iterator<Item = &'static str> {
        self.indexes.iter().map(|index| index.declaration).chain(self.has_dependents.then_some(DEPENDENTS))
    }
}

#[derive(Message)]
struct StoredAdded {
    #[prost(message, repeated, tag = "6")]
    added: Vec<StoredDeclaration>,
}

#[derive(Message)]
struct StoredDeclaration {
    #[prost(uint32, tag = "1")]
    table: u32,
    #[prost(string, tag = "2")]
    declaration: String,
}

/// Returns the name in a declaration.
pub(crate) fn name_of(declaration: &str) -> &str {
    declaration.split_once('=').map_or(declaration, |(name, _)| name)
}

impl TableShape {
    /// Returns whether this registered table admits only providers with dependent records.
    #[doc(hidden)]
    pub fn has_dependents(&self) -> bool {
        self.key
            .split_once(REQUIRES)
            .is_some_and(|(_, list)| list.split(SEPARATOR).any(|one| one == DEPENDENTS))
    }
}

/// Returns a registered key type without the required indexes.
pub(crate) fn key_type(stored: &str) -> &str {
    stored.split_once(REQUIRES).map_or(stored, |(key, _)| key)
}

pub(crate) fn required(schema: &Schema) -> Declarations {
    let mut all = Declarations::new();
    for table in &schema.tables {
        let Some((_, list)) = table.key.split_once(REQUIRES) else { continue };
        all.extend(list.split(SEPARATOR).map(|declaration| (table.id, declaration.to_owned())));
    }
    all
}

pub(crate) fn set_required(schema: &mut Schema, required: &Declarations) {
    for table in &mut schema.tables {
        let own: Vec<_> = required.iter().filter(|(id, _)| *id == table.id).map(|(_, one)| &**one).collect();
        table.key.truncate(key_type(&table.key).len());
        if !own.is_empty() {
            table.key = format!("{}{REQUIRES}{}", table.key, own.join(SEPARATOR));
        }
    }
}

pub(super) fn read_added(schema: &[u8]) -> Result<Declarations, prost::DecodeError> {
    Ok(StoredAdded::decode(schema)?
        .added
        .into_iter()
        .map(|one| (TableId(one.table), one.declaration))
        .collect())
}

pub(super) fn write_added(added: &Declarations) -> Vec<u8> {
    let added =
        added.iter().map(|(table, one)| StoredDeclaration { table: table.0, declaration: one.clone() });
    StoredAdded { added: added.collect() }.encode_to_vec()
}

/// Requires the indexes of the tables that are new in `merged`, since those have no records yet.
///
/// Returns a refusal for each required index that a table neither declares nor removes.
pub(crate) fn merge(
    registered: &Schema,
    merged: &mut Schema,
    mine: &[(TableShape, Declared)],
) -> Vec<Refused> {
    let mut all = required(registered);
    let mut refused = Vec::new();
    for (table, declared) in mine {
        if !registered.tables.iter().any(|other| other.id == table.id) {
            all.extend(declared.all().map(|one| (table.id, one.to_owned())));
        }
        for (_, one) in all.iter().filter(|(id, _)| *id == table.id) {
            let is_declared = declared.all().any(|own| own == one);
            let is_removed =
                declared.removed.contains(&name_of(one)) || declared.removes_others && one != DEPENDENTS;
            if !is_declared && !is_removed {
                refused.push(undeclared(table.id, table.name(), one, declared.language));
            }
        }
    }
    set_required(merged, &all);
    refused
}

pub(super) fn undeclared(id: TableId, table: &str, declaration: &str, language: Language) -> Refused {
    if declaration == DEPENDENTS {
        let why = "it has dependent records; call `Builder::dependent_records` in every program that uses this storage";
        return Refused { id, table: table.to_owned(), field: None, why: why.to_owned() };
    }

    let name = name_of(declaration);
    let remove = language.remove_index(name);
    let why = format!(
        "it has the index `{declaration}`, which this version of the game does not declare in that form; declare it, \
         or {remove}, or start a version that has it and run `linkstead record \
         drop-index {table} {name}`; a changed index needs a new name"
    );
    Refused { id, table: table.to_owned(), field: None, why }
}
