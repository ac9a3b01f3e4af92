//! Finds the header and the data rows in a grid of cells.

use super::header::{Header, named_columns};
use super::merged::{self, Area};
use super::{ReadOptions, luban};
use crate::convert::{Cell, number};
use crate::draft::{CELLS_MAX, Draft, Origin, ROWS_MAX, too_many};
use crate::field::Kind;
use crate::row::TableSpec;

/// The header is among this many rows with content.
pub(super) const HEADER_ROWS_MAX: usize = 100;
/// A workbook stores a repeated text once, so its own size is no limit.
const TEXT_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// The cells with content of a sheet or a CSV file.
#[derive(Default)]
pub(super) struct Sheet {
    pub rows: Vec<SheetRow>,
    pub merged: Vec<Area>,
    size: Size,
}

pub(super) struct SheetRow {
    pub number: u32,
    /// Each with its position, from 0.
    pub cells: Vec<(u32, Cell)>,
    /// The number of fields of a CSV line; 0 in a workbook.
    pub width: u32,
}

/// Counts cells and their text against the limits.
#[derive(Default)]
pub(super) struct Size {
    cells: usize,
    text_bytes: usize,
}

impl Size {
    pub fn add(&mut self, cell: &Cell) -> Result<(), String> {
        self.cells += 1;
        self.text_bytes += cell.text_bytes();
        if self.text_bytes > TEXT_BYTES_MAX {
            return Err("the cells have more than 1 GiB of text; remove rows or columns".to_owned());
        }
        if self.cells > CELLS_MAX { Err(too_many()) } else { Ok(()) }
    }
}

impl Sheet {
    /// Adds cells in reading order. `row` counts from 1.
    pub fn push(&mut self, row: u32, column: u32, cell: Cell) -> Result<(), String> {
        if cell == Cell::Empty {
            return Ok(());
        }
        self.size.add(&cell)?;
        match self.rows.last_mut() {
            Some(last) if last.number == row => last.cells.push((column, cell)),
            _ => self.rows.push(SheetRow { number: row, cells: vec![(column, cell)], width: 0 }),
        }
        if self.rows.len() > ROWS_MAX + HEADER_ROWS_MAX { Err(too_many()) } else { Ok(()) }
    }

    /// Returns the position of the first row with the most column names, and their number.
    pub fn header(&self, spec: &TableSpec) -> Option<(usize, usize)> {
        let counts = self.rows.iter().take(HEADER_ROWS_MAX).map(|row| named_columns(row, spec).count());
        counts.enumerate().rev().filter(|(_, count)| *count > 0).max_by_key(|(_, count)| *count)
    }

    pub fn add_to(mut self, mut origin: Origin, options: &ReadOptions, draft: &mut Draft<'_>) {
        let spec = &draft.specs[origin.table];
        let Some((at, _)) = self.header(spec) else {
            let names = spec.column_names();
            let text =
                format!("the first {HEADER_ROWS_MAX} rows have no header; add a row with the names {names}");
            return draft.fail(origin.table, Some(origin.problem(0, None, text)));
        };
        let mut rows = self.rows.split_off(at + 1);
        let titles = &self.rows[at];
        let mut header = Header::read(titles, &self.merged, &origin, draft);
        rows.retain(|row| row.cells != titles.cells);
        if let Err(why) = merged::fill(&mut rows, &self.merged, &header) {
            return draft.fail(origin.table, Some(origin.problem(0, None, why)));
        }

        rows.retain(|row| {
            !row.is_comment(header.key_position()) && !luban::is_skipped(row.tags(&header), options)
        });
        if let Some(row) = rows.iter().find(|row| luban::is_undecided(row.tags(&header), options)) {
            draft.problems.add(origin.problem(row.number, None, luban::TEST_ROWS));
        }
        for row in &rows {
            // A formula there decides whether the row counts.
            if let Some(Cell::Invalid(why)) = header.tag_position.and_then(|position| row.cell(position)) {
                draft.problems.add(origin.problem(row.number, None, format_args!("in the tags, {why}")));
            }
        }
        let width_min = rows.iter().map(|row| row.width).min().unwrap_or(0);
        for row in rows.extract_if(.., |row| row.is_wider_than(titles, width_min)) {
            let text = "the line has more values than the header; put a value with a separator, such as 1,234, in quotes";
            draft.fail(origin.table, Some(origin.problem(row.number, None, text)));
        }

        header.extend_lists(titles, &rows, &self.merged, &origin, draft);
        header.check_omitted(titles, &rows, &self.merged, &origin, draft);
        origin.columns = header.labels(spec);
        origin.omitted.clone_from(&header.omitted);
        origin.locale.has_decimal_comma = rows.iter().flat_map(|row| &row.cells).any(|(position, cell)| {
            let is_number = |at: usize| {
                matches!(spec.columns[at].kind.element(), Kind::Float { .. } | Kind::Integer { .. })
            };
            cell.as_text().is_some_and(number::has_decimal_comma)
                && header.column_at(*position).is_some_and(is_number)
        });
        let rows = rows.into_iter().filter(|row| header.has_values(row));
        draft.add(origin, rows.map(|row| (row.number, header.cells(row, spec))));
    }
}

impl SheetRow {
    pub fn cell(&self, position: u32) -> Option<&Cell> {
        self.cells.iter().find(|(at, _)| *at == position).map(|(_, cell)| cell)
    }

    /// Only `##` disables a row with a key, because a value or a note in the first column may begin with the other marks.
    pub fn is_comment(&self, key: Option<u32>) -> bool {
        let [(_, first), others @ ..] = &self.cells[..] else { return false };
        let first = first.as_text().unwrap_or_default();
        let has_key = others.iter().any(|(position, _)| Some(*position) == key);
        let is_marked =
            first.starts_with("# ") || first.starts_with("// ") || (first == "#" && others.is_empty());
        first.starts_with("##") || (is_marked && !has_key)
    }

    fn tags(&self, header: &Header) -> &str {
        header.tag_position.and_then(|position| self.cell(position)?.as_text()).unwrap_or_default()
    }

    /// Empty fields at the end are harmless only if every line has them.
    fn is_wider_than(&self, header: &Self, width_min: u32) -> bool {
        let has_extra_value = self.cells.last().is_some_and(|(position, _)| *position >= header.width);
        self.width > header.width && (has_extra_value || self.width > width_min)
    }
}
