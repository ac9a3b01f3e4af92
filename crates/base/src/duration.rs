//! The text form of a duration, in configuration files, flags and game data: `200ms`, `1.5s`, `1h 30m`, `7d`.
//!
//! Every unit has a fixed length, so no calendar is involved. jiff's format cannot serve here: it lacks `M`,
//! requires descending units, allows no fraction of a day, and needs a date to measure a month.

use std::time::Duration;

/// A text that [`parse`] refuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("expected a duration with a unit, such as 90s, 2h 30m or 7d")]
    Syntax,
    #[error("the duration is too long, or more precise than a nanosecond")]
    Range,
}

const MICROSECOND: u128 = 1_000;
const MILLISECOND: u128 = 1_000 * MICROSECOND;
const SECOND: u128 = 1_000 * MILLISECOND;
const MINUTE: u128 = 60 * SECOND;
const HOUR: u128 = 60 * MINUTE;
const DAY: u128 = 24 * HOUR;
/// 30.44 days.
const MONTH: u128 = 2_630_016 * SECOND;
/// 365.25 days.
const YEAR: u128 = 31_557_600 * SECOND;

/// Returns the sum of the text's terms, each a decimal number and a unit. Only `0` needs no unit.
///
/// # Errors
///
/// Fails on any other text, and on a value that a `Duration` cannot hold exactly.
pub fn parse(text: &str) -> Result<Duration, Invalid> {
    if text == "0" {
        return Ok(Duration::ZERO);
    }

    let mut total = Duration::ZERO;
    let mut rest = text;
    loop {
        let (number, tail) = rest.split_at(rest.find(char::is_alphabetic).ok_or(Invalid::Syntax)?);
        let (unit, tail) = tail.split_at(tail.find(|it: char| !it.is_alphabetic()).unwrap_or(tail.len()));
        total = total.checked_add(term(number, unit_nanos(unit)?)?).ok_or(Invalid::Range)?;

        rest = tail.trim_start();
        if rest.is_empty() {
            return Ok(total);
        }
    }
}

fn unit_nanos(unit: &str) -> Result<u128, Invalid> {
    Ok(match unit {
        "ns" | "nsec" | "nanos" => 1,
        "us" | "µs" | "usec" => MICROSECOND,
        "ms" | "msec" | "millis" => MILLISECOND,
        "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
        "m" | "min" | "mins" | "minute" | "minutes" => MINUTE,
        "h" | "hr" | "hrs" | "hour" | "hours" => HOUR,
        "d" | "day" | "days" => DAY,
        "w" | "wk" | "wks" | "week" | "weeks" => 7 * DAY,
        "M" | "month" | "months" => MONTH,
        "y" | "yr" | "yrs" | "year" | "years" => YEAR,
        _ => return Err(Invalid::Syntax),
    })
}

/// Multiplies a unit by a decimal number, in which spaces may group the digits.
fn term(number: &str, unit_nanos: u128) -> Result<Duration, Invalid> {
    let number = number.replace(char::is_whitespace, "");
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, "0"));
    let whole_nanos = u128::from(digits(whole)?) * unit_nanos;

    let scaled = u128::from(digits(fraction)?) * unit_nanos;
    let scale = u32::try_from(fraction.len()).ok().and_then(|places| 10_u128.checked_pow(places));
    let scale = scale.filter(|scale| scaled.is_multiple_of(*scale)).ok_or(Invalid::Range)?;

    let nanos = whole_nanos + scaled / scale;
    if nanos > Duration::MAX.as_nanos() {
        return Err(Invalid::Range);
    }
    Ok(Duration::from_nanos_u128(nanos))
}

fn digits(text: &str) -> Result<u64, Invalid> {
    if text.is_empty() || !text.bytes().all(|it| it.is_ascii_digit()) {
        return Err(Invalid::Syntax);
    }
    text.parse().map_err(|_| Invalid::Range)
}

/// Returns the exact text of a duration, such as `2days 1h 500ms`.
///
/// The spelling is fixed: it is part of the hash of published game data, and other builds parse it.
pub fn format(duration: Duration) -> String {
    if duration.is_zero() {
        return "0s".to_owned();
    }

    let units = [
        (YEAR, "year", "years"),
        (MONTH, "month", "months"),
        (DAY, "day", "days"),
        (HOUR, "h", "h"),
        (MINUTE, "m", "m"),
        (SECOND, "s", "s"),
        (MILLISECOND, "ms", "ms"),
        (MICROSECOND, "us", "us"),
        (1, "ns", "ns"),
    ];
    let mut rest = duration.as_nanos();
    let mut terms = Vec::new();
    for (nanos, singular, plural) in units {
        match rest / nanos {
            0 => {}
            1 => terms.push(format!("1{singular}")),
            count => terms.push(format!("{count}{plural}")),
        }
        rest %= nanos;
    }
    terms.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A text, its seconds and nanoseconds, and its printed form, all as in release 0.1.3.
    const CASES: &[(&str, u64, u32, &str)] = &[
        ("0", 0, 0, "0s"),
        ("0d", 0, 0, "0s"),
        ("1ns 2nsec 3nanos", 0, 6, "6ns"),
        ("1us 2µs 3usec", 0, 6_000, "6us"),
        ("1ms 2msec 3millis", 0, 6_000_000, "6ms"),
        ("1s 2sec 3secs 4second 5seconds", 15, 0, "15s"),
        ("1m 2min 3mins 4minute 5minutes", 900, 0, "15m"),
        ("1h 2hr 3hrs 4hour 5hours", 54_000, 0, "15h"),
        ("1d 2day 3days", 518_400, 0, "6days"),
        ("1w 2wk 3wks 4week 5weeks", 9_072_000, 0, "3months 13days 16h 19m 12s"),
        ("1M 2month 3months", 15_780_096, 0, "6months"),
        ("1y 2yr 3yrs 4year 5years", 473_364_000, 0, "15years"),
        ("24h", 86_400, 0, "1day"),
        ("7d", 604_800, 0, "7days"),
        ("2weeks", 1_209_600, 0, "14days"),
        ("1M", 2_630_016, 0, "1month"),
        ("1y", 31_557_600, 0, "1year"),
        ("365d", 31_536_000, 0, "11months 30days 3h 50m 24s"),
        ("1h 30m", 5_400, 0, "1h 30m"),
        ("30m1h", 5_400, 0, "1h 30m"),
        (" 1 000 ms\t", 1, 0, "1s"),
        ("007s", 7, 0, "7s"),
        ("1.5s", 1, 500_000_000, "1s 500ms"),
        ("1.001002003s", 1, 1_002_003, "1s 1ms 2us 3ns"),
        ("1.5d 0.25h", 130_500, 0, "1day 12h 15m"),
        ("0.5M", 1_315_008, 0, "15days 5h 16m 48s"),
        ("18446744073709551615s", u64::MAX, 0, "584542046090years 7months 15days 17h 5m 3s"),
    ];

    #[test]
    fn texts_keep_their_values_and_printed_forms() {
        for &(text, seconds, nanos, printed) in CASES {
            let duration = Duration::new(seconds, nanos);
            assert_eq!(parse(text), Ok(duration), "{text}");
            assert_eq!(format(duration), printed, "{text}");
            assert_eq!(parse(printed), Ok(duration), "{printed}");
        }
    }

    #[test]
    fn malformed_texts_are_refused() {
        let texts = [
            "", " ", "5", "00", "s", "1h 30", "1m s", "-1s", "+1s", "1.s", ".5s", "1.2.3s", "1h, 2m", "1S",
            "1秒",
        ];
        for text in texts {
            assert_eq!(parse(text), Err(Invalid::Syntax), "{text}");
        }
    }

    #[test]
    fn values_out_of_range_are_refused() {
        let tiny = format!("0.{}1s", "0".repeat(50));
        for text in ["18446744073709551616s", "18446744073709551615s 1s", "584542046091y", "0.5ns", &tiny] {
            assert_eq!(parse(text), Err(Invalid::Range), "{text}");
        }
    }
}
