//! The rules and columns that the kit's data tables share.

use std::collections::BTreeSet;
use std::time::SystemTime;

use linkstead::data::{Check, Data, Row, Schema};
use ring::digest::{Context, SHA256};

use super::part::Kit;
use super::unix_ms;

const PART_LIST: &str = "part_list";
pub(crate) const ID_BYTES_MAX: usize = 64;
/// The end of a window that has none.
pub(crate) const NEVER: u64 = u64::MAX;

/// The columns `from` and `until`, in Unix milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Window {
    pub start: u64,
    /// Excluded.
    pub end: u64,
}

impl Window {
    pub const ALWAYS: Self = Self { start: 0, end: NEVER };

    pub fn new(from: Option<SystemTime>, until: Option<SystemTime>) -> Self {
        Self { start: from.map_or(0, unix_ms), end: until.map_or(NEVER, unix_ms) }
    }

    pub fn contains(self, time: u64) -> bool {
        (self.start..self.end).contains(&time)
    }

    pub fn intersection(self, other: Self) -> Self {
        Self { start: self.start.max(other.start), end: self.end.min(other.end) }
    }

    /// Returns the window itself, or the time before or after it, whichever contains `time`.
    pub fn part_at(self, time: u64) -> Self {
        match time {
            _ if time < self.start => Self { start: 0, end: self.start },
            _ if time < self.end => self,
            _ => Self { start: self.end, end: NEVER },
        }
    }

    /// Returns the end as messages have it.
    pub fn end_or_zero(self) -> u64 {
        if self.end == NEVER { 0 } else { self.end }
    }

    pub fn check(self, check: &mut Check<'_>) {
        check.require(self.start < self.end, "until", "the end must be after the start");
    }
}

/// Returns whether a text can be part of a counter's name, a condition and a path.
pub(crate) fn is_name(text: &str) -> bool {
    !text.is_empty()
        && !text.contains(|it: char| it.is_whitespace() || it.is_control() || "<>=!/|;,".contains(it))
}

pub(crate) fn check_id(check: &mut Check<'_>, column: &str, id: &str) {
    let is_valid = is_name(id) && id.len() <= ID_BYTES_MAX;
    check.require(is_valid, column, "an id has at most 64 bytes, and no space or any of < > = ! / | ; ,");
}

/// In the context of the rules unless they check a stored bundle.
pub(crate) struct FromFiles;

pub(crate) fn is_from_files(check: &Check<'_>) -> bool {
    check.context::<FromFiles>().next().is_some()
}

/// The names of the game's parts, in the context of the rules.
struct Parts(BTreeSet<&'static str>);

/// Lets the rules call [`lacks_part`].
pub(crate) fn list_parts(kit: Kit) -> Kit {
    if kit.has(PART_LIST) { kit } else { kit.option(PART_LIST).last_step(add_part_list) }
}

fn add_part_list(kit: Kit) -> Kit {
    // Another last step may enable a part.
    if !kit.last_steps.is_empty() {
        return kit.last_step(add_part_list);
    }

    let parts = Parts(kit.registry.names.clone());
    kit.step(|builder| builder.extend_data(Schema::new().context(parts)))
}

/// Returns false for a stored bundle.
pub(crate) fn lacks_part(check: &Check<'_>, name: &str) -> bool {
    check.context::<Parts>().next().is_some_and(|parts| !parts.0.contains(name))
}

/// The rule for a column and its audience, from the part that defines audiences.
pub(crate) struct AudienceRule(pub fn(&mut Check<'_>, &str, &str));

/// Checks the column `audience`.
pub(crate) fn check_audience(check: &mut Check<'_>, audience: Option<&str>) {
    let Some(audience) = audience else { return };
    match check.context::<AudienceRule>().next() {
        Some(rule) => rule.0(check, "audience", audience),
        None => {
            check.require(!is_from_files(check), "audience", "an audience needs the kit's part `segments`")
        }
    }
}

/// A counter that a client's unverified reports advance, unless their allowance accepts rewards.
pub(crate) struct Unverifiable(pub String);

/// The most that a client's reports add to a counter in one day of UTC.
pub(crate) struct DailyLimit {
    pub counter: String,
    pub amount: u64,
}

/// Warns if a client can advance the counter by a lie. `effect` is the gain, such as "earns this reward".
pub(crate) fn warn_if_unverifiable(check: &mut Check<'_>, column: &str, counter: &str, effect: &str) {
    let is_unverifiable = check.context::<Unverifiable>().any(|it| it.0 == counter);
    check.warn_unless(
        !is_unverifiable,
        column,
        format_args!(
            "a client that lies advances {counter:?} and {effect}; use a counter that only the server advances, or set \
             accept_rewards in the allowance"
        ),
    );
}

/// A rule for the tables as a whole. Only rows have rules, so it runs with the first row of `assets`.
pub(crate) struct DataRule(pub fn(&mut Check<'_>));

/// The prefix of the counters that end with an ID in a part's table, and whether the table has an ID.
pub(crate) struct CounterSubjects(pub &'static str, pub fn(&Data, &str) -> bool);

/// Returns whether draws probably reach a loot table only through another one.
pub(crate) struct NestedOnly(pub fn(&Data, &str) -> bool);

/// Reports the first row beyond a table's limit.
pub(crate) fn check_row_count<R: Row>(check: &mut Check<'_>, row: &R, rows_max: usize) {
    let is_beyond = check.data().rows::<R>().get(rows_max).is_some_and(|first| first.key() == row.key());
    check.require(!is_beyond, "", format_args!("the table {} has at most {rows_max} rows", R::TABLE));
}

/// Returns the start of the SHA-256 of the parts, each after its length. Variants and draws follow from it, so it must
/// never change.
pub(crate) fn hash(parts: &[&[u8]]) -> u64 {
    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(&(part.len() as u32).to_be_bytes());
        context.update(part);
    }
    context.finish().as_ref().iter().take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}

/// Selects a position by a uniform number, in proportion to the weights. Returns `None` if all are 0.
pub(crate) fn pick(mut weights: impl Iterator<Item = u32> + Clone, number: u64) -> Option<usize> {
    let total: u128 = weights.clone().map(u128::from).sum();
    let point = (u128::from(number) * total) >> 64;

    let mut sum = 0;
    weights.position(|weight| {
        sum += u128::from(weight);
        point < sum
    })
}
