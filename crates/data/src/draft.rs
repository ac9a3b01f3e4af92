//! Collects the rows of files or of a bundle, and checks their keys, references and rules. It continues after an error,
//! and leaves out the errors that only follow from another.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::Value;

use crate::bundle::{Document, StoredTable};
use crate::convert::{self, Cell, Locale, Medium, damage};
use crate::data::Data;
use crate::problem::{LISTED_MAX, Problem, Problems, quoted};
use crate::row::{Context, Finding, Level, RawFinding, RawRules, TableSpec};

pub(crate) const ROWS_MAX: usize = 2_000_000;
/// The rows times the columns of all tables.
pub(crate) const CELLS_MAX: usize = 20_000_000;
/// A row must fit into a reply to a client.
const ROW_BYTES_MAX: usize = 256 * 1024;

/// A stored key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key<'a> {
    Missing,
    Integer(i128),
    Text(&'a str),
}

impl<'a> Key<'a> {
    pub fn of(value: &'a Value) -> Self {
        match value {
            Value::Number(number) => number.as_i128().map_or(Self::Missing, Self::Integer),
            Value::String(text) => Self::Text(text),
            _ => Self::Missing,
        }
    }

    /// Returns the parts of a key as one text.
    pub fn join(parts: impl Iterator<Item = Self>) -> String {
        parts.map(|part| part.to_string()).collect::<Vec<_>>().join(", ")
    }
}

impl fmt::Display for Key<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => Ok(()),
            Self::Integer(number) => number.fmt(f),
            Self::Text(text) => text.fmt(f),
        }
    }
}

/// A sheet or file with rows of one table.
#[derive(Default)]
pub(crate) struct Origin {
    pub table: usize,
    pub file: String,
    pub sheet: String,
    /// The label of each declared column in messages; `None` if its absence has been reported.
    pub columns: Vec<Option<String>>,
    /// The positions of the optional columns that it lacks.
    pub omitted: Vec<usize>,
    pub locale: Locale,
}

impl Origin {
    pub fn problem(&self, row: u32, column: Option<usize>, text: impl fmt::Display) -> Problem {
        let column = column.and_then(|at| self.columns[at].clone()).unwrap_or_default();
        Problem { sheet: self.sheet.clone(), row, column, ..Problem::in_file(&self.file, text) }
    }
}

struct DraftRow {
    origin: usize,
    number: u32,
    /// An invalid cell is null.
    values: Vec<Value>,
    is_valid: bool,
}

impl DraftRow {
    fn key(&self, spec: &TableSpec) -> impl Iterator<Item = Key<'_>> {
        spec.keys().map(|at| Key::of(&self.values[at]))
    }
}

#[derive(Default)]
struct DraftTable {
    rows: Vec<DraftRow>,
    /// Some of its keys could not be read.
    is_partial: bool,
    has_invalid_row: bool,
    /// It is optional, and has no source.
    is_omitted: bool,
}

pub(crate) struct Draft<'a> {
    pub specs: &'a [TableSpec],
    pub context: &'a [Context],
    pub problems: Problems,
    pub warnings: Vec<Problem>,
    pub notes: Vec<Problem>,
    origins: Vec<Origin>,
    tables: Vec<DraftTable>,
    cells: usize,
}

impl<'a> Draft<'a> {
    pub fn new(specs: &'a [TableSpec], context: &'a [Context]) -> Self {
        let tables = specs.iter().map(|_| DraftTable::default()).collect();
        Self {
            specs,
            context,
            problems: Problems::default(),
            warnings: Vec::new(),
            notes: Vec::new(),
            origins: Vec::new(),
            tables,
            cells: 0,
        }
    }

    /// Returns the tables for which no source has been found.
    pub fn missing(&self) -> Vec<usize> {
        let is_found = |table: usize| {
            let DraftTable { is_partial, is_omitted, .. } = self.tables[table];
            is_partial || is_omitted || self.origins.iter().any(|it| it.table == table)
        };
        (0..self.specs.len()).filter(|table| !is_found(*table)).collect()
    }

    /// Leaves an optional table without rows. The bundle lacks it, so a publication can distinguish it from an empty file.
    pub fn omit(&mut self, table: usize) {
        self.tables[table].is_omitted = true;
    }

    /// Records that rows of a table could not be read.
    pub fn fail(&mut self, table: usize, problem: Option<Problem>) {
        self.tables[table].is_partial = true;
        problem.into_iter().for_each(|problem| self.problems.add(problem));
    }

    /// Adds numbered rows with one cell per declared column.
    pub fn add(&mut self, origin: Origin, rows: impl Iterator<Item = (u32, Vec<Cell>)>) {
        let spec = &self.specs[origin.table];
        self.tables[origin.table].is_partial |= origin.columns[spec.key].is_none();
        for (number, cells) in rows {
            self.cells += cells.len();
            if self.cells > CELLS_MAX || self.tables[origin.table].rows.len() == ROWS_MAX {
                self.fail(origin.table, Some(origin.problem(number, None, too_many())));
                break;
            }
            let mut is_valid = true;
            let mut values = Vec::with_capacity(cells.len());
            for (at, cell) in cells.into_iter().enumerate() {
                values.push(convert_cell(spec, at, cell, &origin.locale).unwrap_or_else(|why| {
                    is_valid = false;
                    if origin.columns[at].is_some() {
                        self.problems.add(origin.problem(number, Some(at), why));
                    }
                    Value::Null
                }));
            }
            if values.iter().map(size).sum::<usize>() > ROW_BYTES_MAX {
                self.problems.add(origin.problem(number, None, "the row exceeds 256 KiB"));
            }
            self.tables[origin.table].has_invalid_row |= !is_valid;
            self.tables[origin.table].rows.push(DraftRow {
                origin: self.origins.len(),
                number,
                values,
                is_valid,
            });
        }
        self.origins.push(origin);
    }

    pub fn finish(&mut self) -> Result<(Data, Document), Problems> {
        for (spec, table) in self.specs.iter().zip(&mut self.tables) {
            table.rows.sort_by(|one, other| one.key(spec).cmp(other.key(spec)));
        }
        let typed = self.specs.iter().zip(&self.tables).map(|(spec, table)| {
            let valid = table.rows.iter().filter(|row| row.is_valid).map(|row| &row.values[..]);
            (spec.collect)(spec, &valid.collect::<Vec<_>>())
        });
        let data = Data::new(typed.collect());
        let mut problems = std::mem::take(&mut self.problems);
        let mut warnings = std::mem::take(&mut self.warnings);
        let mut notes = Vec::new();
        for (spec, table) in self.specs.iter().zip(&self.tables) {
            self.check_keys(spec, table, &mut problems);
            let mut raw_findings = self.run_raw_rules(spec, table, &data);
            for (at, row) in table.rows.iter().enumerate() {
                if !self.check_references(spec, row, &mut problems) || !row.is_valid {
                    continue;
                }

                let mut findings = (spec.run_rules)(&row.values, &data, self.context);
                findings.extend(raw_findings.remove(&at).into_iter().flatten());

                let is_stored = self.origins[row.origin].locale.medium == Medium::Bundle;
                for Finding { level, column, text } in findings {
                    let problem = self.problem(row, spec.column(&column), text);
                    match level {
                        Level::Error => problems.add(problem),
                        Level::ErrorInFiles if !is_stored => problems.add(problem),
                        Level::Note => notes.extend((notes.len() < LISTED_MAX).then_some(problem)),
                        _ => warnings.extend((warnings.len() < LISTED_MAX).then_some(problem)),
                    }
                }
            }
        }
        problems.into_result()?;
        self.warnings = warnings;
        self.notes = notes;

        let mut document = Document::new();
        for (spec, table) in self.specs.iter().zip(std::mem::take(&mut self.tables)) {
            if !table.is_omitted {
                document.insert(spec.name.to_owned(), self.stored(spec, table));
            }
        }
        Ok((data, document))
    }

    /// Returns the findings by the position of their rows.
    fn run_raw_rules(
        &self,
        spec: &TableSpec,
        table: &DraftTable,
        data: &Data,
    ) -> BTreeMap<usize, Vec<Finding>> {
        let mut findings = BTreeMap::<_, Vec<_>>::new();
        let rules = self.context.iter().find_map(|value| value.0.downcast_ref::<RawRules>());
        let Some(RawRules(check)) = rules.filter(|_| spec.is_raw) else { return findings };

        let valid: Vec<_> = (0..table.rows.len()).filter(|at| table.rows[*at].is_valid).collect();
        for RawFinding { row, column, text, is_warning } in check(spec.name, data) {
            let level = if is_warning { Level::Warning } else { Level::Error };
            findings.entry(valid[row]).or_default().push(Finding { level, column, text });
        }
        findings
    }

    fn stored(&self, spec: &TableSpec, table: DraftTable) -> StoredTable {
        let origins: BTreeSet<_> = table.rows.iter().map(|row| row.origin).collect();
        let omitted: BTreeSet<_> = origins.iter().flat_map(|origin| &self.origins[*origin].omitted).collect();
        StoredTable {
            key: spec.key,
            further_keys: spec.further_keys.to_vec(),
            columns: spec.columns.iter().map(|column| column.name.to_owned()).collect(),
            rows: table.rows.into_iter().map(|row| row.values).collect(),
            omitted: omitted.into_iter().map(|at| spec.columns[*at].name.to_owned()).collect(),
        }
    }

    fn check_keys(&self, spec: &TableSpec, table: &DraftTable, problems: &mut Problems) {
        for equal in table.rows.chunk_by(|one, other| one.key(spec).eq(other.key(spec))) {
            let is_complete = equal[0].key(spec).all(|part| part != Key::Missing);
            for row in equal[1..].iter().filter(|_| is_complete) {
                let key = Key::join(row.key(spec));
                let first = self.problem(&equal[0], None, "").place();
                let text = format!("the key {} is already used in {first}", quoted(&key));
                problems.add(self.problem(row, Some(spec.key), text));
            }
        }
    }

    /// Returns whether the row refers only to valid rows.
    fn check_references(&self, spec: &TableSpec, row: &DraftRow, problems: &mut Problems) -> bool {
        let mut are_valid = true;
        for (at, (column, value)) in spec.columns.iter().zip(&row.values).enumerate() {
            let Some(name) = column.references else { continue };
            let Some((target, table)) = self.specs.iter().zip(&self.tables).find(|(it, _)| it.name == name)
            else {
                continue;
            };
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let keys = values.iter().map(|value| Key::of(value.get("item").unwrap_or(value)));
            for key in keys.filter(|key| *key != Key::Missing) {
                // With a composite key, several rows have this first part.
                let first_part = |row: &DraftRow| Key::of(&row.values[target.key]).cmp(&key);
                let found = &table.rows[table.rows.partition_point(|it| first_part(it).is_lt())..];
                let found = &found[..found.partition_point(|it| first_part(it).is_eq())];
                are_valid &=
                    !found.is_empty() && (!table.has_invalid_row || found.iter().all(|it| it.is_valid));
                if found.is_empty() && !table.is_partial {
                    let text = format!("table {name} has no row with the key {}", quoted(&key.to_string()));
                    problems.add(self.problem(row, Some(at), text));
                }
            }
        }
        are_valid
    }

    fn problem(&self, row: &DraftRow, column: Option<usize>, text: impl fmt::Display) -> Problem {
        let origin = &self.origins[row.origin];
        if origin.locale.medium != Medium::Bundle {
            return origin.problem(row.number, column, text);
        }

        // A bundle's rows are sorted, so their numbers match no file.
        let key = Key::join(row.key(&self.specs[origin.table]));
        origin.problem(
            row.number,
            column,
            format_args!("{text} (the stored row has the key {})", quoted(&key)),
        )
    }
}

fn convert_cell(spec: &TableSpec, at: usize, cell: Cell, locale: &Locale) -> Result<Value, String> {
    let is_key = spec.keys().any(|key| key == at);
    let is_blank = |value: &Value| value.as_str().is_some_and(|text| Cell::text(text) == Cell::Empty);
    let missing = || Err("the key is missing; enter one, or begin the row with ##".to_owned());
    match &cell {
        Cell::Empty if is_key => missing(),
        Cell::Json(key) if is_key && is_blank(key) => missing(),
        Cell::Text(key) if is_key && locale.medium == Medium::Text && damage::is_short_date(key) => {
            Err(damage::turned_into_date(key))
        }
        Cell::Text(key) if at == spec.key && key.starts_with('#') && !damage::is_formula_error(key) => {
            Err(format!("{} could be a key or a comment; begin a comment row with ##", quoted(key)))
        }
        _ => convert::convert(&spec.columns[at].kind, cell, locale),
    }
}

/// Returns about the size of a value in a reply, with its tag.
fn size(value: &Value) -> usize {
    14 + match value {
        Value::String(text) => text.len(),
        Value::Array(values) => values.iter().map(size).sum(),
        Value::Object(fields) => fields.iter().map(|(name, value)| name.len() + size(value)).sum(),
        _ => 0,
    }
}

pub(crate) fn too_many() -> String {
    format!("a table has at most {ROWS_MAX} rows, and all tables at most {CELLS_MAX} cells")
}
