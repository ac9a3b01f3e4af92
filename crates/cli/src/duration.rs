//! Durations on the command line.

use std::time::Duration;

use node::config::Time;

const MAX: Duration = Duration::from_secs(24 * 3_600);

/// Reads a duration with a unit, or seconds.
pub fn parse(given: &str) -> Result<Duration, String> {
    let parsed = given.parse().map(Duration::from_secs).or_else(|_| given.parse::<Time>().map(|time| time.0));
    match parsed.map_err(|error| error.to_string())? {
        duration if duration > MAX => Err("the limit is 24h".to_owned()),
        duration => Ok(duration),
    }
}

/// Reads the same forms as whole seconds. A plain number has no limit.
pub fn seconds(given: &str) -> Result<u64, String> {
    given.parse().or_else(|_| Ok(parse(given)?.as_secs_f64().ceil() as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_has_a_unit_or_is_seconds() {
        assert_eq!(parse("30"), Ok(Duration::from_secs(30)));
        assert_eq!(parse("1500ms"), Ok(Duration::from_millis(1_500)));
        assert!(parse("soon").is_err());
        assert_eq!(parse("18446744073709551615"), Err("the limit is 24h".to_owned()));
        assert_eq!(["2m", "1500ms", "100000"].map(seconds), [Ok(120), Ok(2), Ok(100_000)]);
    }
}
