//! The tables `segments`, `experiments` and `overrides`, and their rules.

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use linkstead::data::private::{Kind, check_duration_unit};
use linkstead::data::{Check, Data, Field, ItemCount, Row, Section};

use super::condition::{Condition, Fact};
use crate::common::rows::{
    Window, check_id, check_row_count, is_from_files, lacks_part, warn_if_unverifiable,
};
use crate::counters::actions::check_name;

const SEGMENTS_MAX: usize = 200;
pub(super) const EXPERIMENTS_MAX: usize = 32;
const VARIANTS_MAX: usize = 8;
const OVERRIDES_MAX: usize = 1_000;
const VALUE_BYTES_MAX: usize = 4_096;

/// A row of the table `segments`. The game's own tables can refer to it with `#[row(references = SegmentRow)]`.
#[derive(Row)]
#[row(table = "segments", check = check_segment)]
#[non_exhaustive]
pub struct SegmentRow {
    /// The segment's name.
    #[row(key)]
    pub id: String,
    condition: String,
}

/// A row of the table `experiments`. The game's own tables can refer to it with `#[row(references = ExperimentRow)]`.
#[derive(Row)]
#[row(table = "experiments", check = check_experiment)]
#[non_exhaustive]
pub struct ExperimentRow {
    /// The experiment's name.
    #[row(key)]
    pub id: String,
    pub(super) version: u32,
    pub(super) salt: Option<String>,
    #[row(references = SegmentRow)]
    pub(super) segment: Option<String>,
    /// The part of the segment that takes part.
    pub(super) share: f64,
    /// Each with its weight.
    pub(super) variants: Vec<ItemCount>,
    pub(super) from: Option<SystemTime>,
    pub(super) until: Option<SystemTime>,
    /// A player takes part in at most one running experiment of a layer.
    pub(super) layer: Option<String>,
}

#[derive(Row)]
#[row(table = "overrides", check = check_override)]
pub(super) struct OverrideRow {
    /// A section and a key, such as `game.event.pack_price`.
    #[row(key)]
    pub setting: String,
    #[row(key)]
    pub audience: String,
    pub value: Literal,
    pub priority: Option<i32>,
}

/// The text of a setting's value. A number has all its digits, whatever its cell displays.
pub(super) struct Literal(String);

impl Field for Literal {
    const KIND: Kind = Kind::Literal;

    fn from_value(value: &serde_json::Value) -> Option<Self> {
        String::from_value(value).map(Self)
    }
}

impl std::ops::Deref for Literal {
    type Target = String;

    fn deref(&self) -> &String {
        &self.0
    }
}

impl ExperimentRow {
    pub(super) fn has_variant(&self, name: &str) -> bool {
        self.variants.iter().any(|variant| variant.item == name)
    }

    pub(super) fn window(&self) -> Window {
        Window::new(self.from, self.until)
    }

    /// Returns whether the two are different experiments of one layer.
    pub(super) fn excludes(&self, other: &Self) -> bool {
        self.layer.is_some() && self.layer == other.layer && self.id != other.id
    }
}

impl OverrideRow {
    pub fn key_in(&self, section: &str) -> Option<&str> {
        self.setting.strip_prefix(section)?.strip_prefix('.').filter(|key| !key.contains('.'))
    }
}

/// The parsed conditions of one data version.
#[derive(Default)]
pub(super) struct Conditions {
    pub by_segment: BTreeMap<String, Condition>,
    counters: BTreeSet<String>,
}

impl Conditions {
    pub fn of(data: &Data) -> &Self {
        data.derived(|data| {
            let mut conditions = Self::default();
            for row in data.rows::<SegmentRow>() {
                let condition = Condition::parse(&row.condition).unwrap_or_default();
                conditions.counters.extend(condition.counters().cloned());
                conditions.by_segment.insert(row.id.clone(), condition);
            }
            conditions
        })
    }
}

pub(crate) fn names_counter(data: &Data, name: &str) -> bool {
    data.has::<SegmentRow>() && Conditions::of(data).counters.contains(name)
}

/// Returns the experiment and the variant of an audience that is no segment.
pub(super) fn split_audience(audience: &str) -> Option<(&str, &str)> {
    audience.split_once('/').map(|(experiment, variant)| (experiment.trim(), variant.trim()))
}

/// Reports an audience that is neither a segment nor `EXPERIMENT/VARIANT`, in the rule of a game's own table.
pub fn check_audience(check: &mut Check<'_>, column: &str, audience: &str) {
    let data = check.data();
    if !data.has::<SegmentRow>() {
        return check.require(false, column, "an audience needs the kit's part `segments`");
    }

    let exists = match split_audience(audience) {
        Some((id, variant)) => data.get::<ExperimentRow, _>(id).is_some_and(|it| it.has_variant(variant)),
        None => data.get::<SegmentRow, _>(audience).is_some(),
    };
    check.require(
        exists,
        column,
        format_args!("{audience:.129?} is neither a segment nor EXPERIMENT/VARIANT"),
    );
}

/// Checks the audience of an offer, a quest or a loot table.
pub(super) fn check_reward_audience(check: &mut Check<'_>, column: &str, audience: &str) {
    check_audience(check, column, audience);

    let data = check.data();
    let segment = match split_audience(audience) {
        Some((id, _)) => data.get::<ExperimentRow, _>(id).and_then(|it| it.segment.as_deref()),
        None => Some(audience),
    };
    let Some(condition) = segment.and_then(|id| Conditions::of(data).by_segment.get(id)) else { return };
    for counter in condition.counters().collect::<BTreeSet<_>>() {
        warn_if_unverifiable(check, column, counter, "decides on its place in this audience");
    }
}

fn check_segment(row: &SegmentRow, check: &mut Check<'_>) {
    check_row_count(check, row, SEGMENTS_MAX);
    check_id(check, "id", &row.id);
    let condition = match Condition::parse(&row.condition) {
        Ok(condition) => condition,
        Err(why) => return check.require(false, "condition", why),
    };

    for comparison in condition.alternatives.iter().flatten() {
        match &comparison.fact {
            Fact::Counter(name) => check_name(check, "condition", name),
            Fact::Age => {
                if let Err(why) = check_duration_unit(&comparison.text) {
                    check.require_in_files(false, "condition", why);
                }
            }
            Fact::Purchases => check.warn_unless(
                !lacks_part(check, "purchases"),
                "condition",
                "purchases is always 0 without the kit's part `purchases`",
            ),
            Fact::Version => {}
        }
    }
}

fn check_experiment(row: &ExperimentRow, check: &mut Check<'_>) {
    check_row_count(check, row, EXPERIMENTS_MAX);
    check_id(check, "id", &row.id);
    check.require((0.0..=1.0).contains(&row.share), "share", "use 0% to 100%, with the percent sign");
    row.window().check(check);
    if let Some(layer) = &row.layer {
        check_id(check, "layer", layer);
    }

    let names: BTreeSet<_> = row.variants.iter().map(|variant| &variant.item).collect();
    names.iter().for_each(|name| check_id(check, "variants", name));
    let has_weight = row.variants.iter().any(|variant| variant.count > 0);
    let is_valid = has_weight && names.len() == row.variants.len() && names.len() <= VARIANTS_MAX;
    let text =
        format!("list up to {VARIANTS_MAX} different variants with their weights, such as control:1|cheap:1");
    check.require(is_valid, "variants", text);
}

fn check_override(row: &OverrideRow, check: &mut Check<'_>) {
    check_row_count(check, row, OVERRIDES_MAX);
    check_audience(check, "audience", &row.audience);
    check.require(
        row.value.len() <= VALUE_BYTES_MAX,
        "value",
        format_args!("use at most {VALUE_BYTES_MAX} bytes"),
    );

    warn_of_overlap(row, check);

    // A stored bundle may name a setting that this build has removed.
    if !is_from_files(check) {
        return;
    }
    let parsed =
        check.context::<Section>().find_map(|it| Some(it.parse_value(row.key_in(it.name)?, &row.value)));
    match parsed {
        None => {
            let sections: Vec<_> = check.context::<Section>().map(|section| section.name).collect();
            check.require(
                false,
                "setting",
                format_args!("write SECTION.KEY; the live sections are {sections:?}"),
            );
        }
        Some(Err(why)) => check.require(false, "value", why),
        Some(Ok(_)) => {}
    }

    let unit =
        check.context::<Section>().find_map(|it| it.check_unit(row.key_in(it.name)?, &row.value).err());
    if let Some(why) = unit {
        check.require_in_files(false, "value", why);
    }
}

/// Reports an experiment's first row for a setting, if a player can also be in an experiment of an earlier row.
fn warn_of_overlap(row: &OverrideRow, check: &mut Check<'_>) {
    let data = check.data();
    let experiment_of = |row: &OverrideRow| data.get::<ExperimentRow, _>(split_audience(&row.audience)?.0);
    let Some(own) = experiment_of(row) else { return };

    let rows = data.group::<OverrideRow, _>(&row.setting).iter().take(OVERRIDES_MAX);
    let earlier: Vec<_> =
        rows.take_while(|it| it.audience < row.audience).filter_map(experiment_of).collect();
    if earlier.iter().any(|other| other.id == own.id) {
        return;
    }

    let overlaps = |other: &&ExperimentRow| {
        let shared = own.window().intersection(other.window());
        shared.start < shared.end && !own.excludes(other)
    };
    if let Some(other) = earlier.into_iter().find(overlaps) {
        let text = format!(
            "the experiments {:?} and {:?} both override {}, and spoil each other's results if a player is in both; \
             give them the same layer",
            other.id, own.id, row.setting
        );
        check.warn_unless(false, "audience", text);
    }
}
