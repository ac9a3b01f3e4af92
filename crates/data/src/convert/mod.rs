//! Turns a cell into the one stored form of its value, so that every way of saving a file gives the same bundle. It
//! refuses a value with two possible meanings.
//!
//! A column of numbers takes a cell's stored value, and a column of texts its displayed text.

mod cell;
pub(crate) mod damage;
mod json;
mod list;
pub(crate) mod number;
mod time;

use jiff::tz::TimeZone;
use serde_json::Value;

use crate::field::Kind;
use crate::problem::quoted;
use crate::row::is_same_name;
use cell::Formatted;
pub(crate) use cell::{Cell, unify_line_ends};
pub(crate) use damage::failed_formula;
pub use time::check_duration_unit;

const UNKNOWN_DISPLAY: &str = "the cell's number format hides its value or is not supported; format the column as text and enter it again";
const HIDDEN_DIGITS: &str =
    "the cell's number format hides digits; enter the whole value as text, such as 1.5s or gem:13";

/// The conventions of one sheet.
#[derive(Debug, Clone, Default)]
pub(crate) struct Locale {
    pub time_zone: Option<TimeZone>,
    /// The sheet has numbers such as `1,5`, so a point may separate thousands.
    pub has_decimal_comma: bool,
    pub medium: Medium,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Medium {
    /// CSV or JSON. A text may be the export of a number or date.
    #[default]
    Text,
    Workbook,
    /// Its texts have passed the checks of the release that has built it.
    Bundle,
}

pub(crate) fn convert(kind: &Kind, cell: Cell, locale: &Locale) -> Result<Value, String> {
    let cell = match cell {
        Cell::Json(Value::Null) => Cell::Empty,
        Cell::Json(Value::String(text)) if !matches!(kind.element(), Kind::Json(_)) => {
            match Cell::text(&text) {
                // Unlike an empty cell, an empty string is a deliberate value.
                Cell::Empty if matches!(kind, Kind::Text | Kind::Literal) => return Ok(text.into()),
                cell => cell,
            }
        }
        other => other,
    };
    match (kind, cell) {
        (_, Cell::Invalid(why)) => Err(why),
        (Kind::Literal, Cell::Formatted(cell)) => convert(&Kind::Text, exact_literal(*cell)?, locale),
        (Kind::Literal, cell) => convert(&Kind::Text, cell, locale),
        (Kind::Optional(_), Cell::Empty) => Ok(Value::Null),
        (Kind::List(_), Cell::Empty) => Ok(Value::Array(Vec::new())),
        (_, Cell::Empty) => Err("the value is missing, and the column is not optional; enter one".to_owned()),
        (Kind::Optional(inner), cell) => convert(inner, cell, locale),
        (Kind::List(inner), cell) => {
            list::elements(inner, cell)?.into_iter().map(|it| convert(inner, it, locale)).collect()
        }
        (_, Cell::List(_)) => Err("the cell has several values; enter one".to_owned()),
        (kind, Cell::Formatted(cell)) => convert(kind, stored_or_shown(kind, *cell)?, locale),
        (kind, Cell::Clock) => Err(damage::turned_into_clock(kind)),
        (Kind::Time, Cell::Date(text)) => time::point(&text, locale),
        (_, Cell::Date(date)) => Err(damage::turned_into_date(date.trim_end_matches("T00:00:00"))),
        (Kind::Counted { item, count }, cell) => list::counted(item, count, cell, locale),
        (Kind::Json(check), cell) => json::checked(cell, *check),
        (Kind::Float { max }, Cell::Number(value)) => number::float(value, *max),
        (kind, Cell::Number(value)) => {
            scalar(kind, number::exact_text(value)?, &Locale { has_decimal_comma: false, ..locale.clone() })
        }
        (kind, Cell::Text(text)) => scalar(kind, text, locale),
        (kind, Cell::Json(value)) => json_scalar(kind, value),
    }
}

fn stored_or_shown(kind: &Kind, Formatted { stored, shown }: Formatted) -> Result<Cell, String> {
    let names_variant =
        |variants: &[(&str, _)], text: &str| variants.iter().any(|it| is_same_name(it.0, text));
    let shown = match kind {
        Kind::Text | Kind::Time | Kind::Duration | Kind::Counted { .. } => shown.ok_or(UNKNOWN_DISPLAY)?,
        Kind::Choice(variants) => {
            return Ok(shown.filter(|it| names_variant(variants, it)).map_or(stored, Cell::Text));
        }
        _ => return Ok(stored),
    };

    if let Cell::Number(value) = stored {
        let exact = number::exact_text(value)?;
        if number::is_scientific(&shown) {
            return Err(UNKNOWN_DISPLAY.to_owned());
        }
        let hides_digits = match kind {
            Kind::Duration => digits(&exact) != digits(&shown),
            Kind::Counted { .. } => shown.split([':', '：']).all(|part| digits(part) != digits(&exact)),
            _ => false,
        };
        if hides_digits {
            return Err(HIDDEN_DIGITS.to_owned());
        }
    }
    Ok(Cell::Text(shown))
}

/// Returns the displayed text if that has the stored value, as `0042` and `90s` do, and otherwise the stored number.
fn exact_literal(cell: Formatted) -> Result<Cell, String> {
    let Cell::Number(value) = cell.stored else { return stored_or_shown(&Kind::Text, cell) };
    let Some(shown) = cell.shown.filter(|it| !number::is_scientific(it)) else { return Ok(cell.stored) };

    let read = |text: &str| number::parse_float(text, false).map(number::to_15_digits);
    if read(&shown) == Ok(number::to_15_digits(value)) {
        return Ok(Cell::Text(shown));
    }
    if read(&shown.replace(',', "")).is_ok() {
        return Ok(cell.stored);
    }

    let is_exact = digits(&shown).is_empty() || digits(&shown) == digits(&number::exact_text(value)?);
    if is_exact { Ok(Cell::Text(shown)) } else { Err(HIDDEN_DIGITS.to_owned()) }
}

fn digits(text: &str) -> String {
    text.replace(|it: char| !it.is_ascii_digit(), "").trim_matches('0').to_owned()
}

/// Reads a text as a column of integers, of floats or of booleans does. Returns the first reading that `accepts` takes.
///
/// # Errors
///
/// Returns the cause if a whole number is needed, and the text has decimals or two possible meanings.
pub fn literal_value(text: &str, accepts: &dyn Fn(&Value) -> bool) -> Result<Option<Value>, String> {
    let kinds = [Kind::Integer { min: i64::MIN, max: u64::MAX }, Kind::Float { max: f64::MAX }, Kind::Bool];
    let readings = kinds.map(|kind| scalar(&kind, text.to_owned(), &Locale::default()));
    if let Some(value) = readings.iter().flatten().find(|value| accepts(value)) {
        return Ok(Some(value.clone()));
    }

    let [integer, ..] = readings;
    let lacks_only_marks = text.replace([',', '.'], "").parse().is_ok_and(|it: i64| accepts(&it.into()));
    if lacks_only_marks { integer.map(|_| None) } else { Ok(None) }
}

fn json_scalar(kind: &Kind, value: Value) -> Result<Value, String> {
    let exact = value.as_number().and_then(serde_json::Number::as_i128);
    match (kind, exact, value.as_f64()) {
        (Kind::Integer { min, max }, Some(integer), _) => number::integer(integer, *min, *max),
        // Luban writes Unix seconds.
        (Kind::Time, Some(seconds), _) => {
            time::from_seconds(seconds).ok_or_else(|| format!("{seconds} is not a time in Unix seconds"))
        }
        (Kind::Float { .. }, _, Some(float)) | (_, None, Some(float)) => {
            convert(kind, Cell::Number(float), &Locale::default())
        }
        (Kind::Bool, ..) if value.is_boolean() => Ok(value),
        _ if value.is_array() || value.is_object() => Err(format!(
            "{} is no single value; enter one, since the column takes neither a list nor JSON",
            quoted(&value.to_string())
        )),
        _ => scalar(kind, value.to_string(), &Locale::default()),
    }
}

fn scalar(kind: &Kind, text: String, locale: &Locale) -> Result<Value, String> {
    let expected = |what: &str| format!("{} is not {what}", quoted(&text));
    if locale.medium != Medium::Bundle && damage::is_formula_error(&text) {
        return Err(failed_formula(&text));
    }
    match kind {
        Kind::Integer { min, max } => number::integer(number::parse_integer(&text)?, *min, *max),
        Kind::Float { max } => number::float(number::parse_float(&text, locale.has_decimal_comma)?, *max),
        Kind::Bool => match (&*text.to_lowercase(), number::parse_integer(&text)) {
            ("true" | "yes" | "y" | "是", _) | (_, Ok(1)) => Ok(true.into()),
            ("false" | "no" | "n" | "否", _) | (_, Ok(0)) => Ok(false.into()),
            _ => Err(expected("true or false")),
        },
        Kind::Choice(variants) => {
            let by_name = variants.iter().find(|(name, _)| *name == text);
            let found = by_name
                .or_else(|| variants.iter().find(|(name, _)| is_same_name(name, &text)))
                .or_else(|| {
                    let given = i64::try_from(number::parse_integer(&text).ok()?).ok()?;
                    variants.iter().find(|(_, number)| *number == Some(given))
                });
            let names = || variants.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
            found.map(|(name, _)| (*name).into()).ok_or_else(|| expected(&format!("one of {}", names())))
        }
        Kind::Duration => time::duration(&text),
        Kind::Time => time::point(&text, locale),
        _ if locale.medium == Medium::Text && number::is_scientific(&text) => Err(number::rounded(&text)),
        _ => Ok(text.into()),
    }
}
