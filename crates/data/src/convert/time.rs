//! Points in time and durations. A duration has the syntax of the configuration files.

use jiff::civil::DateTime;
use serde_json::Value;

use super::Locale;
use crate::problem::quoted;

/// The other spellings that cannot be mistaken, after `/` has become `-`.
const DATES: [&str; 8] =
    ["%Y-%m-%d", "%Y.%m.%d", "%Y年%m月%d日", "%d-%b-%Y", "%d %b %Y", "%d %B %Y", "%b %d, %Y", "%B %d, %Y"];
const TIMES: [&str; 5] = ["", " %H:%M", " %H:%M:%S%.f", " %I:%M %p", " %I:%M:%S %p"];

pub(super) fn duration(text: &str) -> Result<Value, String> {
    let duration = humantime::parse_duration(text)
        .map_err(|_| format!("{} is not a duration with a unit, such as 90s or 2h 30m", quoted(text)))?;
    Ok(humantime::format_duration(duration).to_string().into())
}

pub(super) fn point(text: &str, locale: &Locale) -> Result<Value, String> {
    if let Some(time) = with_zone(text) {
        return Ok(time.to_string().into());
    }
    let shown = quoted(text);
    let Some(local) = local(text) else {
        return Err(format!("{shown} is not a time with the year first, such as 2030-01-31 18:00+08:00"));
    };
    let Some(zone) = &locale.time_zone else {
        return Err(format!(
            "{shown} has no time zone; add an offset such as +08:00, or set game.data.time_zone"
        ));
    };

    let time = zone.to_ambiguous_timestamp(local).unambiguous();
    time.map(|time| time.to_string().into())
        .map_err(|_| format!("a change of the clocks skips or repeats {shown}; add an offset such as +01:00"))
}

fn with_zone(text: &str) -> Option<jiff::Timestamp> {
    text.parse().ok().or_else(|| {
        let (time, offset) = match ["Z", "UTC", "GMT"].iter().find_map(|zone| text.strip_suffix(zone)) {
            Some(time) => (time, "Z"),
            None => text.split_at(text.rfind(['+', '-']).filter(|at| text[..*at].contains(':'))?),
        };
        format!("{}{offset}", local(time.trim_end())?).parse().ok()
    })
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
