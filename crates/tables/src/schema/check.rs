//! Core: whether what a provider has compiled may stand beside what is registered.
//!
//! What is registered only grows: it is every tag, every name and every table that any version ever had, so that a version
//! that was replaced may come back, and a number is never used for something else. Each version's messages are walked beside
//! the registered ones, from the record on: what is registered afterwards are the pairs that were met, so that it makes no
//! difference whether a version has one type in two places or two types.

use std::collections::BTreeMap;

use super::shape::{Field, Graph, Kind, Schema, TableShape, Value};
use super::stored;
use crate::backend::TableId;

/// Messages that a record may be made of.
pub const MESSAGES_MAX: usize = 1_000;
/// Fields of them together.
pub const FIELDS_MAX: usize = 4_096;
/// A name of a table or a field.
pub const NAME_BYTES_MAX: usize = 64;
/// The whole schema at the storage.
pub const SCHEMA_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Why a table can't be used beside what is registered: the programmer's to mend.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("table `{table}`{}: {why}", .field.as_ref().map_or_else(String::new, |field| format!(", field `{field}`")))]
pub struct Refused {
    pub id: TableId,
    pub table: String,
    /// From the record down to it, with dots.
    pub field: Option<String>,
    /// What is wrong, and the way out.
    pub why: String,
}

/// What is to be registered so that it has my tables too; `None`: it has them.
///
/// Errors: everything that does not fit, in the order of my tables and of their tags. Nothing is to be registered then.
pub fn merge(registered: &Schema, mine: &[TableShape]) -> Result<Option<Schema>, Vec<Refused>> {
    let mut merged = registered.clone();
    let mut refused = Vec::new();
    for table in mine {
        add(&mut merged, table, &mut refused);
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
        return Err(mine.iter().map(|table| of_table(table, why.clone())).collect());
    }
    Ok(Some(merged))
}

fn of_table(table: &TableShape, why: String) -> Refused {
    Refused { id: table.id, table: table.name().to_owned(), field: None, why }
}

fn add(merged: &mut Schema, mine: &TableShape, refused: &mut Vec<Refused>) {
    let place = merged.tables.binary_search_by_key(&mine.id, |table| table.id);
    let before = place.ok().and_then(|place| merged.tables.get(place));
    if let Some(why) = table_refused(merged, before, mine) {
        return refused.push(of_table(mine, why));
    }
    let nothing = Graph::default();
    let mut walk = Walk::new(mine, before.map_or(&nothing, |before| &before.graph));
    let graph = walk.all(before.is_some());
    if !walk.refused.is_empty() {
        return refused.append(&mut walk.refused);
    }
    let names = joined(before.map_or(&[], |before| &before.names), &mine.names);
    let table = TableShape { id: mine.id, names, key: mine.key.clone(), graph };
    match place {
        Ok(place) => merged.tables[place] = table,
        Err(place) => merged.tables.insert(place, table),
    }
}

/// Why a table as a whole can't be used.
fn table_refused(all: &Schema, before: Option<&TableShape>, mine: &TableShape) -> Option<String> {
    for other in all.tables.iter().filter(|table| table.id != mine.id) {
        if let Some(name) = mine.names.iter().find(|name| other.names.contains(name)) {
            let (theirs, id) = (other.id.0, mine.id.0);
            return Some(format!(
                "the storage has `{name}` under id {theirs}, not {id}; give it id {theirs} again, or give a new table a \
                 name of its own"
            ));
        }
    }
    if let Some(name) = mine.names.iter().find(|name| name.len() > NAME_BYTES_MAX) {
        return Some(too_long(name));
    }
    let before = before?;
    if !is_known(&before.names, &mine.names) {
        let (id, known) = (mine.id.0, last(&before.names));
        return Some(format!(
            "id {id} is table `{known}` at the storage; give the new table an id of its own; if `{known}` was renamed say \
             `was = \"{known}\"`"
        ));
    }
    if before.key != mine.key {
        let (was, is) = (&before.key, &mine.key);
        return Some(format!(
            "its keys are `{was}` at the storage and can't become `{is}`; make a new table with an id of its own, and a \
             transaction that moves the records"
        ));
    }
    None
}

/// Whether what is called so, and was called so before, is what has these names.
fn is_known(registered: &[String], mine: &[String]) -> bool {
    mine.iter().any(|name| registered.contains(name))
}

/// What it was called last.
fn last(names: &[String]) -> &str {
    names.last().map_or("", String::as_str)
}

/// The names that it had, and behind them those of mine that are new, the present one last.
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

/// A message as it is registered and as it was compiled, which stand in the same place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pair {
    before: Option<usize>,
    mine: Option<usize>,
}

/// Two graphs side by side.
struct Walk<'a> {
    table: &'a TableShape,
    before: &'a Graph,
    places: BTreeMap<Pair, usize>,
    /// In the order in which they were met, each with the field that it was met in.
    pairs: Vec<(Pair, String)>,
    fields: usize,
    refused: Vec<Refused>,
}

impl<'a> Walk<'a> {
    fn new(table: &'a TableShape, before: &'a Graph) -> Self {
        let (places, pairs) = (BTreeMap::new(), Vec::new());
        Self { table, before, places, pairs, fields: 0, refused: Vec::new() }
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
                    "it is made of too much: at most {MESSAGES_MAX} messages and {FIELDS_MAX} fields"
                );
                self.refused.push(of_table(self.table, why));
                break;
            }
        }
        Graph { messages }
    }

    /// Where a pair stands in what comes of it.
    fn meet(&mut self, pair: Pair, path: String) -> usize {
        let pairs = &mut self.pairs;
        *self.places.entry(pair).or_insert_with(|| {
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
        both.into_values().filter_map(|(before, mine)| self.field(before, mine, path)).collect()
    }

    /// What is registered of a field then.
    fn field(&mut self, before: Option<&Field>, mine: Option<&Field>, path: &str) -> Option<Field> {
        let one = mine.or(before)?;
        let within = format!("{path}{}", one.names.first().map_or("", String::as_str));
        if let Some(why) = field_refused(before, mine) {
            let (id, table) = (self.table.id, self.table.name().to_owned());
            self.refused.push(Refused { id, table, field: Some(within), why });
            return None;
        }
        let of = |field: Option<&Field>| field.and_then(|field| field.kind.message());
        let pair = Pair { before: of(before), mine: of(mine) };
        let kind = match one.kind.message() {
            Some(_) => one.kind.with_message(self.meet(pair, format!("{within}."))),
            None => one.kind,
        };
        let names = joined(before.map_or(&[], |field| &field.names), mine.map_or(&[], |field| &field.names));
        Some(Field { tag: one.tag, names, kind })
    }
}

/// Why a field can't stand where it does.
fn field_refused(before: Option<&Field>, mine: Option<&Field>) -> Option<String> {
    let mine = mine?;
    if let Some(name) = mine.names.iter().find(|name| name.len() > NAME_BYTES_MAX) {
        return Some(too_long(name));
    }
    let before = before?;
    let (tag, known) = (mine.tag, last(&before.names));
    if !is_same(before.kind, mine.kind) {
        let (was, is) = (before.kind, mine.kind);
        return Some(format!(
            "tag {tag} holds {was} at the storage and can't become {is}; leave tag {tag} to `{known}` and take a new tag"
        ));
    }
    if !is_known(&before.names, &mine.names) {
        return Some(format!(
            "tag {tag} is `{known}` at the storage; leave tag {tag} to `{known}` and take a new tag; if `{known}` was \
             renamed say `was = \"{known}\"`"
        ));
    }
    None
}

/// Whether both are the same on the wire, whatever is in the messages.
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
