//! Separates the values of a list, and the two parts of `item:count`.

use serde_json::{Value, json};

use super::{Cell, Locale, convert, damage, json};
use crate::field::Kind;
use crate::problem::quoted;

const SEPARATORS: [char; 3] = ['|', ';', '\n'];
/// The usual names of the count in an object of two fields.
const COUNT_FIELDS: [&str; 3] = ["count", "num", "amount"];

pub(super) fn elements(inner: &Kind, cell: Cell) -> Result<Vec<Cell>, String> {
    match cell {
        Cell::List(cells) => {
            let split = |cell: Cell| match cell.as_text().filter(|it| it.contains('|')) {
                Some(_) if !matches!(inner, Kind::Json(_)) => elements(inner, cell),
                _ => Ok(vec![cell]),
            };
            Ok(cells.into_iter().map(split).collect::<Result<Vec<_>, _>>()?.concat())
        }
        Cell::Json(Value::Array(values)) => Ok(values.into_iter().map(Cell::Json).collect()),
        Cell::Json(Value::Object(map)) if matches!(inner, Kind::Counted { .. }) && parts(&map).is_none() => {
            Ok(map.into_iter().map(|(item, count)| Cell::Json(json!([item, count]))).collect())
        }
        Cell::Text(ref text) if text.starts_with(['[', '{']) && !is_bracketed_text(inner, text) => {
            elements(inner, Cell::Json(json::parse(cell)?))
        }
        Cell::Text(text) => split(&text),
        Cell::Formatted(formatted) => match (&formatted.stored, &formatted.shown) {
            (Cell::Text(_), Some(shown)) if matches!(inner, Kind::Text) => elements(inner, Cell::text(shown)),
            (Cell::Text(_), _) => elements(inner, formatted.stored),
            (_, Some(shown)) if shown.contains(',') => Err(one_or_several(shown)),
            _ => Ok(vec![Cell::Formatted(formatted)]),
        },
        single => Ok(vec![single]),
    }
}

/// Recognises `[Event] Sword|Shield`, which is no attempt at JSON.
fn is_bracketed_text(inner: &Kind, text: &str) -> bool {
    matches!(inner, Kind::Text) && text.contains('|') && !text.contains('"')
}

fn split(text: &str) -> Result<Vec<Cell>, String> {
    // A spreadsheet turns `100,200` into one number, so the comma must not become a habit.
    if text.contains([',', '，', '、', '；', '｜']) && !text.contains(SEPARATORS) {
        return Err(one_or_several(text));
    }
    let separator = SEPARATORS.into_iter().find(|it| text.contains(*it)).unwrap_or('|');
    let cells: Vec<_> = text.split_terminator(separator).map(Cell::text).collect();
    match cells.contains(&Cell::Empty) {
        true => Err(format!("{} has an empty value; remove the extra separator", quoted(text))),
        false => Ok(cells),
    }
}

fn one_or_several(text: &str) -> String {
    format!(
        "{} could be one value or several; separate values with |, and end a single one with |",
        quoted(text)
    )
}

pub(super) fn counted(item: &Kind, count: &Kind, cell: Cell, locale: &Locale) -> Result<Value, String> {
    let no_pair = |text: &str| format!("{} is not an item with its count, such as sword:2", quoted(text));
    let pair = match cell {
        Cell::Text(text) if damage::is_formula_error(&text) => return Err(damage::failed_formula(&text)),
        // A spreadsheet exports `1001:5` as the time `1001:05:00`.
        Cell::Text(text) if is_clock(&text) => return Err(damage::turned_into_clock(item)),
        Cell::Text(text) => {
            let (item, count) = text.rsplit_once([':', '：']).ok_or_else(|| no_pair(&text))?;
            if has_several_pairs(item) {
                return Err(format!(
                    "{} has several items; separate them with | in a list column",
                    quoted(&text)
                ));
            }

            let pair = [Cell::text(item), Cell::text(count)];
            if pair.contains(&Cell::Empty) { Err(no_pair(&text)) } else { Ok(pair) }
        }
        Cell::Json(value) => {
            let listed = value.as_array().and_then(|it| <[Value; 2]>::try_from(it.clone()).ok());
            let pair = listed.or_else(|| parts(value.as_object()?));
            pair.map(|it| it.map(Cell::Json)).ok_or_else(|| no_pair(&value.to_string()))
        }
        Cell::Number(number) => Err(no_pair(&number.to_string())),
        _ => Err(no_pair("")),
    };
    let [item_cell, count_cell] = pair?;
    Ok(json!({ "count": convert(count, count_cell, locale)?, "item": convert(item, item_cell, locale)? }))
}

/// An item may contain a colon, as `weapon:sword` does, but not together with a separator.
fn has_several_pairs(item: &str) -> bool {
    let is_separator = |it: char| it.is_whitespace() || "|;,｜；，、".contains(it);
    item.contains([':', '：']) && item.trim().contains(is_separator)
}

fn is_clock(text: &str) -> bool {
    let parts = text.trim_end_matches([' ', 'A', 'P', 'M']).split(':');
    parts.clone().count() == 3 && parts.into_iter().all(|part| part.parse::<u32>().is_ok())
}

/// Returns the item and the count of an object such as `{"id": 1, "num": 2}`.
fn parts(object: &serde_json::Map<String, Value>) -> Option<[Value; 2]> {
    let (name, count) = object.iter().find(|(name, _)| COUNT_FIELDS.contains(&name.as_str()))?;
    let (_, item) = object.iter().find(|(other, _)| *other != name)?;
    (object.len() == 2).then(|| [item.clone(), count.clone()])
}
