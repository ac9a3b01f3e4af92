//! The table `quests` and its rules.

use std::collections::BTreeSet;
use std::time::SystemTime;

use linkstead::data::{Check, Data, Row};
use linkstead::scheduling::Calendar;

use super::Timetable;
use super::warnings::{self, Overview};
use crate::common::rows::{Window, check_audience, check_id, check_row_count};
use crate::counters::actions::{CHECK_INS, LOGINS, check_name};
use crate::counters::records::PERIODS_MAX;
use crate::counters::schedules::Schedule;
use crate::rewards::{Allowed, GoodsCell, Reward};

const QUESTS_MAX: usize = 10_000;
const COPIES_MAX: u64 = 50;
const TEXT_BYTES_MAX: usize = 1_024;
const PREREQUISITES_MAX: usize = 16;

/// A row of the table `quests`. The game's own tables can refer to it with `#[row(references = QuestRow)]`.
#[derive(Row)]
#[row(table = "quests", check = check_quest)]
#[non_exhaustive]
pub struct QuestRow {
    /// The quest's name.
    #[row(key)]
    pub id: String,
    pub(super) group: Option<String>,
    pub(super) text: Option<String>,
    pub(super) counter: String,
    pub(super) goal: u64,
    pub(super) reward: Reward,
    #[row(references = QuestRow)]
    pub(super) requires: Vec<String>,
    /// Goods that the player must have to claim, and keeps.
    pub(super) owns: Reward,
    pub(super) audience: Option<String>,
    pub(super) from: Option<SystemTime>,
    pub(super) until: Option<SystemTime>,
    pub(super) reset: Option<String>,
    pub(super) step: Option<String>,
    pub(super) streak: Option<bool>,
    pub(super) zone: Option<String>,
}

impl QuestRow {
    pub(super) fn window(&self) -> Window {
        Window::new(self.from, self.until)
    }

    /// Returns the schedule of its `reset` or its `step`.
    pub(super) fn schedule(&self, cell: &Option<String>) -> Option<Schedule> {
        Some(Schedule { cron: cron(cell.as_ref()?), zone: self.zone.clone()? })
    }

    pub(super) fn group(&self) -> &str {
        self.group.as_deref().unwrap_or_default()
    }
}

/// Returns the cron expression of the column `reset` or `step`, in one spelling.
fn cron(cell: &str) -> String {
    match cell.to_lowercase().as_str() {
        "daily" => "0 0 * * *".to_owned(),
        "weekly" => "0 0 * * MON".to_owned(),
        "monthly" => "0 0 1 * *".to_owned(),
        _ => cell.split_whitespace().collect::<Vec<_>>().join(" "),
    }
}

pub(crate) fn has_group(data: &Data, id: &str) -> bool {
    data.has::<QuestRow>() && Overview::of(data).groups.contains_key(id)
}

pub(crate) fn goods_cells(data: &Data) -> Vec<GoodsCell<'_>> {
    let cells = data.rows::<QuestRow>().iter().flat_map(|row| {
        [(&row.reward, Allowed::All), (&row.owns, Allowed::Assets)].map(|(goods, allowed)| GoodsCell {
            table: QuestRow::TABLE,
            row: &row.id,
            goods,
            copies_max: COPIES_MAX,
            allowed,
        })
    });
    cells.collect()
}

fn check_quest(row: &QuestRow, check: &mut Check<'_>) {
    check_row_count(check, row, QUESTS_MAX);
    check_id(check, "id", &row.id);
    if let Some(group) = &row.group {
        check_id(check, "group", group);
    }
    let text_bytes = row.text.as_ref().map_or(0, String::len);
    check.require(text_bytes <= TEXT_BYTES_MAX, "text", format_args!("use at most {TEXT_BYTES_MAX} bytes"));

    check_name(check, "counter", &row.counter);
    let is_forgeable =
        [CHECK_INS, LOGINS].contains(&row.counter.as_str()) && row.step.is_none() && row.goal > 1;
    check.require(!is_forgeable, "step", "a client can repeat this at any time, so add a step such as daily");
    row.reward.check(check, "reward");
    row.owns.check_assets(check, "owns");
    let owned: BTreeSet<_> = row.owns.iter().map(|goods| &goods.asset).collect();
    check.require_in_files(
        owned.len() == row.owns.len(),
        "owns",
        "the counts of one asset do not add up; list it once",
    );
    check_audience(check, row.audience.as_deref());

    let is_short = row.requires.len() <= PREREQUISITES_MAX;
    check.require(is_short, "requires", format_args!("list at most {PREREQUISITES_MAX} quests"));
    let is_blocked = check.data().derived(Blocked::find).0.contains(&row.id);
    check.require(
        !is_blocked,
        "requires",
        "the prerequisites form a cycle, so no player could claim this quest",
    );

    check_timing(row, check);
    warnings::check(row, check);
}

fn check_timing(row: &QuestRow, check: &mut Check<'_>) {
    row.window().check(check);
    check.require(
        row.streak != Some(true) || row.step.is_some(),
        "step",
        "a streak needs a step, such as daily",
    );

    for (column, cell) in [("reset", &row.reset), ("step", &row.step)] {
        let Some(cron) = cell.as_deref().map(cron) else { continue };
        let text = format!(
            "{cron:.64?} is no schedule; write daily, weekly, monthly, or a cron expression such as 0 4 * * *"
        );
        check.require(Calendar::new(&cron, "UTC").is_ok(), column, text);

        let is_burst = cron.starts_with("* ") && cron.split(' ').any(|field| field != "*");
        check.require(!is_burst, column, "a leading * repeats the period every minute or second; write 0");
    }

    let mut required = row.requires.iter().filter_map(|id| check.data().get::<QuestRow, _>(id));
    let is_in_time = required.all(|other| other.window().start < row.window().end);
    check.require(is_in_time, "requires", "a prerequisite begins after the end of this quest");

    let needs_zone = row.reset.is_some() || row.step.is_some();
    match row.zone.as_deref().map(|zone| Calendar::new(&cron("daily"), zone)) {
        None => check.require(
            !needs_zone,
            "zone",
            "a reset or step needs a time zone, such as UTC or Asia/Shanghai",
        ),
        Some(Err(why)) => check.require(false, "zone", why),
        Some(Ok(_)) => {}
    }

    let timings = Timetable::of(check.data()).timings_at(&row.counter, row.window().start);
    let text = format!("at most {PERIODS_MAX} different windows and schedules of one counter may overlap");
    check.require(timings <= PERIODS_MAX, "counter", text);
}

/// The quests that are in a cycle of prerequisites, or depend on one.
struct Blocked(BTreeSet<String>);

impl Blocked {
    /// Kahn's algorithm.
    fn find(data: &Data) -> Self {
        let rows = data.rows::<QuestRow>();
        let mut waiting = vec![0; rows.len()];
        let mut dependents = vec![Vec::new(); rows.len()];
        for (at, row) in rows.iter().enumerate() {
            for required in row.requires.iter().filter_map(|id| position(rows, id)) {
                waiting[at] += 1;
                dependents[required].push(at);
            }
        }

        let mut ready: Vec<_> = (0..rows.len()).filter(|at| waiting[*at] == 0).collect();
        while let Some(at) = ready.pop() {
            for &dependent in &dependents[at] {
                waiting[dependent] -= 1;
                ready.extend((waiting[dependent] == 0).then_some(dependent));
            }
        }
        Self(
            rows.iter().zip(waiting).filter(|(_, count)| *count > 0).map(|(row, _)| row.id.clone()).collect(),
        )
    }
}

pub(super) fn position(rows: &[QuestRow], id: &str) -> Option<usize> {
    rows.binary_search_by(|row| row.id.as_str().cmp(id)).ok()
}
