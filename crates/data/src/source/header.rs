//! Finds the cells of each declared column. A list may span several columns of the sheet.

use std::collections::BTreeSet;

use super::luban;
use super::merged::Area;
use super::sheet::SheetRow;
use crate::convert::Cell;
use crate::draft::{Draft, Origin};
use crate::field::Kind;
use crate::problem::{Problem, quoted, similar};
use crate::row::TableSpec;

const SEVERAL_COLUMNS: &str =
    "its header spans several columns, but it takes one value; enter that in the first column alone";

pub(super) struct Header {
    pub row: u32,
    /// The position of the rows' tags, in a sheet of Luban.
    pub tag_position: Option<u32>,
    /// One for each declared column; `None` if it is omitted, or its absence has been reported.
    spans: Vec<Option<Span>>,
    /// The optional columns that the header lacks.
    pub omitted: Vec<usize>,
    key: usize,
}

/// The positions of a declared column.
struct Span {
    first: u32,
    last: u32,
    separators: Vec<char>,
}

/// Returns the position and the declared column of each cell that names one.
pub(super) fn named_columns(row: &SheetRow, spec: &TableSpec) -> impl Iterator<Item = (u32, usize)> {
    let is_luban = tag_position(row).is_some();
    row.cells.iter().filter_map(move |(position, cell)| {
        let title = cell.as_text()?;
        let name = title.strip_prefix('[').unwrap_or(title);
        let name = if is_luban { luban::column_name(name) } else { name };
        Some((*position, spec.column(title).or_else(|| spec.column(name).filter(|_| name != title))?))
    })
}

impl Header {
    /// Finds each declared column.
    pub fn read(row: &SheetRow, merged: &[Area], origin: &Origin, draft: &mut Draft<'_>) -> Self {
        let spec = &draft.specs[origin.table];
        let named: Vec<_> = named_columns(row, spec).collect();
        let mut spans = Vec::new();
        let mut omitted = Vec::new();
        for (at, name) in spec.columns.iter().map(|column| column.name).enumerate() {
            let found: Vec<_> = named.iter().filter(|it| it.1 == at).map(|it| it.0).collect();
            let span = match found[..] {
                [first] => Span::read(row, first, merged),
                [] if spec.columns[at].kind.may_be_empty() => {
                    omitted.push(at);
                    spans.push(None);
                    continue;
                }
                [] => Err(missing_column(row, spec, name)),
                [one, other, ..] => Err(format!(
                    "the columns {} and {} are both {name}; rename or remove one",
                    letters(one),
                    letters(other)
                )),
            };
            spans.push(span.map_err(|why| draft.problems.add(origin.problem(row.number, None, why))).ok());
        }
        Self { row: row.number, tag_position: tag_position(row), spans, omitted, key: spec.key }
    }

    pub fn key_position(&self) -> Option<u32> {
        self.spans[self.key].as_ref().map(|span| span.first)
    }

    /// Returns the first position of each declared column.
    pub fn starts(&self) -> impl Iterator<Item = u32> {
        self.spans.iter().flatten().map(|span| span.first)
    }

    /// Returns the declared column at a position.
    pub fn column_at(&self, position: u32) -> Option<usize> {
        self.spans
            .iter()
            .position(|it| it.as_ref().is_some_and(|it| (it.first..=it.last).contains(&position)))
    }

    pub fn has_values(&self, row: &SheetRow) -> bool {
        row.cells.iter().any(|(position, _)| self.column_at(*position).is_some())
    }

    /// Handles values without a header to the right of a list. An export to CSV turns a merged header into that, so
    /// they join a list whose references are checked. Otherwise they could as well be notes, and are errors.
    pub fn extend_lists(
        &mut self,
        titles: &SheetRow,
        rows: &[SheetRow],
        merged: &[Area],
        origin: &Origin,
        draft: &mut Draft<'_>,
    ) {
        for (column, span) in draft.specs[origin.table].columns.iter().zip(&mut self.spans) {
            let is_list = matches!(column.kind, Kind::List(_));
            let Some(span) = span.as_mut().filter(|_| is_list) else { continue };
            let next = span.last.saturating_add(1);
            let next_title = titles.cells.iter().map(|(position, _)| *position).find(|it| *it >= next);
            if merged.iter().any(|area| area.contains(titles.number, next)) {
                continue;
            }

            let untitled = next..next_title.unwrap_or(next.saturating_add(1));
            let mut cells = rows.iter().flat_map(|row| row.cells.iter().map(|(at, _)| (row.number, *at)));
            let Some((row, position)) = cells.find(|(_, at)| untitled.contains(at)) else { continue };
            if titles.width > 0 && column.references.is_some() && span.first == span.last {
                span.last = next_title.unwrap_or(titles.width).max(next) - 1;
                continue;
            }
            let text = format!(
                "the value has no header; give its column a name, or add it to the list {0} by writing [{0} above the \
                 list's first column and {0}] above its last",
                column.name
            );
            draft.problems.add(Problem { column: letters(position), ..origin.problem(row, None, text) });
        }
    }

    /// Refuses omitted columns if the sheet has an unknown one, which may be one of them with a misspelt or lost name.
    pub fn check_omitted(
        &mut self,
        titles: &SheetRow,
        rows: &[SheetRow],
        merged: &[Area],
        origin: &Origin,
        draft: &mut Draft<'_>,
    ) {
        let spec = &draft.specs[origin.table];
        let is_harmless =
            |name| spec.later_columns.contains(&name) && similar_title(titles, spec, name).is_none();
        if self.omitted.iter().all(|at| is_harmless(spec.columns[*at].name)) {
            return;
        }

        let mut known: BTreeSet<u32> = named_columns(titles, spec).map(|(position, _)| position).collect();
        let comments =
            titles.cells.iter().filter(|(_, it)| it.as_text().is_some_and(|it| it.starts_with('#')));
        known.extend(comments.map(|(position, _)| *position));
        let headers: Vec<_> = merged
            .iter()
            .filter(|it| it.contains(titles.number, it.left) && known.contains(&it.left))
            .collect();
        let is_known = |at: u32| {
            known.contains(&at)
                || self.column_at(at).is_some()
                || headers.iter().any(|it| it.contains(titles.number, at))
        };
        let mut cells = [titles].into_iter().chain(rows).flat_map(|row| &row.cells);
        let Some((position, _)) = cells.find(|(position, _)| !is_known(*position)) else { return };

        let names: Vec<_> = self.omitted.drain(..).map(|at| spec.columns[at].name).collect();
        let text = match names.iter().find(|name| similar_title(titles, spec, name).is_some()) {
            Some(name) => missing_column(titles, spec, name),
            None => format!(
                "the header lacks {} and has the unknown column {}; correct that column's name, begin it with # if it \
                 has notes, or add the missing columns",
                names.join(", "),
                letters(*position)
            ),
        };
        draft.problems.add(origin.problem(titles.number, None, text));
    }

    /// Returns the label of each declared column in messages.
    pub fn labels(&self, spec: &TableSpec) -> Vec<Option<String>> {
        let label = |span: &Span, name: &str| match span.first == span.last {
            true => format!("{} ({name})", letters(span.first)),
            false => format!("{} to {} ({name})", letters(span.first), letters(span.last)),
        };
        let labels = self.spans.iter().zip(spec.columns).enumerate().map(|(at, (span, column))| match span {
            Some(span) => Some(label(span, column.name)),
            None => self.omitted.contains(&at).then(|| column.name.to_owned()),
        });
        labels.collect()
    }

    /// Returns one cell per declared column.
    pub fn cells(&self, row: SheetRow, spec: &TableSpec) -> Vec<Cell> {
        let mut cells = vec![Cell::Empty; self.spans.len()];
        for (position, cell) in row.cells {
            let Some(at) = self.column_at(position) else { continue };
            let Some(span) = &self.spans[at] else { continue };
            let is_spread = span.first < span.last && matches!(spec.columns[at].kind, Kind::List(_));
            match &mut cells[at] {
                Cell::List(values) => values.push(cell),
                first if is_spread => *first = Cell::List(vec![cell]),
                first if position == span.first => *first = cell,
                first => *first = Cell::Invalid(SEVERAL_COLUMNS.to_owned()),
            }
        }

        for (at, (cell, column)) in cells.iter_mut().zip(spec.columns).enumerate() {
            match &self.spans[at] {
                None if self.omitted.contains(&at) => {}
                // The row must not reach the game's rules, which would report the empty value again.
                None => *cell = Cell::Invalid(String::new()),
                Some(span) if self.tag_position.is_some() => {
                    *cell = luban::cell(&column.kind, std::mem::take(cell), &span.separators);
                }
                Some(_) => {}
            }
        }
        cells
    }
}

impl Span {
    /// A span is a merged range, or runs from `[name` to `name]`.
    fn read(row: &SheetRow, first: u32, merged: &[Area]) -> Result<Self, String> {
        let title = row.cell(first).and_then(Cell::as_text).unwrap_or_default();
        if let Some(attribute) = luban::unsupported_attribute(title) {
            return Err(format!(
                "the attribute {} is not supported; export JSON with Luban",
                quoted(attribute)
            ));
        }

        let separators = luban::separators(title);
        let Some(name) = title.strip_prefix('[').filter(|name| !name.ends_with(']')) else {
            let area = merged.iter().find(|area| area.contains(row.number, first));
            return Ok(Self { first, last: area.map_or(first, |area| area.right), separators });
        };

        let end = format!("{}]", luban::column_name(name));
        match row.cells.iter().find(|(position, _)| *position > first) {
            Some((last, cell)) if cell.as_text() == Some(&end) => Ok(Self { first, last: *last, separators }),
            _ => Err(format!(
                "the list {} has no end; write {} above its last column",
                quoted(title),
                quoted(&end)
            )),
        }
    }
}

fn tag_position(row: &SheetRow) -> Option<u32> {
    let (position, cell) = row.cells.first()?;
    luban::is_header_mark(cell.as_text()?).then_some(*position)
}

fn missing_column(row: &SheetRow, spec: &TableSpec, name: &str) -> String {
    match similar_title(row, spec, name) {
        Some(title) => format!("the header lacks the column {name}; is it {}? Then rename it", quoted(title)),
        None => format!("the header lacks the column {name}; add it"),
    }
}

fn similar_title<'a>(row: &'a SheetRow, spec: &TableSpec, name: &str) -> Option<&'a str> {
    let titles = row.cells.iter().filter_map(|(_, cell)| cell.as_text());
    similar(name, titles.filter(|it| spec.column(it).is_none() && !it.starts_with('#')))
}

/// Returns `A` for column 0 and `AA` for column 26.
fn letters(position: u32) -> String {
    let last = char::from(b'A' + (position % 26) as u8);
    format!("{}{last}", (position / 26).checked_sub(1).map(letters).unwrap_or_default())
}
