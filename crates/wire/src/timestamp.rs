//! Points in time as RFC 3339 text in UTC, from 1970 to the end of 9999, as in a ban's notice and in replies
//! to operators. Other time zones are not supported.
//!
//! It uses jiff's civil time, because jiff's `Timestamp` ends 26 hours earlier, and the last second of 9999
//! commonly stands for "never".

use std::time::{Duration, SystemTime};

use jiff::civil::DateTime;

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// Returns a text such as `2030-01-02T03:04:05Z`. A time after the year 9999 is printed as that year's end.
pub fn format_seconds(unix_s: u64) -> String {
    format!("{:.0}Z", EPOCH.saturating_add(Duration::from_secs(unix_s)))
}

/// Like [`format_seconds`], with three decimals: `2030-01-02T03:04:05.678Z`.
pub fn format_millis(unix_ms: u64) -> String {
    format!("{:.3}Z", EPOCH.saturating_add(Duration::from_millis(unix_ms)))
}

/// Reads a time that ends in `Z` or `+00:00`. Its seconds may have a fraction.
pub fn parse(text: &str) -> Option<SystemTime> {
    parse_civil(without_zone(text)?, "dddd-dd-ddTdd:dd:dd")
}

/// Like [`parse`], but the zone is optional, and a space may replace the `T`.
pub fn parse_lenient(text: &str) -> Option<SystemTime> {
    let text = without_zone(text).unwrap_or(text);
    parse_civil(text, "dddd-dd-ddTdd:dd:dd").or_else(|| parse_civil(text, "dddd-dd-dd dd:dd:dd"))
}

fn without_zone(text: &str) -> Option<&str> {
    text.strip_suffix('Z').or_else(|| text.strip_suffix("+00:00"))
}

/// `shape` has a `d` for each digit. Without it, jiff would accept a bare date, and ignore an offset.
fn parse_civil(text: &str, shape: &str) -> Option<SystemTime> {
    let (civil, fraction) = text.split_once('.').unwrap_or((text, ""));
    let has_shape = civil.chars().map(|it| if it.is_ascii_digit() { 'd' } else { it }).eq(shape.chars());
    if !has_shape || !fraction.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }

    let time: DateTime = format!("{civil}.{fraction:0<9.9}").parse().ok()?;
    SystemTime::UNIX_EPOCH.checked_add(time.duration_since(EPOCH).try_into().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(unix_s: u64, nanos: u32) -> Option<SystemTime> {
        Some(SystemTime::UNIX_EPOCH + Duration::new(unix_s, nanos))
    }

    #[test]
    fn times_are_printed_up_to_the_end_of_9999() {
        assert_eq!(format_seconds(0), "1970-01-01T00:00:00Z");
        assert_eq!(format_seconds(1_893_553_445), "2030-01-02T03:04:05Z");
        assert_eq!(format_seconds(253_402_300_799), "9999-12-31T23:59:59Z");
        assert_eq!(format_seconds(u64::MAX), "9999-12-31T23:59:59Z");
        assert_eq!(format_millis(1_893_553_445_000), "2030-01-02T03:04:05.000Z");
        assert_eq!(format_millis(1_893_553_445_067), "2030-01-02T03:04:05.067Z");
        assert_eq!(format_millis(u64::MAX), "9999-12-31T23:59:59.999Z");
    }

    #[test]
    fn texts_keep_their_values() {
        for (text, time) in [
            ("1970-01-01T00:00:00Z", at(0, 0)),
            ("2030-01-02T03:04:05+00:00", at(1_893_553_445, 0)),
            ("2030-01-02T03:04:05.25Z", at(1_893_553_445, 250_000_000)),
            ("2030-01-02T03:04:05.1234567891Z", at(1_893_553_445, 123_456_789)),
            ("2016-12-31T23:59:60Z", at(1_483_228_799, 0)),
            ("9999-12-31T23:59:59Z", at(253_402_300_799, 0)),
            ("1969-12-31T23:59:59Z", None),
            ("2030-02-29T00:00:00Z", None),
            ("2030-01-02T03:04:05+08:00", None),
            ("2030-01-02T03:04Z", None),
            ("2030-01-02", None),
            ("5", None),
        ] {
            assert_eq!(parse(text), time, "{text}");
            assert_eq!(parse_lenient(text), time, "{text}");
        }
    }

    #[test]
    fn only_lenient_parsing_needs_no_t_or_zone() {
        for text in ["2030-01-02T03:04:05", "2030-01-02 03:04:05", "2030-01-02 03:04:05Z"] {
            assert_eq!(parse(text), None, "{text}");
            assert_eq!(parse_lenient(text), at(1_893_553_445, 0), "{text}");
        }
    }
}
