//! Points in time and durations. A duration has the syntax of the configuration files.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::AmbiguousOffset;
use serde_json::Value;

use super::Locale;
use crate::problem::quoted;

/// The other spellings that cannot be mistaken, after `/` has become `-`.
const DATES: [&str; 8] =
    ["%Y-%m-%d", "%Y.%m.%d", "%Y年%m月%d日", "%d-%b-%Y", "%d %b %Y", "%d %B %Y", "%b %d, %Y", "%B %d, %Y"];
const TIMES: [&str; 5] = ["", " %H:%M", " %H:%M:%S%.f", " %I:%M %p", " %I:%M:%S %p"];
/// The end of the year 9999 in any zone, in Unix seconds.
const SECONDS_MAX: i128 = 253_402_300_800 + 86_400;

pub(super) fn duration(text: &str) -> Result<Value, String> {
    check_duration_unit(text)?;

    let duration = base::duration::parse(&text.to_lowercase()).map_err(|error| match error {
        base::duration::Invalid::Range => {
            format!("{} is too long or too precise for a duration", quoted(text))
        }
        base::duration::Invalid::Syntax => {
            format!("{} is not a duration with a unit, such as 90s or 2h 30m", quoted(text))
        }
    })?;
    Ok(base::duration::format(duration).into())
}

/// Checks the units of a duration.
///
/// # Errors
///
/// Refuses `M`, which the syntax reads as months and the configuration as minutes.
pub fn check_duration_unit(text: &str) -> Result<(), String> {
    if text.split(|it: char| !it.is_alphabetic()).any(|unit| unit == "M") {
        return Err(format!("the unit M in {} can mean minutes or months; write m or months", quoted(text)));
    }
    Ok(())
}

pub(super) fn point(text: &str, locale: &Locale) -> Result<Value, String> {
    if let Some(time) = with_zone(text) {
        return Ok(time.to_string().into());
    }
    let shown = quoted(text);
    let Some(local) = local(text) else {
        if has_form_of_time(text) {
            return Err(format!(
                "{shown} has a year outside 1900 to 9999, or a day, time or offset that does not exist"
            ));
        }
        return Err(format!("{shown} is not a time with the year first, such as 2030-01-31 18:00+08:00"));
    };
    let Some(zone) = &locale.time_zone else {
        return Err(format!(
            "{shown} has no time zone; add an offset such as +08:00, or set game.data.time_zone"
        ));
    };

    let AmbiguousOffset::Unambiguous { offset } = zone.to_ambiguous_timestamp(local).offset() else {
        return Err(format!("a change of the clocks skips or repeats {shown}; add an offset such as +01:00"));
    };
    Ok(offset.to_timestamp(local).unwrap_or_else(|_| latest()).to_string().into())
}

pub(super) fn from_seconds(seconds: i128) -> Option<Value> {
    let seconds = i64::try_from(seconds).ok().filter(|_| seconds <= SECONDS_MAX)?;
    Some(Timestamp::from_second(seconds.min(latest().as_second())).ok()?.to_string().into())
}

/// The stored form ends 26 hours before the year 9999 does. Its last second stands for the rest, which means "no end".
fn latest() -> Timestamp {
    Timestamp::constant(Timestamp::MAX.as_second(), 0)
}

fn with_zone(text: &str) -> Option<Timestamp> {
    text.parse().ok().or_else(|| {
        let (time, offset) = match ["Z", "UTC", "GMT"].iter().find_map(|zone| text.strip_suffix(zone)) {
            Some(time) => (time, "Z"),
            None => text.split_at(text.rfind(['+', '-']).filter(|at| text[..*at].contains(':'))?),
        };
        let local = local(time.trim_end())?;
        let is_offset = format!("2001-01-01T00:00{offset}").parse::<Timestamp>().is_ok();
        is_offset.then(|| format!("{local}{offset}").parse().unwrap_or_else(|_| latest()))
    })
}

/// Returns whether the text would be a time with other numbers.
fn has_form_of_time(text: &str) -> bool {
    let runs = text.as_bytes().chunk_by(|one, other| one.is_ascii_digit() == other.is_ascii_digit());
    let valid = runs.flat_map(|run| match run {
        [b'0'..=b'9', _, _, _, ..] => b"2001",
        [b'0'..=b'9', ..] => &b"01"[..],
        other => other,
    });
    String::from_utf8(valid.copied().collect())
        .is_ok_and(|it| with_zone(&it).is_some() || local(&it).is_some())
}

fn local(text: &str) -> Option<DateTime> {
    // The parser would ignore a time zone in brackets.
    let iso = text.parse::<DateTime>().ok().filter(|_| !text.contains('['));
    let is_plausible = |time: &DateTime| time.year() >= 1900;
    iso.filter(is_plausible).or_else(|| {
        let text = text.replace('/', "-");
        let formats = DATES.iter().flat_map(|date| TIMES.map(|time| format!("{date}{time}")));
        formats.filter_map(|format| DateTime::strptime(format, &text).ok()).find(is_plausible)
    })
}
