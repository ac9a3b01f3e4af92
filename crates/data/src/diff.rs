//! The differences between two bundles, in pages, for operators.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::Value;

use crate::bundle::{Document, StoredTable};
use crate::draft::Key;

const PAGE_ROWS_MAX: usize = 200;
/// A page ends once its texts have this size.
const PAGE_BYTES: usize = 64 * 1024;
const SHOWN_CHARS_MAX: usize = 1_000;

/// One page of differences. Values are text, because a browser would round large integers.
#[derive(Debug, Default, Serialize)]
pub struct Diff {
    /// The totals of all pages.
    tables: Vec<Totals>,
    rows: Vec<RowChange>,
    /// The `skip` of the next page.
    next: Option<usize>,
}

#[derive(Debug, Default, Serialize)]
struct Totals {
    table: String,
    added: usize,
    removed: usize,
    changed: usize,
}

#[derive(Debug, Serialize)]
struct RowChange {
    table: String,
    key: String,
    change: &'static str,
    cells: Vec<CellChange>,
}

#[derive(Debug, Serialize)]
struct CellChange {
    column: String,
    before: Option<String>,
    after: Option<String>,
}

/// One table in the earlier and in the later bundle.
type Sides<'a> = [Option<&'a StoredTable>; 2];

/// Compares rows by key and cells by column name. The page leaves out the first `skip` changed rows.
pub fn between(before: &Document, after: &Document, skip: usize) -> Diff {
    let mut diff = Diff::default();
    let mut seen = 0;
    let mut bytes = 0;
    for name in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        let sides = [before.get(name), after.get(name)];
        let columns = paired_columns(sides);
        let mut totals = Totals { table: name.clone(), ..Totals::default() };
        for (key, rows) in paired_rows(sides) {
            let cells: Vec<_> =
                columns.iter().filter_map(|(column, at)| compare(column, *at, rows)).collect();
            let (change, count) = match rows {
                _ if cells.is_empty() => continue,
                [None, _] => ("added", &mut totals.added),
                [_, None] => ("removed", &mut totals.removed),
                _ => ("changed", &mut totals.changed),
            };
            *count += 1;
            if diff.rows.len() == PAGE_ROWS_MAX || bytes >= PAGE_BYTES {
                diff.next.get_or_insert(seen);
            } else if seen >= skip {
                bytes += serde_json::to_vec(&cells).map_or(0, |text| text.len());
                diff.rows.push(RowChange {
                    table: name.clone(),
                    key: Key::join(key.iter().copied()),
                    change,
                    cells,
                });
            }
            seen += 1;
        }
        if totals.added + totals.removed + totals.changed > 0 {
            diff.tables.push(totals);
        }
    }
    diff
}

fn paired_columns(sides: Sides<'_>) -> BTreeMap<&String, [Option<usize>; 2]> {
    let names = sides.into_iter().flatten().flat_map(|table| &table.columns);
    names.map(|name| (name, sides.map(|table| table?.columns.iter().position(|it| it == name)))).collect()
}

fn paired_rows(sides: Sides<'_>) -> BTreeMap<Vec<Key<'_>>, [Option<&[Value]>; 2]> {
    let mut pairs = BTreeMap::new();
    for (side, table) in sides.into_iter().enumerate() {
        let Some(table) = table else { continue };
        for row in &table.rows {
            let key = [&table.key].into_iter().chain(&table.further_keys).map(|at| Key::of(&row[*at]));
            pairs.entry(key.collect()).or_insert([None; 2])[side] = Some(&row[..]);
        }
    }
    pairs
}

fn compare(column: &str, positions: [Option<usize>; 2], rows: [Option<&[Value]>; 2]) -> Option<CellChange> {
    let [before, after] = [0, 1].map(|side| rows[side]?.get(positions[side]?).filter(|it| !it.is_null()));
    (before != after).then(|| CellChange {
        column: column.to_owned(),
        before: before.map(show),
        after: after.map(show),
    })
}

fn show(value: &Value) -> String {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}… ({} bytes)", &text[..end], text.len()),
        None => text,
    }
}
