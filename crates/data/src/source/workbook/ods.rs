//! Reads the cells of an ODS file, which stores each value with its displayed text.

use std::collections::BTreeSet;

use super::package::{Attributes, Node, Package};
use super::{NO_RESULT, Tab, boolean_cell, iso_date_cell};
use crate::convert::damage::is_formula_error;
use crate::convert::{Cell, failed_formula};
use crate::draft::{CELLS_MAX, too_many};
use crate::source::merged::Area;
use crate::source::sheet::{Sheet, Size};

/// More than a row may have, so a cell that is cut here gets an error.
const TEXT_BYTES_MAX: usize = 1024 * 1024;

pub(super) fn read(package: &mut Package) -> Result<Vec<(Tab, Sheet)>, String> {
    let mut reader = Reader::default();
    package.read("content.xml", |node| reader.visit(&node))?;
    Ok(reader.sheets)
}

#[derive(Default)]
struct Reader {
    sheets: Vec<(Tab, Sheet)>,
    /// The size of all sheets. A short file can repeat a cell many times.
    size: Size,
    last_style: String,
    hidden_styles: BTreeSet<String>,
    /// The depth inside a comment, a drawing or another element without values.
    skipped_depth: usize,
    /// The rows before the current one.
    rows_before: u32,
    row_repeats: u32,
    row: Vec<(u32, Cell)>,
    column: u32,
    cell: Option<OpenCell>,
}

/// A cell whose text is being read.
struct OpenCell {
    /// `None` if the text is the value.
    stored: Option<Cell>,
    is_error: bool,
    is_formula: bool,
    repeats: u32,
    text: String,
    paragraphs: usize,
    is_in_paragraph: bool,
}

impl Reader {
    fn visit(&mut self, node: &Node<'_>) -> Result<(), String> {
        match (node, &mut self.cell) {
            (Node::Start(..), _) if self.skipped_depth > 0 => self.skipped_depth += 1,
            (Node::End(_), _) if self.skipped_depth > 0 => self.skipped_depth -= 1,
            _ if self.skipped_depth > 0 => {}
            (Node::End("table-cell" | "covered-table-cell"), _) => self.end_cell()?,
            (_, Some(cell)) => self.skipped_depth = usize::from(!cell.visit(node)),
            (Node::Start(name, attributes), None) => self.start(name, *attributes),
            (Node::End("table-row"), None) => self.end_row()?,
            _ => {}
        }
        Ok(())
    }

    fn start(&mut self, name: &str, attributes: Attributes<'_>) {
        let count = |name| attributes.number(name).unwrap_or(1).max(1);
        match name {
            "shapes" | "dde-links" | "tracked-changes" => self.skipped_depth = 1,
            "style" => self.last_style = attributes.get("name").unwrap_or_default(),
            "table-properties" if attributes.flag("display") == Some(false) => {
                self.hidden_styles.insert(self.last_style.clone());
            }
            "table" => {
                let is_hidden =
                    attributes.get("style-name").is_some_and(|it| self.hidden_styles.contains(&it));
                let tab = Tab { name: attributes.get("name").unwrap_or_default(), is_hidden };
                self.sheets.push((tab, Sheet::default()));
                self.rows_before = 0;
            }
            "table-row" => {
                self.row_repeats = count("number-rows-repeated");
                self.column = 0;
            }
            "table-cell" | "covered-table-cell" => {
                let area = Area {
                    top: self.rows_before.saturating_add(1),
                    bottom: self.rows_before.saturating_add(count("number-rows-spanned")),
                    left: self.column,
                    right: self.column.saturating_add(count("number-columns-spanned") - 1),
                };
                if let Some((_, sheet)) = self.sheets.last_mut() {
                    sheet.merged.extend((area.top < area.bottom || area.left < area.right).then_some(area));
                }
                self.cell = Some(OpenCell::new(attributes, count("number-columns-repeated")));
            }
            _ => {}
        }
    }

    fn end_cell(&mut self) -> Result<(), String> {
        let Some(open) = self.cell.take() else { return Ok(()) };
        let columns = self.column..self.column.saturating_add(open.repeats);
        self.column = columns.end;

        let cell = open.close();
        if cell != Cell::Empty {
            if self.row_repeats as usize > CELLS_MAX {
                return Err(too_many());
            }
            for column in columns {
                (0..self.row_repeats.max(1)).try_for_each(|_| self.size.add(&cell))?;
                self.row.push((column, cell.clone()));
            }
        }
        Ok(())
    }

    fn end_row(&mut self) -> Result<(), String> {
        let cells = std::mem::take(&mut self.row);
        let first = self.rows_before.saturating_add(1);
        self.rows_before = self.rows_before.saturating_add(self.row_repeats);
        let Some((_, sheet)) = self.sheets.last_mut().filter(|_| !cells.is_empty()) else { return Ok(()) };
        for row in first..=self.rows_before {
            cells.iter().try_for_each(|(column, cell)| sheet.push(row, *column, cell.clone()))?;
        }
        Ok(())
    }
}

impl OpenCell {
    fn new(attributes: Attributes<'_>, repeats: u32) -> Self {
        let stored = match attributes.get("value-type").as_deref() {
            Some("float" | "percentage" | "currency") => {
                attributes.get("value").and_then(|it| it.parse().ok()).map(Cell::Number)
            }
            Some("boolean") => attributes.flag("boolean-value").map(boolean_cell),
            Some("date") => attributes.get("date-value").map(Cell::Date),
            Some("time") => Some(Cell::Clock),
            _ => attributes.get("string-value").map(|text| Cell::text(&text)),
        };
        Self {
            stored,
            is_error: attributes.get("calcext:value-type").is_some_and(|it| it == "error"),
            is_formula: attributes.get("formula").is_some(),
            repeats,
            text: String::new(),
            paragraphs: 0,
            is_in_paragraph: false,
        }
    }

    /// Returns `false` for the start of an element that is no part of the text.
    fn visit(&mut self, node: &Node<'_>) -> bool {
        match node {
            Node::Start("p" | "h", _) => {
                self.push("\n", usize::from(self.paragraphs > 0));
                self.paragraphs += 1;
                self.is_in_paragraph = true;
            }
            Node::End("p" | "h") => self.is_in_paragraph = false,
            Node::Start("annotation" | "frame" | "ruby-text", _) => return false,
            Node::Start(..) if !self.is_in_paragraph => return false,
            Node::Start("s", spaces) => self.push(" ", spaces.number("c").unwrap_or(1) as usize),
            Node::Start("tab", _) => self.push("\t", 1),
            Node::Start("line-break", _) => self.push("\n", 1),
            Node::Text(text) if self.is_in_paragraph => self.push(text, 1),
            _ => {}
        }
        true
    }

    fn push(&mut self, text: &str, count: usize) {
        self.text += &text.repeat(count.min(TEXT_BYTES_MAX.saturating_sub(self.text.len())));
    }

    fn close(self) -> Cell {
        let has_text = self.paragraphs > 0;
        // Only LibreOffice's extension of the format marks an error.
        let has_failed = self.is_error || self.is_formula && is_formula_error(self.text.trim());
        match self.stored {
            _ if has_failed => Cell::Invalid(failed_formula(&self.text)),
            None if self.is_formula && !has_text => Cell::Invalid(NO_RESULT.to_owned()),
            None => Cell::text(&self.text),
            Some(Cell::Date(date)) => iso_date_cell(date, self.text.trim()),
            Some(stored @ (Cell::Number(_) | Cell::Text(_))) if has_text => stored.shown_as(Some(&self.text)),
            Some(stored) => stored,
        }
    }
}
