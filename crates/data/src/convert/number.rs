//! Numbers as people and spreadsheets write them.

use serde_json::Value;

use super::damage::{is_short_date, turned_into_date};
use crate::problem::quoted;

/// A spreadsheet keeps 15 digits, so from here on it may have changed an integer.
const ROUNDED_FROM: f64 = 1e15;

pub(super) fn integer(value: i128, min: i64, max: u64) -> Result<Value, String> {
    let number = serde_json::Number::from_i128(value).filter(|_| (min.into()..=max.into()).contains(&value));
    number.map(Value::Number).ok_or_else(|| format!("{value} is not between {min} and {max}"))
}

pub(super) fn float(value: f64, max: f64) -> Result<Value, String> {
    let value = to_15_digits(value);
    if value.abs() <= max {
        Ok(value.into())
    } else {
        Err(format!("{value:e} is beyond the range of ±{max:e}"))
    }
}

/// Removes the binary noise of formulas, which an export to CSV also omits. Adding 0 turns -0 into 0.
pub(crate) fn to_15_digits(value: f64) -> f64 {
    let is_exact = value.fract() == 0.0 && value.abs() < ROUNDED_FROM;
    0.0 + if is_exact { value } else { format!("{value:.14e}").parse().unwrap_or(value) }
}

/// Returns the digits that the designer has entered.
pub(super) fn exact_text(value: f64) -> Result<String, String> {
    if value.abs() < ROUNDED_FROM {
        Ok(to_15_digits(value).to_string())
    } else {
        Err(rounded(&format!("{value:e}")))
    }
}

pub(super) fn rounded(text: &str) -> String {
    format!(
        "the spreadsheet may have rounded {}; format the column as text and enter all digits again",
        quoted(text)
    )
}

/// Recognises `1.23457E+17`.
pub(super) fn is_scientific(text: &str) -> bool {
    text.split_once(['E', 'e']).is_some_and(|(digits, exponent)| {
        exponent.strip_prefix('+').is_some_and(is_digits) && digits.replace(',', ".").parse::<f64>().is_ok()
    })
}

pub(super) fn parse_integer(text: &str) -> Result<i128, String> {
    if let Ok(integer) = text.parse() {
        return Ok(integer);
    }
    if text.ends_with('%') {
        let value = to_15_digits(parse_float(text, true)?);
        let is_whole = value.fract() == 0.0 && value.abs() < ROUNDED_FROM;
        return if is_whole { Ok(value as i128) } else { Err(not_a("whole number", text)) };
    }
    if is_scientific(text) {
        let shown =
            text.bytes().take_while(|it| !it.eq_ignore_ascii_case(&b'e')).filter(u8::is_ascii_digit).count();
        let integer = parse_integer(&exact_text(parse_float(text, false)?).map_err(|_| rounded(text))?)?;
        return if integer.unsigned_abs().to_string().len() <= shown {
            Ok(integer)
        } else {
            Err(rounded(text))
        };
    }
    let plain = without_grouping(text, true)?;
    let (whole, fraction) = plain.split_once('.').unwrap_or((&plain, ""));
    let integer = whole.parse().ok().filter(|_| fraction.bytes().all(|digit| digit == b'0'));
    integer.ok_or_else(|| not_a("whole number", text))
}

pub(super) fn parse_float(text: &str, point_may_group: bool) -> Result<f64, String> {
    let (digits, divisor) = text.strip_suffix('%').map_or((text, 1.0), |digits| (digits.trim_end(), 100.0));
    let value = without_grouping(digits, point_may_group)?.parse::<f64>().ok().filter(|it| it.is_finite());
    value.map(|value| value / divisor).ok_or_else(|| not_a("number", text))
}

pub(crate) fn has_decimal_comma(text: &str) -> bool {
    text.rfind(',') > text.rfind('.') && text.matches(',').count() == 1 && parse_float(text, false).is_ok()
}

/// Removes the separators of thousands, and makes a decimal comma a point. Other text stays invalid.
fn without_grouping(text: &str, point_may_group: bool) -> Result<String, String> {
    let text = &without_currency(&String::from_iter(text.chars().map(half_width)));
    let unsigned = text.strip_prefix(['-', '−', '+']).unwrap_or(text);
    let sign = if text.starts_with(['-', '−']) { "-" } else { "+" };
    for separator in [',', '.', ' ', '\u{a0}', '\u{202f}', '\'', '’', '_'] {
        let is_decimal_mark = |mark| mark != separator && matches!(mark, ',' | '.');
        let (whole, fraction) = unsigned.split_once(is_decimal_mark).unwrap_or((unsigned, ""));
        let Some((first, rest)) = whole.split_once(separator) else { continue };
        let is_grouped = is_digits(first)
            && first.len() <= 3
            && !first.starts_with('0')
            && rest.split(separator).all(|group| group.len() == 3 && is_digits(group));
        let could_be_decimal = rest.len() == 3 && fraction.is_empty();
        match separator {
            _ if !is_grouped => {}
            '.' if could_be_decimal && !point_may_group => {}
            ',' | '.' if could_be_decimal => {
                return Err(format!(
                    "{} is ambiguous: \"{separator}\" could separate thousands or decimals; write {first}{rest} or {first}.{rest}0",
                    quoted(text)
                ));
            }
            _ => return Ok(format!("{sign}{}.{fraction}", whole.replace(separator, ""))),
        }
    }
    Ok(format!("{sign}{}", unsigned.replace(',', ".")))
}

/// Turns `$5` and `5 €` into `5`, and the accountants' `($5)` into `-5`.
fn without_currency(text: &str) -> String {
    let is_padding = |letter: char| letter.is_whitespace() || "$€£¥￥₩₽₹".contains(letter);
    let text = text.trim_matches(is_padding);
    let enclosed = text.strip_prefix('(').and_then(|it| it.strip_suffix(')'));
    match enclosed.or_else(|| text.strip_prefix(['-', '−'])) {
        Some(digits) => format!("-{}", digits.trim_matches(is_padding)),
        None => text.to_owned(),
    }
}

/// Chinese and Japanese input methods type the full-width forms of ASCII.
fn half_width(letter: char) -> char {
    if ('！'..='～').contains(&letter) { char::from((letter as u32 - 0xfee0) as u8) } else { letter }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn not_a(what: &str, text: &str) -> String {
    let parts: Vec<_> = text.split(['-', '/', '.']).collect();
    let is_date =
        parts.len() == 3 && parts.iter().all(|it| is_digits(it)) && parts.iter().any(|it| it.len() == 4);
    if is_date || is_short_date(text) {
        turned_into_date(text)
    } else {
        format!("{} is not a {what}", quoted(text))
    }
}
