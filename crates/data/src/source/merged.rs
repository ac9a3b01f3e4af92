//! Gives every row under a merged range the value that the sheet displays there.

use std::collections::BTreeSet;

use super::header::Header;
use super::sheet::{SheetRow, Size};
use crate::convert::Cell;

const ACROSS_COLUMNS: &str =
    "the cell is merged with another column; unmerge it, and enter each column's value";

/// A range of cells, with its last row and column. Rows count from 1, and columns from 0.
#[derive(Debug, Clone, Copy)]
pub(super) struct Area {
    pub top: u32,
    pub bottom: u32,
    pub left: u32,
    pub right: u32,
}

impl Area {
    pub fn contains(&self, row: u32, column: u32) -> bool {
        (self.top..=self.bottom).contains(&row) && (self.left..=self.right).contains(&column)
    }
}

/// `rows` follow the header. A row without a value of its own stays out of the table.
pub(super) fn fill(rows: &mut [SheetRow], merged: &[Area], header: &Header) -> Result<(), String> {
    if merged.is_empty() {
        return Ok(());
    }
    let is_data = |row: &&SheetRow| header.has_values(row) && !row.is_comment(header.key_position());
    let data_rows: BTreeSet<u32> = rows.iter().filter(is_data).map(|row| row.number).collect();

    let mut size = Size::default();
    for area in merged.iter().filter(|area| area.top > header.row) {
        let start = rows.partition_point(|row| row.number < area.top);
        let first = rows.get(start).filter(|row| row.number == area.top).and_then(|row| row.cell(area.left));
        let value = first.cloned().unwrap_or_default();
        let covered = header.starts().filter(|start| area.left < *start && *start <= area.right);
        let mut cells = vec![(area.left, value.clone())];
        cells.extend(covered.map(|start| (start, Cell::Invalid(ACROSS_COLUMNS.to_owned()))));
        cells.retain(|_| value != Cell::Empty);

        for row in rows[start..].iter_mut().take_while(|row| row.number <= area.bottom) {
            // Ranges may overlap in a damaged file, so the work needs a limit too.
            size.add(&value)?;
            if data_rows.contains(&row.number) {
                cells.iter().skip(1).try_for_each(|(_, cell)| size.add(cell))?;
                // LibreOffice can keep the earlier values of covered cells.
                let from = row.cells.partition_point(|(position, _)| *position < area.left);
                let to = row.cells.partition_point(|(position, _)| *position <= area.right).max(from);
                row.cells.splice(from..to, cells.iter().cloned());
            }
        }
    }
    Ok(())
}
