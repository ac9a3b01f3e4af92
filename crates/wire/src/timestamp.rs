//! Points in time as RFC 3339 text in UTC, from 1970 to the end of 9999, as in a ban's notice and in replies
//! to operators. Other time zones are not supported.
//!
//! It uses jiff's civil time, because jiff's `Timestamp` ends 26 hours earlier, and the last second of 9999
//! commonly stands for "never".

use std::time::Duration;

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

/// Returns whether the text is such a time. Its seconds may have a fraction, a space may replace the `T`, and
/// the zone may be `+00:00` or absent.
pub fn is_valid(text: &str) -> bool {
    let text = text.strip_suffix('Z').or_else(|| text.strip_suffix("+00:00")).unwrap_or(text);
    let (civil, fraction) = text.split_once('.').unwrap_or((text, ""));

    // jiff alone would accept a bare date, and ignore an offset.
    let shape = civil.replace(|it: char| it.is_ascii_digit(), "0");
    matches!(&*shape, "0000-00-00T00:00:00" | "0000-00-00 00:00:00")
        && fraction.bytes().all(|it| it.is_ascii_digit())
        && civil.parse().is_ok_and(|time: DateTime| time >= EPOCH)
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn only_whole_times_in_utc_are_valid() {
        for (text, expected) in [
            ("1970-01-01T00:00:00Z", true),
            ("2030-01-02T03:04:05+00:00", true),
            ("2030-01-02T03:04:05.1234567891Z", true),
            ("2030-01-02 03:04:05", true),
            ("2016-12-31T23:59:60Z", true),
            ("9999-12-31T23:59:59Z", true),
            ("1969-12-31T23:59:59Z", false),
            ("2030-02-29T00:00:00Z", false),
            ("2030-01-02T03:04:05+08:00", false),
            ("2030-01-02T03:04Z", false),
            ("2030-01-02", false),
            ("5", false),
        ] {
            assert_eq!(is_valid(text), expected, "{text}");
        }
    }
}
