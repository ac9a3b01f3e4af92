//! Parses a segment's condition, such as `wins >= 10 and age < 7d or purchases > 0`.

use std::cmp::Ordering::{self, Equal, Greater, Less};
use std::time::Duration;

use linkstead::identifiers::AppVersion;
use linkstead::settings::Time;

use crate::common::millis;

const BYTES_MAX: usize = 1_024;
/// Each with the orderings that satisfy it. An operator precedes those that are a part of it.
const OPERATORS: [(&str, &[Ordering]); 11] = [
    (">=", &[Greater, Equal]),
    ("≥", &[Greater, Equal]),
    ("<=", &[Less, Equal]),
    ("≤", &[Less, Equal]),
    ("!=", &[Less, Greater]),
    ("<>", &[Less, Greater]),
    ("≠", &[Less, Greater]),
    ("==", &[Equal]),
    ("=", &[Equal]),
    (">", &[Greater]),
    ("<", &[Less]),
];

/// Holds if all comparisons of any one alternative do.
#[derive(Default)]
pub(super) struct Condition {
    pub alternatives: Vec<Vec<Comparison>>,
}

pub(super) struct Comparison {
    pub text: String,
    pub fact: Fact,
    pub bound: u64,
    orderings: &'static [Ordering],
}

pub(super) enum Fact {
    /// In milliseconds.
    Age,
    Purchases,
    Version,
    Counter(String),
}

impl Condition {
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > BYTES_MAX || text.contains(['(', ')']) {
            return Err(format!(
                "use at most {BYTES_MAX} bytes and no parentheses; `and` binds tighter than `or`"
            ));
        }

        let words: Vec<_> = text.split_whitespace().collect();
        let alternatives = words.split(|it| it.eq_ignore_ascii_case("or") || *it == "||").map(|words| {
            let comparisons = words.split(|it| it.eq_ignore_ascii_case("and") || *it == "&&");
            comparisons.map(|words| Comparison::parse(words.join(" "))).collect()
        });
        Ok(Self { alternatives: alternatives.collect::<Result<_, _>>()? })
    }

    pub fn counters(&self) -> impl Iterator<Item = &String> {
        let facts = self.alternatives.iter().flatten().map(|comparison| &comparison.fact);
        facts.filter_map(|fact| if let Fact::Counter(name) = fact { Some(name) } else { None })
    }
}

impl Comparison {
    fn parse(text: String) -> Result<Self, String> {
        let found =
            OPERATORS.iter().find_map(|(operator, orderings)| Some((text.split_once(operator)?, *orderings)));
        let Some(((name, bound), orderings)) = found.filter(|((_, bound), _)| !bound.trim().is_empty())
        else {
            return Err(format!("{text:?} is no comparison; write such as wins >= 10"));
        };

        let fact = match name.trim().to_lowercase().as_str() {
            "age" => Fact::Age,
            "purchases" => Fact::Purchases,
            "version" => Fact::Version,
            _ => Fact::Counter(name.trim().to_owned()),
        };
        if matches!(fact, Fact::Age) && orderings.contains(&Less) == orderings.contains(&Greater) {
            return Err(format!("{text:?}: an age is exact to the millisecond, so compare it with < or >="));
        }

        let bound = fact.parse_value(bound.trim());
        let bound = bound
            .map_err(|kind| format!("{text:?} must end with {kind}; join comparisons with `and` or `or`"))?;
        Ok(Self { text, fact, bound, orderings })
    }

    pub fn holds(&self, value: u64) -> bool {
        self.orderings.contains(&value.cmp(&self.bound))
    }
}

impl Fact {
    fn parse_value(&self, text: &str) -> Result<u64, &'static str> {
        match self {
            Self::Age => text.parse().map(|time: Time| millis(time.0)).map_err(|_| "a time such as 7d"),
            Self::Version => {
                text.parse().map(|version: AppVersion| version.0).map_err(|_| "a version such as 1.2")
            }
            Self::Purchases | Self::Counter(_) => text.parse().map_err(|_| "a whole number such as 1000"),
        }
    }

    pub fn show(&self, value: u64) -> String {
        match self {
            Self::Age => Time(Duration::from_secs(value / 1_000)).to_string(),
            Self::Version => AppVersion(value).to_string(),
            Self::Purchases | Self::Counter(_) => value.to_string(),
        }
    }
}
