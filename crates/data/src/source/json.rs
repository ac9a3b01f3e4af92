//! Reads a JSON list of objects, or an object of objects. Luban writes both.

use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

use super::{ReadOptions, luban};
use crate::convert::Cell;
use crate::draft::{Draft, Origin, ROWS_MAX, too_many};
use crate::problem::{quoted, similar};
use crate::row::TableSpec;

pub(super) fn read(
    text: &str,
    mut origin: Origin,
    options: &ReadOptions,
    draft: &mut Draft<'_>,
) -> Result<(), String> {
    let spec = &draft.specs[origin.table];
    let rows: Entries<Entries<Value>> =
        serde_json::from_str(text).map_err(|error| format!("failed to read it as JSON: {error}"))?;
    origin.columns = labels(&rows, &origin, draft);
    let found = found_columns(&rows, &draft.specs[origin.table]);
    origin.omitted = (0..origin.columns.len()).filter(|at| !found.contains(at)).collect();
    let mut rows: Vec<_> = (1..).zip(rows.0).collect();
    rows.retain(|(_, (_, fields))| !luban::is_skipped(fields.tags(), options));
    if let Some((number, _)) =
        rows.iter().find(|(_, (_, fields))| luban::is_undecided(fields.tags(), options))
    {
        draft.problems.add(origin.problem(*number, None, luban::TEST_ROWS));
    }

    let rows = rows.into_iter().map(|(number, (key, fields))| {
        let mut cells = vec![Cell::Empty; spec.columns.len()];
        for (name, value) in fields.0 {
            let Some(at) = spec.column(&name) else { continue };
            cells[at] = match cells[at] {
                Cell::Empty => Cell::Json(value),
                _ => Cell::Invalid("the object has this field twice".to_owned()),
            };
        }
        if cells[spec.key] == Cell::Empty {
            cells[spec.key] = Cell::Json(key.into());
        }
        (number, cells)
    });
    draft.add(origin, rows);
    Ok(())
}

/// Reports the columns that no object has. Luban omits absent values and exports the fields of other programs too, so
/// beside an omitted optional column, an unknown field is an error only if its name is similar.
fn labels(rows: &Entries<Entries<Value>>, origin: &Origin, draft: &mut Draft<'_>) -> Vec<Option<String>> {
    let spec = &draft.specs[origin.table];
    let names: BTreeSet<&str> = rows.0.iter().flat_map(|(_, it)| &it.0).map(|(name, _)| &**name).collect();
    let found = found_columns(rows, spec);
    let mut labels = Vec::new();
    for (at, column) in spec.columns.iter().enumerate() {
        labels.push(Some(column.name.to_owned()));
        if at == spec.key || rows.0.is_empty() || found.contains(&at) {
            continue;
        }

        let mut unknown = names
            .iter()
            .copied()
            .filter(|it| spec.column(it).is_none() && !it.starts_with(['#', '$']) && *it != luban::TAG_FIELD);
        let other = similar(column.name, unknown.clone());
        let problem = |other: Option<&str>| {
            let remedy =
                other.map_or("add it".to_owned(), |it| format!("is it {}? Then rename it", quoted(it)));
            origin.problem(0, None, format_args!("no object has the field {}; {remedy}", column.name))
        };
        if column.kind.may_be_empty() && other.is_none() {
            draft.warnings.extend(unknown.next().map(|it| problem(Some(it))));
        } else {
            draft.problems.add(problem(other));
            labels[at] = None;
        }
    }
    labels
}

/// Returns the positions of the columns that some object has.
fn found_columns(rows: &Entries<Entries<Value>>, spec: &TableSpec) -> BTreeSet<usize> {
    let names: BTreeSet<&str> = rows.0.iter().flat_map(|(_, row)| &row.0).map(|(name, _)| &**name).collect();
    names.iter().filter_map(|name| spec.column(name)).collect()
}

/// The entries of an object, including repeated names, which a map would drop. Those of a list have empty names.
struct Entries<T>(Vec<(String, T)>);

impl<T> Entries<T> {
    fn collect<E: Error>(mut next: impl FnMut() -> Result<Option<(String, T)>, E>) -> Result<Self, E> {
        let mut entries = Vec::new();
        while let Some(entry) = next()? {
            if entries.len() == ROWS_MAX {
                return Err(E::custom(too_many()));
            }
            entries.push(entry);
        }
        Ok(Self(entries))
    }
}

impl Entries<Value> {
    fn tags(&self) -> &str {
        let field = self.0.iter().find(|(name, _)| name == luban::TAG_FIELD);
        field.and_then(|(_, tags)| tags.as_str()).unwrap_or_default()
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Entries<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(EntriesVisitor(PhantomData))
    }
}

struct EntriesVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for EntriesVisitor<T> {
    type Value = Entries<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list with one object per row")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        Entries::collect(|| Ok(list.next_element()?.map(|value| (String::new(), value))))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        Entries::collect(|| object.next_entry())
    }
}
