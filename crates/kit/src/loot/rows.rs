//! The tables `loot` and `loot_entries`, and their rules.

use std::collections::BTreeMap;
use std::time::SystemTime;

use linkstead::data::{Check, Choice, Data, Row};
use serde_json::json;

use super::{reward, warnings};
use crate::common::rows::{ID_BYTES_MAX, Window, check_audience, check_id, check_row_count, hash};
use crate::rewards::{Allowed, GoodsCell, Reward};

const TABLES_MAX: usize = 10_000;
/// The entries of a table and of those inside it, once for each path.
pub(super) const PATHS_MAX: u64 = 1_000;
/// The rolls, guaranteed entries and goods of one request.
pub(super) const WORK_MAX: u64 = crate::rewards::UNITS_MAX;
const DEPTH_MAX: usize = 8;
const DROPS: Allowed = Allowed::AllBut(reward::KIND.prefix);

/// A row of the table `loot`. The game's own tables can refer to it with `#[row(references = LootRow)]`.
#[derive(Row)]
#[row(table = "loot", check = check_table)]
#[non_exhaustive]
pub struct LootRow {
    /// The loot table's name.
    #[row(key)]
    pub id: String,
    pub(super) rolls: u32,
    pub(super) no_repeats: Option<NoRepeats>,
    pub(super) price: Reward,
    pub(super) audience: Option<String>,
    pub(super) from: Option<SystemTime>,
    pub(super) until: Option<SystemTime>,
}

/// How long an entry stays out after a roll. A table that has run empty is filled again.
#[derive(Clone, Copy, PartialEq, Choice)]
pub(super) enum NoRepeats {
    InDraw,
    UntilEmpty,
}

#[derive(Row)]
#[row(table = "loot_entries", check = check_entry)]
pub(super) struct EntryRow {
    #[row(key, references = LootRow)]
    pub table: String,
    #[row(key)]
    pub id: String,
    pub weight: Option<u32>,
    pub guaranteed: Option<bool>,
    pub reward: Reward,
    #[row(references = LootRow)]
    pub nested: Option<String>,
    pub pity: Option<u32>,
}

impl LootRow {
    pub(super) fn window(&self) -> Window {
        Window::new(self.from, self.until)
    }

    /// Adds this table and those inside it, if their odds depend on the player's earlier draws.
    pub(super) fn find_remembering<'a>(&'a self, data: &'a Data, found: &mut BTreeMap<&'a String, &'a Self>) {
        if !Summary::of(data, self).is_some_and(|summary| summary.remembers) {
            return;
        }

        let entries = data.group::<EntryRow, _>(&self.id);
        if self.remembers(entries) {
            found.insert(&self.id, self);
        }
        entries.iter().filter_map(|entry| entry.nested(data)).for_each(|it| it.find_remembering(data, found));
    }

    fn remembers(&self, entries: &[EntryRow]) -> bool {
        self.no_repeats == Some(NoRepeats::UntilEmpty) || entries.iter().any(|entry| entry.pity.is_some())
    }
}

impl EntryRow {
    pub fn has_pity(&self) -> bool {
        self.pity.is_some() && self.weight > Some(0)
    }

    pub fn is_guaranteed(&self) -> bool {
        self.guaranteed == Some(true)
    }

    pub fn nested<'a>(&self, data: &'a Data) -> Option<&'a LootRow> {
        data.get(self.nested.as_ref()?)
    }
}

/// The facts about a table together with those inside it.
#[derive(Clone, Default)]
pub(super) struct Summary {
    pub revision: u32,
    /// The most rolls, guaranteed entries and goods in one draw.
    pub work: u64,
    /// The odds of some table depend on the player's earlier draws.
    remembers: bool,
    paths: u64,
    depth: usize,
}

/// Lacks the tables that are nested in a cycle or too deeply.
struct Summaries(BTreeMap<String, Summary>);

impl Summary {
    pub fn of<'a>(data: &'a Data, table: &LootRow) -> Option<&'a Self> {
        data.derived(Summaries::new).0.get(&table.id)
    }

    /// Returns `None` until the tables inside it are in `known`.
    fn new(data: &Data, table: &LootRow, known: &BTreeMap<String, Self>) -> Option<Self> {
        let none = Self::default();
        let entries = data.group::<EntryRow, _>(&table.id);
        let mut summary = Self { remembers: table.remembers(entries), ..Self::default() };
        let mut roll_work = 0;
        let mut rules = vec![json!([table.rolls, table.no_repeats.map(|it| it as u8)])];

        for entry in entries {
            let inner = entry.nested(data).map_or(Some(&none), |nested| known.get(&nested.id))?;
            let work = inner.work.min(WORK_MAX) + 1 + entry.reward.len() as u64;
            if entry.is_guaranteed() {
                summary.work += work;
            } else {
                roll_work = work.max(roll_work);
            }

            summary.paths += inner.paths.min(PATHS_MAX) + 1;
            summary.depth = summary.depth.max(inner.depth + 1);
            summary.remembers |= inner.remembers;

            let goods: Vec<_> = entry.reward.iter().map(|it| (&it.asset, it.amount)).collect();
            rules.push(json!([entry.id, entry.weight, entry.pity, goods, inner.revision]));
        }

        summary.work += roll_work * u64::from(table.rolls);
        summary.revision = hash(&[json!(rules).to_string().as_bytes()]) as u32;
        (summary.depth <= DEPTH_MAX).then_some(summary)
    }
}

impl Summaries {
    /// Each pass adds at least the tables of one further level.
    fn new(data: &Data) -> Self {
        let mut known = BTreeMap::new();
        for table in (0..DEPTH_MAX).flat_map(|_| data.rows::<LootRow>()) {
            if !known.contains_key(&table.id)
                && let Some(summary) = Summary::new(data, table, &known)
            {
                known.insert(table.id.clone(), summary);
            }
        }
        Self(known)
    }
}

pub(crate) fn has_table(data: &Data, id: &str) -> bool {
    data.has::<LootRow>() && data.get::<LootRow, _>(id).is_some()
}

pub(crate) fn goods_cells(data: &Data) -> Vec<GoodsCell<'_>> {
    let tables = data.rows::<LootRow>().iter();
    let entries = data.rows::<EntryRow>().iter();
    tables
        .map(|row| GoodsCell::price(LootRow::TABLE, &row.id, &row.price))
        .chain(entries.map(|row| GoodsCell {
            table: EntryRow::TABLE,
            row: &row.id,
            goods: &row.reward,
            copies_max: 1,
            allowed: DROPS,
        }))
        .collect()
}

fn check_table(table: &LootRow, check: &mut Check<'_>) {
    check_row_count(check, table, TABLES_MAX);
    check_id(check, "id", &table.id);
    table.price.check_assets(check, "price");
    check_audience(check, table.audience.as_deref());
    table.window().check(check);

    let entries = check.data().group::<EntryRow, _>(&table.id);
    if entries.is_empty() {
        return check.require(false, "id", "the table has no valid row in loot_entries");
    }

    warnings::check_table(table, entries, check);

    let weighted = entries.iter().filter(|entry| entry.weight > Some(0)).count();
    check.require(weighted > 0 || table.rolls == 0, "rolls", "a roll needs an entry with a weight above 0");
    check.require(
        weighted == 0 || table.rolls > 0,
        "rolls",
        "the entries with a weight need at least one roll",
    );
    let has_enough = table.no_repeats.is_none() || table.rolls as usize <= weighted;
    check.require(has_enough, "rolls", format_args!("only {weighted} entries can be rolled without repeats"));

    let Some(summary) = Summary::of(check.data(), table) else {
        return check.require(
            false,
            "id",
            format_args!(
                "by the column nested of loot_entries, it is nested in a cycle, or over {DEPTH_MAX} deep"
            ),
        );
    };
    check.require(
        summary.paths <= PATHS_MAX,
        "id",
        format_args!("it has over {PATHS_MAX} entries with its nested tables"),
    );
    check.require(
        summary.work <= WORK_MAX,
        "rolls",
        format_args!("a draw may take over {WORK_MAX} rolls and goods"),
    );
}

fn check_entry(entry: &EntryRow, check: &mut Check<'_>) {
    check.require(
        entry.id.len() <= ID_BYTES_MAX && !entry.id.contains('/'),
        "id",
        "use at most 64 bytes, and no /",
    );
    entry.reward.check_as(check, "reward", DROPS);
    warnings::check_entry(entry, check);

    let has_one = entry.weight.is_some() != entry.is_guaranteed();
    check.require(has_one, "weight", "give an entry either a weight, or yes under guaranteed");

    if let Some(pity) = entry.pity {
        let repeats = check.data().get::<LootRow, _>(&entry.table).is_none_or(|it| it.no_repeats.is_none());
        check.require(
            repeats,
            "pity",
            "an entry with pity must be able to repeat; move no_repeats to a nested table",
        );
        check.require(pity >= 2 && entry.weight.is_some(), "pity", "pity is at least 2, and needs a weight");
    }
}
