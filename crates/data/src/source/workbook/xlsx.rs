//! Reads the cells of an XLSX file, with the text that their formats display.

use std::io::Cursor;

use bytes::Bytes;
use calamine::{Data, DataRef, ExcelDateTime, Reader, SheetType, SheetVisible};
use jiff::civil::DateTime;

use super::formulas::Outline;
use super::number_format::NumberFormat;
use super::package::Package;
use super::{NO_RESULT, Tab, boolean_cell, date_cell, iso_date_cell, unreadable};
use crate::convert::{Cell, failed_formula};
use crate::source::sheet::Sheet;

/// A smaller number of days is a time such as `25:30`, not a date in 1900.
const DATE_DAYS_MIN: f64 = 366.0;
/// The first day of the year 10000.
const DATE_DAYS_MAX: f64 = 2_958_466.0;

pub(in crate::source) struct Xlsx {
    workbook: calamine::Xlsx<Cursor<Bytes>>,
    package: Package,
    outline: Outline,
}

impl Xlsx {
    pub(super) fn open(bytes: Bytes, mut package: Package) -> Result<Self, String> {
        let workbook = calamine::Xlsx::new(Cursor::new(bytes)).map_err(unreadable)?;
        let outline = Outline::read(&mut package)?;
        Ok(Self { workbook, package, outline })
    }

    pub(super) fn tabs(&self) -> Vec<Tab> {
        let sheets = self.workbook.sheets_metadata().iter().filter(|it| it.typ == SheetType::WorkSheet);
        sheets
            .map(|it| Tab { name: it.name.clone(), is_hidden: it.visible != SheetVisible::Visible })
            .collect()
    }

    pub(super) fn read(&mut self, name: &str) -> Result<Sheet, String> {
        let layout = self.outline.layout(&mut self.package, name)?;
        let unusable = self.outline.unusable_results;
        let no_result = || Cell::Invalid(unusable.unwrap_or(NO_RESULT).to_owned());
        let mut formulas = layout.formulas.into_iter().peekable();
        let mut sheet = Sheet::default();
        sheet.merged = layout.merged;

        // A stream, because a range would also allocate the empty cells up to a stray one far away.
        let mut cells = self.workbook.worksheet_cells_reader(name).map_err(unreadable)?;
        let codes = cells.styles().iter().map(|it| it.number_format.as_ref().map(|it| &*it.format_code));
        let formats: Vec<_> = codes.map(|code| code.and_then(NumberFormat::parse)).collect();
        while let Some((found, style)) = cells.next_cell_with_style_id().map_err(unreadable)? {
            let (row, column) = found.get_position();
            let row = row.saturating_add(1);
            // The file may lack the cells of an array formula.
            while let Some((row, column)) = formulas.next_if(|it| *it < (row, column)) {
                sheet.push(row, column, no_result())?;
            }

            let is_formula = formulas.next_if_eq(&(row, column)).is_some();
            let cell = match found.get_value() {
                value if is_formula && (unusable.is_some() || *value == DataRef::Empty) => no_result(),
                value => cell(value.clone().into(), formats.get(style).and_then(Option::as_ref)),
            };
            sheet.push(row, column, cell)?;
        }
        formulas.try_for_each(|(row, column)| sheet.push(row, column, no_result()))?;
        Ok(sheet)
    }
}

fn cell(value: Data, format: Option<&NumberFormat>) -> Cell {
    let pattern = || format.map_or("", NumberFormat::pattern);
    match (value, format) {
        (Data::Empty, _) => Cell::Empty,
        (Data::String(text), _) => match format.and_then(|format| format.show_text(&text)) {
            Some(shown) => Cell::text(&text).shown_as(Some(&shown)),
            None => Cell::text(&text),
        },
        (Data::Int(number), _) => cell(Data::Float(number as f64), format),
        (Data::Float(number), None) => Cell::Number(number),
        (Data::Float(number), Some(format)) => {
            Cell::Number(number).shown_as(format.show_number(number).as_deref())
        }
        (Data::Bool(value), _) => boolean_cell(value),
        (Data::DateTime(date), _) if date.is_datetime() && date.as_f64() >= DATE_DAYS_MAX => Cell::Invalid(
            "the cell is formatted as a date after the year 9999; correct its value or its format".to_owned(),
        ),
        (Data::DateTime(date), _) => civil(date).map_or(Cell::Clock, |time| date_cell(time, pattern())),
        (Data::DateTimeIso(date), _) => iso_date_cell(date, pattern()),
        (Data::DurationIso(_), _) => Cell::Clock,
        (Data::Error(error), _) => Cell::Invalid(failed_formula(&error.to_string())),
    }
}

fn civil(date: ExcelDateTime) -> Option<DateTime> {
    if !date.is_datetime() || !(DATE_DAYS_MIN..DATE_DAYS_MAX).contains(&date.as_f64()) {
        return None;
    }
    let (year, month, day, hour, minute, second, milli) = date.to_ymd_hms_milli();
    let midnight = DateTime::from(jiff::civil::Date::new(year as i16, month as i8, day as i8).ok()?);
    let seconds = (i64::from(hour) * 60 + i64::from(minute)) * 60 + i64::from(second);
    midnight.checked_add(jiff::SignedDuration::from_millis(seconds * 1_000 + i64::from(milli))).ok()
}
