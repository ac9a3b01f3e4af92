//! Reads the sheets of XLSX and ODS files. It uses the stored results of formulas, and evaluates none.

mod formulas;
mod number_format;
mod ods;
mod package;
mod xlsx;

use std::fmt::Display;

use bytes::Bytes;
use jiff::civil::DateTime;

use super::sheet::Sheet;
use crate::convert::Cell;
use package::Package;
use xlsx::Xlsx;

const NO_RESULT: &str = "the formula has no stored result; open the file in a spreadsheet program, recalculate it \
                         (Ctrl+Alt+F9 in Excel, Ctrl+Shift+F9 in LibreOffice) and save it";

pub(super) enum Workbook {
    Xlsx(Box<Xlsx>),
    Ods(Vec<(Tab, Sheet)>),
}

/// A sheet's entry in the list of sheets.
#[derive(Clone)]
pub(super) struct Tab {
    pub name: String,
    pub is_hidden: bool,
}

impl Workbook {
    pub fn open(bytes: Bytes) -> Result<Self, String> {
        let mut package = Package::open(bytes.clone())?;
        match package.is_ods() {
            true => ods::read(&mut package).map(Self::Ods),
            false => Xlsx::open(bytes, package).map(|it| Self::Xlsx(it.into())),
        }
    }

    pub fn tabs(&self) -> Vec<Tab> {
        match self {
            Self::Xlsx(workbook) => workbook.tabs(),
            Self::Ods(sheets) => sheets.iter().map(|(tab, _)| tab.clone()).collect(),
        }
    }

    /// Returns a sheet, once.
    pub fn read(&mut self, name: &str) -> Result<Sheet, String> {
        match self {
            Self::Xlsx(workbook) => workbook.read(name),
            Self::Ods(sheets) => {
                let found = sheets.iter_mut().find(|(tab, _)| tab.name == name);
                Ok(found.map(|(_, sheet)| std::mem::take(sheet)).unwrap_or_default())
            }
        }
    }
}

/// `shown` is the displayed text or its pattern. It may end in a time zone, as `hh:mm:ssZ` does.
fn date_cell(time: DateTime, shown: &str) -> Cell {
    let is_offset =
        |tail: &&str| matches!(tail.as_bytes(), [b'+' | b'-', b'0' | b'1', _, b':', b'0'..=b'4', _]);
    let offset = shown.get(shown.len().saturating_sub(6)..).filter(is_offset);
    let offset = offset.filter(|_| shown.matches(':').count() > 1);
    let is_utc = ["Z", "UTC", "GMT"].iter().any(|zone| shown.ends_with(zone));
    let zone = offset.unwrap_or(if is_utc { "Z" } else { "" });
    if zone.is_empty() && ["+", "UTC", "GMT"].iter().any(|sign| shown.contains(sign)) {
        return Cell::Invalid(
            "the cell's format shows a time zone in another form than +08:00; change it".to_owned(),
        );
    }

    // A filled series of times drifts by milliseconds, which the sheet does not show.
    let shows_fraction = shown.split(':').nth(2).is_some_and(|it| matches!(it.get(2..3), Some("." | ",")));
    let unit = if shows_fraction { jiff::Unit::Millisecond } else { jiff::Unit::Second };
    Cell::Date(format!("{}{zone}", time.round(unit).unwrap_or(time)))
}

/// Reads a date that is stored as ISO 8601 text. An offset in that text overrides a displayed one.
fn iso_date_cell(date: String, shown: &str) -> Cell {
    match date.parse() {
        Ok(time) if date.parse::<jiff::Timestamp>().is_err() => date_cell(time, shown),
        _ => Cell::Date(date),
    }
}

fn boolean_cell(value: bool) -> Cell {
    Cell::Json(value.into()).shown_as(Some(if value { "TRUE" } else { "FALSE" }))
}

fn unreadable(cause: impl Display) -> String {
    format!("it is no readable workbook ({cause}); save it again as XLSX or ODS, without a password")
}
