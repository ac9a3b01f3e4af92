//! Core: checks a provider's compiled tables against the registered schema.
//!
//! The registered schema only grows. It contains every tag, enum value, name and table of every version, so a replaced
//! version can be rolled back and a number is never reused. The check walks the compiled and registered
//! messages in parallel from the record down, and registers the pairs that it meets. It therefore does not
//! matter whether a version uses one type in two places or two types.

use std::collections::BTreeMap;

use storage::TableId;

use super::declarations::key_type;
use super::enumeration::Enumeration;
use super::language::Language;
use super::names::{Conflict, Numbering, merge_values};
use super::shape::{Field, Graph, Kind, Schema, TableShape, Value};
use super::stored;

/// Maximum number of message types in a record.
pub(crate) const MESSAGES_MAX: usize = 1_000;
/// Maximum total number of their fields.
pub const FIELDS_MAX: usize = 4_096;
/// Maximum length of a table or field name, in bytes.
pub const NAME_BYTES_MAX: usize = 64;
/// Maximum size of the stored schema, in bytes.
pub(crate) const SCHEMA_BYTES_MAX: usize = 4 * 1024 * 1024;

/// An incompatibility between a table and the registered schema. The game's code must be fixed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("table `{table}`{}: {why}", .field.as_ref().map_or_else(String::new, |field| format!(", field `{field}`")))]
pub struct Refused {
    pub id: TableId,
    pub table: String,
    /// The dotted path from the record to the field.
    pub field: Option<String>,
    /// The problem and its fix.
    pub why: String,
}

/// Returns the schema extended with `mine`, or `None` if it already contains those tables.
///
/// # Errors
///
/// All incompatibilities, ordered by table and tag. Nothing should be registered then.
pub fn merge(registered: &Schema, mine: &[TableShape]) -> Result<Option<Schema>, Vec<Refused>> {
    merge_declared(registered, &mine.iter().map(|table| (table, Language::Rust)).collect::<Vec<_>>())
}

/// Like [`merge`], with remedies in the language of each table.
pub(crate) fn merge_declared(
    registered: &Schema,
    mine: &[(&TableShape, Language)],
) -> Result<Option<Schema>, Vec<Refused>> {
    let mut merged = registered.clone();
    let mut refused = Vec::new();
    for (table, language) in mine {
        add(&mut merged, table, *language, &mut refused);
    }
    if !refused.is_empty() {
        return Err(refused);
    }
    if merged == *registered {
        return Ok(None);
    }
    let bytes = stored::write(&merged).len();
    if bytes > SCHEMA_BYTES_MAX {
        let why = format!("the schema of all tables would have {bytes} bytes; at most {SCHEMA_BYTES_MAX}");
        return Err(mine.iter().map(|(table, _)| of_table(table, why.clone())).collect());
    }
    Ok(Some(merged))
}

fn of_table(table: &TableShape, why: String) -> Refused {
    Refused { id: table.id, table: table.name().to_owned(), field: None, why }
}

fn add(merged: &mut Schema, mine: &TableShape, language: Language, refused: &mut Vec<Refused>) {
    let position = merged.tables.binary_search_by_key(&mine.id, |table| table.id);
    let before = position.ok().and_then(|position| merged.tables.get(position));
    if let Some(why) = table_refused(merged, before, mine, language) {
        return refused.push(of_table(mine, why));
    }
    let nothing = Graph::default();
    let mut walk = Walk::new(mine, language, before.map_or(&nothing, |before| &before.graph));
    let graph = walk.all(before.is_some());
    if !walk.refused.is_empty() {
        return refused.append(&mut walk.refused);
    }
    let names = joined(before.map_or(&[], |before| &before.names), &mine.names);
    let key = before.unwrap_or(mine).key.clone();
    let table = TableShape { id: mine.id, names, key, graph };
    match position {
        Ok(position) => merged.tables[position] = table,
        Err(position) => merged.tables.insert(position, table),
    }
}

/// Why a table as a whole can't be used.
fn table_refused(
    all: &Schema,
    before: Option<&TableShape>,
    mine: &TableShape,
    language: Language,
) -> Option<String> {
    for other in all.tables.iter().filter(|table| table.id != mine.id) {
        if let Some(name) = mine.names.iter().find(|name| other.names.contains(name)) {
            let (theirs, id) = (other.id.0, mine.id.0);
            return Some(format!(
                "`{name}` is registered with id {theirs}, not {id}; restore id {theirs}, or give the \
                     new table its own name"
            ));
        }
    }
    if let Some(name) = mine.names.iter().find(|name| name.len() > NAME_BYTES_MAX) {
        return Some(too_long(name));
    }
    let before = before?;
    if !is_known(&before.names, &mine.names) {
        let id = mine.id.0;
        let known = last(&before.names);
        let remedy = language.rename_table(known);
        return Some(format!(
            "id {id} is registered to table `{known}`; give the new table its own id, or {remedy}"
        ));
    }
    let was = key_type(&before.key);
    if was != mine.key {
        let is = &mine.key;
        return Some(format!(
            "the key type cannot change from `{was}` to `{is}`; create a table with a new id and move \
                 the records in a transaction"
        ));
    }
    None
}

/// Whether any current or former name is registered.
fn is_known(registered: &[String], mine: &[String]) -> bool {
    mine.iter().any(|name| registered.contains(name))
}

/// The most recently registered name.
fn last(names: &[String]) -> &str {
    names.last().map_or("", String::as_str)
}

/// Appends the new names of `mine` to the registered ones, with the current name last.
fn joined(registered: &[String], mine: &[String]) -> Vec<String> {
    let mut all = registered.to_vec();
    for name in mine.iter().skip(1).chain(mine.first()) {
        if !all.contains(name) {
            all.push(name.clone());
        }
    }
    all
}

fn too_long(name: &str) -> String {
    format!("the name {name} has {} bytes; at most {NAME_BYTES_MAX}", name.len())
}

/// The registered and the compiled message at the same position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pair {
    before: Option<usize>,
    mine: Option<usize>,
}

/// Two graphs side by side.
struct Walk<'a> {
    table: &'a TableShape,
    language: Language,
    before: &'a Graph,
    positions: BTreeMap<Pair, usize>,
    /// In the order in which they were met, each with the field that it was met in.
    pairs: Vec<(Pair, String)>,
    fields: usize,
    refused: Vec<Refused>,
}

impl<'a> Walk<'a> {
    fn new(table: &'a TableShape, language: Language, before: &'a Graph) -> Self {
        Self {
            table,
            language,
            before,
            positions: BTreeMap::new(),
            pairs: Vec::new(),
            fields: 0,
            refused: Vec::new(),
        }
    }

    fn all(&mut self, is_registered: bool) -> Graph {
        self.meet(Pair { before: is_registered.then_some(0), mine: Some(0) }, String::new());
        let mut messages = Vec::new();
        while let Some((pair, path)) = self.pairs.get(messages.len()).cloned() {
            let message = self.message(pair, &path);
            self.fields += message.len();
            messages.push(message);
            if self.pairs.len() > MESSAGES_MAX || self.fields > FIELDS_MAX {
                let why = format!(
                    "the record type is too large: at most {MESSAGES_MAX} messages and {FIELDS_MAX} \
                         fields"
                );
                self.refused.push(of_table(self.table, why));
                break;
            }
        }
        Graph { messages }
    }

    /// Returns the pair's index in the merged graph.
    fn meet(&mut self, pair: Pair, path: String) -> usize {
        let pairs = &mut self.pairs;
        *self.positions.entry(pair).or_insert_with(|| {
            pairs.push((pair, path));
            pairs.len() - 1
        })
    }

    fn message(&mut self, pair: Pair, path: &str) -> Vec<Field> {
        let fields = |graph: &'a Graph, at: Option<usize>| {
            at.and_then(|at| graph.messages.get(at)).map_or(&[][..], Vec::as_slice)
        };
        let mut both: BTreeMap<u32, (Option<&Field>, Option<&Field>)> = BTreeMap::new();
        for field in fields(self.before, pair.before) {
            both.entry(field.tag).or_default().0 = Some(field);
        }
        for field in fields(&self.table.graph, pair.mine) {
            both.entry(field.tag).or_default().1 = Some(field);
        }

        let numbering =
            Numbering::of_fields(fields(self.before, pair.before), fields(&self.table.graph, pair.mine));
        both.into_values().filter_map(|(before, mine)| self.field(before, mine, &numbering, path)).collect()
    }

    /// Merges one field.
    fn field(
        &mut self,
        before: Option<&Field>,
        mine: Option<&Field>,
        numbering: &Numbering<'_>,
        path: &str,
    ) -> Option<Field> {
        let one = mine.or(before)?;
        let within = format!("{path}{}", one.names.first().map_or("", String::as_str));
        let enumeration = match field_refused(before, mine, numbering, self.language) {
            Some(why) => Err(why),
            None => merge_enums(before, mine, self.language),
        };
        let enumeration = match enumeration {
            Ok(enumeration) => enumeration,
            Err(why) => {
                self.refused.push(Refused { field: Some(within), ..of_table(self.table, why) });
                return None;
            }
        };

        let of = |field: Option<&Field>| field.and_then(|field| field.kind.message());
        let pair = Pair { before: of(before), mine: of(mine) };
        let kind = match one.kind.message() {
            Some(_) => one.kind.with_message(self.meet(pair, format!("{within}."))),
            None => one.kind,
        };
        let names = joined(before.map_or(&[], |field| &field.names), mine.map_or(&[], |field| &field.names));
        Some(Field { enumeration, ..Field::new(one.tag, names, kind) })
    }
}

/// Returns why a field is incompatible, if it is.
fn field_refused(
    before: Option<&Field>,
    mine: Option<&Field>,
    numbering: &Numbering<'_>,
    language: Language,
) -> Option<String> {
    let mine = mine?;
    if let Some(name) = mine.names.iter().find(|name| name.len() > NAME_BYTES_MAX) {
        return Some(too_long(name));
    }

    let tag = mine.tag;
    if let Some(before) = before.filter(|before| !is_same(before.kind, mine.kind)) {
        let known = last(&before.names);
        return Some(format!(
            "tag {tag} cannot change from {} to {}; leave tag {tag} to `{known}` and use a new tag",
            before.kind, mine.kind
        ));
    }

    Some(match numbering.conflict(tag.into())? {
        Conflict::Renamed { known } => {
            let remedy = language.rename_field(known, mine.names.first().map_or("", String::as_str));
            format!("tag {tag} is registered to `{known}`; use a new tag, or {remedy}")
        }
        Conflict::Moved { name, from } => format!(
            "`{name}` is registered with tag {from}, not {tag}, so stored records would lose it; restore tag {from}, or \
             give the new field its own name"
        ),
    })
}

/// A field that has become an `int32` keeps its registered values, for a rollback.
fn merge_enums(
    before: Option<&Field>,
    mine: Option<&Field>,
    language: Language,
) -> Result<Option<Box<Enumeration>>, String> {
    let registered = before.and_then(|field| field.enumeration.clone());
    let Some(mine) = mine.and_then(|field| field.enumeration.as_deref()) else { return Ok(registered) };
    Ok(Some(Box::new(merge_values(&registered.unwrap_or_default(), mine, language)?)))
}

/// Whether both kinds are the same on the wire, ignoring the contents of nested messages.
fn is_same(one: Kind, other: Kind) -> bool {
    let value = |one: Value, other: Value| match (one, other) {
        (Value::Message(_), Value::Message(_)) => true,
        (one, other) => one == other,
    };
    match (one, other) {
        (Kind::One(one), Kind::One(other)) | (Kind::Many(one), Kind::Many(other)) => value(one, other),
        (Kind::Map(key, one), Kind::Map(key_other, other)) => key == key_other && value(one, other),
        _ => false,
    }
}

#[cfg(test)]
mod tests;
