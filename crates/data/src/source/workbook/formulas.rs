//! Finds the formulas and merged ranges of an XLSX sheet, and whether the stored results can be trusted.

use std::collections::BTreeMap;

use super::package::{Attributes, Node, Package};
use super::{NO_RESULT, unreadable};
use crate::draft::{CELLS_MAX, too_many};
use crate::source::merged::Area;

const MANUAL: &str = "the formula's stored result may be outdated; turn on automatic calculation, recalculate the \
                      file (Ctrl+Alt+F9 in Excel, Ctrl+Shift+F9 in LibreOffice) and save it";

/// The facts about a workbook that calamine does not return.
#[derive(Default)]
pub(super) struct Outline {
    /// Why no result of a formula is usable. Libraries store 0 or an earlier result, and request a calculation.
    pub unusable_results: Option<&'static str>,
    /// The part of each sheet, by name.
    parts: BTreeMap<String, String>,
}

#[derive(Default)]
pub(super) struct Layout {
    /// The row and column of each cell that a formula fills, in reading order.
    pub formulas: Vec<(u32, u32)>,
    pub merged: Vec<Area>,
}

impl Outline {
    pub fn read(package: &mut Package) -> Result<Self, String> {
        let root = relationships(package, "_rels/.rels").unwrap_or_default();
        let main = root.iter().find(|it| it.kind.ends_with("/officeDocument"));
        let main = main.map_or("xl/workbook.xml", |it| &it.target);
        let file = main.rsplit('/').next().unwrap_or_default();
        let related = relationships(package, &format!("_rels/{file}.rels"))?;
        let mut targets: BTreeMap<_, _> = related.into_iter().map(|it| (it.id, it.target)).collect();

        let mut outline = Self::default();
        package.read(main, |node| {
            match node {
                Node::Start("sheet", sheet) => {
                    let part = sheet.get("id").and_then(|id| targets.remove(&id));
                    outline.parts.extend(sheet.get("name").zip(part));
                }
                Node::Start("calcPr", settings) => outline.unusable_results = unusable_results(settings),
                _ => {}
            }
            Ok(())
        })?;
        Ok(outline)
    }

    pub fn layout(&self, package: &mut Package, sheet: &str) -> Result<Layout, String> {
        let part = self.parts.get(sheet).ok_or_else(|| unreadable("the sheet has no part"))?;
        let mut layout = Layout::default();
        let mut row = 0_u32;
        let mut next_column = 0_u32;
        let mut cell = (0, 0);
        package.read(part, |node| {
            match node {
                Node::Start("row", attributes) => {
                    row = attributes.number("r").unwrap_or(row.saturating_add(1));
                    next_column = 0;
                }
                Node::Start("c", attributes) => {
                    cell = attributes.get("r").and_then(|it| position(&it)).unwrap_or((row, next_column));
                    next_column = cell.1.saturating_add(1);
                }
                // Extensions after the cells have elements of the same name.
                Node::End("sheetData") => cell = (0, 0),
                Node::Start("f", formula) if cell.0 > 0 => layout.add_formula(cell, formula)?,
                Node::Start("mergeCell", range) => layout.merged.extend(area(range)),
                _ => {}
            }
            if layout.merged.len() > CELLS_MAX { Err(too_many()) } else { Ok(()) }
        })?;

        layout.formulas.sort_unstable();
        layout.formulas.dedup();
        Ok(layout)
    }
}

impl Layout {
    /// Only the first cell of an array formula has the formula.
    fn add_formula(&mut self, cell: (u32, u32), formula: Attributes<'_>) -> Result<(), String> {
        self.formulas.push(cell);
        let is_array = formula.get("t").is_some_and(|kind| kind == "array" || kind == "dataTable");
        if let Some(Area { top, bottom, left, right }) = area(formula).filter(|_| is_array) {
            let cells = (top..=bottom).flat_map(|row| (left..=right).map(move |column| (row, column)));
            self.formulas.extend(cells.take(CELLS_MAX));
        }
        if self.formulas.len() > CELLS_MAX { Err(too_many()) } else { Ok(()) }
    }
}

struct Relationship {
    id: String,
    kind: String,
    target: String,
}

fn relationships(package: &mut Package, path: &str) -> Result<Vec<Relationship>, String> {
    let mut found = Vec::new();
    package.read(path, |node| {
        if let Node::Start("Relationship", attributes) = node {
            let get = |name| attributes.get(name).unwrap_or_default();
            found.push(Relationship { id: get("Id"), kind: get("Type"), target: get("Target") });
        }
        Ok(())
    })?;
    Ok(found)
}

fn unusable_results(settings: Attributes<'_>) -> Option<&'static str> {
    let is_manual = settings.get("calcMode").is_some_and(|mode| mode == "manual");
    if is_manual && settings.flag("calcOnSave") == Some(false) {
        return Some(MANUAL);
    }
    let is_pending =
        settings.flag("fullCalcOnLoad") == Some(true) || settings.flag("calcCompleted") == Some(false);
    is_pending.then_some(NO_RESULT)
}

/// Reads a reference such as `B1:D1`.
fn area(attributes: Attributes<'_>) -> Option<Area> {
    let reference = attributes.get("ref")?;
    let (first, last) = reference.split_once(':')?;
    let (top, left) = position(first)?;
    let (bottom, right) = position(last)?;
    (top <= bottom && left <= right).then_some(Area { top, bottom, left, right })
}

/// Returns `(3, 1)` for `B3`.
fn position(reference: &str) -> Option<(u32, u32)> {
    let (letters, row) = reference.split_at(reference.find(|it: char| it.is_ascii_digit())?);
    let mut digits = letters.chars().filter_map(|letter| letter.to_digit(36));
    let column = digits.try_fold(0_u32, |column, digit| column.checked_mul(26)?.checked_add(digit - 9))?;
    Some((row.parse().ok()?, column.checked_sub(1)?))
}
