//! The findings about quests that may be deliberate: cells without effect, goals out of reach, and lost progress. None
//! of them stops a publication.

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use linkstead::data::{Check, Data};
use linkstead::scheduling::Calendar;

use super::Timetable;
use super::rows::{QuestRow, position};
use super::timetable::names_counter;
use crate::common::rows::{DailyLimit, NEVER, Window, warn_if_unverifiable};
use crate::common::{DAY_MS, time_of, unix_ms};
use crate::counters::records::Period;

/// The steps that the check of one quest counts, beyond those of its first two periods.
const STEPS_COUNTED_MAX: u64 = 400;
/// The daily resets of a year, among which the check of a daily limit looks for a long period.
const PERIODS_COUNTED_MAX: usize = 366;
/// A day that loses an hour to summer time.
const SHORTEST_DAY_MS: u64 = 23 * 3_600_000;

/// The facts about all quests that the rules of one need.
#[derive(Default)]
pub(super) struct Overview {
    pub groups: BTreeMap<String, Group>,
    /// The id of the first quest with each schedule.
    first_users: BTreeMap<u64, String>,
    /// The quests that others require.
    prerequisites: BTreeSet<String>,
}

#[derive(Default)]
pub(super) struct Group {
    quests: u64,
    /// The keys of their resets.
    resets: BTreeSet<Option<u64>>,
    has_dated_quest: bool,
}

impl Overview {
    pub fn of(data: &Data) -> &Self {
        data.derived(|data| {
            let mut overview = Self::default();
            for row in data.rows::<QuestRow>() {
                let [reset, step] = [&row.reset, &row.step].map(|cell| row.schedule(cell).map(|it| it.key()));
                for key in [reset, step].into_iter().flatten() {
                    overview.first_users.entry(key).or_insert_with(|| row.id.clone());
                }

                overview.prerequisites.extend(row.requires.iter().cloned());

                let group = overview.groups.entry(row.group().to_owned()).or_default();
                group.quests += 1;
                group.resets.insert(reset);
                group.has_dated_quest |= row.window() != Window::ALWAYS;
            }
            overview
        })
    }
}

pub(super) fn check(row: &QuestRow, check: &mut Check<'_>) {
    let uses_zone = row.zone.is_none() || row.reset.is_some() || row.step.is_some();
    check.warn_unless(
        uses_zone,
        "zone",
        "it applies only to reset and step; from and until have their own offset",
    );
    check.warn_unless(
        row.goal > 0 || row.step.is_none(),
        "step",
        "it has no effect, since a goal of 0 makes a gift",
    );

    check_prerequisites(row, check);
    check_claims(row, check);
    check_unverifiable(row, check);

    // A stored bundle has no time, so loading it computes no schedule.
    let Some(now) = check.context::<SystemTime>().next().copied() else { return };
    describe_schedule(row, check, "reset", &row.reset, now);
    describe_schedule(row, check, "step", &row.step, now);
    check_periods(row, check, unix_ms(now));
}

fn check_prerequisites(row: &QuestRow, check: &mut Check<'_>) {
    let experiment = |audience: &str| audience.split_once('/').map(|(id, _)| id.trim().to_owned());
    let data = check.data();
    for other in row.requires.iter().filter_map(|id| data.get::<QuestRow, _>(id)) {
        let Some(needed) = &other.audience else { continue };
        let is_other_variant = |own: &String| {
            experiment(own).is_some_and(|it| Some(it) == experiment(needed))
                && own.replace(' ', "") != needed.replace(' ', "")
        };
        check.warn_unless(
            !row.audience.as_ref().is_none_or(is_other_variant),
            "requires",
            format_args!(
                "players outside {needed:?} cannot finish this quest, because they do not get {:?}",
                other.id
            ),
        );
    }
}

/// Finds a quest such as "claim 5 daily quests" beside only 4.
fn check_claims(row: &QuestRow, check: &mut Check<'_>) {
    let Some(name) = row.counter.strip_prefix("kit.claims.").filter(|_| row.step.is_none()) else { return };
    let Some(group) = Overview::of(check.data()).groups.get(name) else { return };

    // Otherwise a quest of the group can be claimed several times, also after its window has moved.
    let reset = row.schedule(&row.reset).map(|it| it.key());
    if group.resets.iter().ne([&reset]) || (reset.is_none() && group.has_dated_quest) {
        return;
    }

    let others = group.quests - u64::from(row.group() == name);
    let text =
        format!("the quest cannot be finished, because the group {name:?} has only {others} other quests");
    check.warn_unless(row.goal <= others, "goal", text);
}

/// A quest without a reward of its own may lead to another's.
fn check_unverifiable(row: &QuestRow, check: &mut Check<'_>) {
    // A gift needs no progress.
    if row.goal == 0 {
        return;
    }
    if !row.reward.is_empty() {
        return warn_if_unverifiable(check, "counter", &row.counter, "earns this reward");
    }

    let data = check.data();
    let is_counted =
        names_counter(data, "kit.claims") || names_counter(data, &format!("kit.claims.{}", row.group()));
    if is_counted || Overview::of(data).prerequisites.contains(&row.id) {
        warn_if_unverifiable(check, "counter", &row.counter, "finishes this quest, on which others depend");
    }
}

fn describe_schedule(
    row: &QuestRow,
    check: &mut Check<'_>,
    column: &str,
    cell: &Option<String>,
    now: SystemTime,
) {
    let Some(schedule) = row.schedule(cell) else { return };
    let is_first = Overview::of(check.data()).first_users.get(&schedule.key()) == Some(&row.id);
    let Some(calendar) = is_first.then(|| schedule.calendar()).flatten() else { return };

    let next: Vec<_> = std::iter::successors(calendar.after(now), |it| calendar.after(*it)).take(3).collect();
    let zone = jiff::tz::TimeZone::get(&schedule.zone).unwrap_or(jiff::tz::TimeZone::UTC);
    let local = next.iter().filter_map(|it| jiff::Timestamp::try_from(*it).ok());
    let shown: Vec<_> = local.map(|it| zone.to_datetime(it).strftime("%a %F %T").to_string()).collect();
    let times = if shown.is_empty() { "no time".to_owned() } else { shown.join(", ") };
    check.note(column, format_args!("{:?} in {} is next at {times}", schedule.cron, schedule.zone));

    let is_frequent = next.windows(2).any(|pair| unix_ms(pair[1]) - unix_ms(pair[0]) < SHORTEST_DAY_MS);
    check.warn_unless(
        !is_frequent || schedule.cron.split(' ').count() <= 5,
        column,
        "with six fields the first is the second, so it repeats within a day; remove a field unless that is meant",
    );
}

fn check_periods(row: &QuestRow, check: &mut Check<'_>, now_ms: u64) {
    let window = row.window();
    let timetable = Timetable::of(check.data());
    let calendar = |cell| timetable.calendar(row.schedule(cell)?.key());
    let reset = calendar(&row.reset);
    let step = calendar(&row.step);

    if let Some(reset) = reset.filter(|_| row.from.is_some()) {
        let text = "it has no effect, since it does not occur between from and until";
        check.warn_unless(next_ms(reset, window.start) < window.end, "reset", text);
    }

    // Without `from`, the quest may have been published long ago.
    let start = match reset {
        Some(reset) if row.from.is_none() => {
            reset.latest(time_of(now_ms.min(window.end.saturating_sub(1)))).map_or(0, unix_ms)
        }
        _ => window.start,
    };
    if step.is_none() {
        check_daily_limit(row, check, Window { start, ..window }, reset);
    }

    let Some(step) = step.filter(|_| row.goal <= STEPS_COUNTED_MAX) else { return };
    if let Some(most) = steps_below_goal(row.goal, Window { start, ..window }, reset, step) {
        let text = format!("the quest cannot be finished, because a period has at most {most} steps");
        check.warn_unless(false, "goal", text);
    }
}

fn check_daily_limit(row: &QuestRow, check: &mut Check<'_>, window: Window, reset: Option<&Calendar>) {
    let Some(limit) = check.context::<DailyLimit>().find(|it| it.counter == row.counter) else { return };

    // The first period may be short, and so may a month, or a weekday beside a weekend.
    let days_of = |period: Window| period.end.div_ceil(DAY_MS) - period.start / DAY_MS;
    let mut days = 0;
    let is_reached = periods(window, reset).take(PERIODS_COUNTED_MAX).any(|period| {
        days = days.max(days_of(period));
        row.goal <= limit.amount.saturating_mul(days)
    });

    let most = limit.amount.saturating_mul(days);
    check.warn_unless(
        is_reached || days == 0,
        "goal",
        format_args!(
            "a client can add only {most} to this counter in one period; raise max or per_day in its allowance, unless the \
             server also adds to it"
        ),
    );
}

/// Returns the most steps in one of the first periods, unless that reaches the goal.
fn steps_below_goal(goal: u64, window: Window, reset: Option<&Calendar>, step: &Calendar) -> Option<u64> {
    let mut most = 0;
    let mut counted = 0;
    for Window { start, end } in periods(window, reset) {
        let starts = std::iter::successors(Some(start), |it| Some(next_ms(step, *it)).filter(|it| *it < end));
        let steps = starts.take(goal as usize).count() as u64;
        if steps == goal {
            return None;
        }

        most = most.max(steps);
        counted += steps;
        if counted > STEPS_COUNTED_MAX {
            break;
        }
    }
    Some(most).filter(|most| *most > 0)
}

/// Divides a window at its resets.
fn periods(mut rest: Window, reset: Option<&Calendar>) -> impl Iterator<Item = Window> {
    std::iter::from_fn(move || {
        let start = Some(rest.start).filter(|start| *start < rest.end)?;
        rest.start = reset.map_or(NEVER, |reset| next_ms(reset, start)).min(rest.end);
        Some(Window { start, end: rest.start })
    })
}

fn next_ms(calendar: &Calendar, after_ms: u64) -> u64 {
    calendar.after(time_of(after_ms)).map_or(NEVER, unix_ms)
}

/// Names the running quests whose progress a new version takes.
pub(super) fn changes(before: &Data, after: &Data, at: SystemTime) -> Vec<String> {
    // Not `Timetable::at`, whose one result serves the players' requests.
    let old = Timetable::of(before).compute(unix_ms(at));
    let new = Timetable::of(after).compute(unix_ms(at));
    let mut compared = BTreeMap::new();

    let mut warnings = Vec::new();
    for (row, period) in before.rows::<QuestRow>().iter().zip(&old.periods) {
        let Some(period) = period else { continue };
        let Some(at) = position(after.rows(), &row.id) else {
            warnings.push(format!(
                "the quest {:?} is removed; under another id, players can claim it again",
                row.id
            ));
            continue;
        };

        let changed = &after.rows::<QuestRow>()[at];
        let Some(next) = &new.periods[at] else {
            warnings.push(format!("the quest {:?} closes, so players cannot claim their progress", row.id));
            continue;
        };

        let has_same_step = match (&period.step, &next.step) {
            (Some(one), Some(other)) if one.key != other.key => *compared
                .entry([one.key, other.key])
                .or_insert_with(|| one.schedule.has_times_of(&other.schedule)),
            (one, other) => one.is_some() == other.is_some(),
        };
        let is_taken = new.periods_of(&row.counter).iter().any(|it| it.window.start == period.window.start);
        let cause = if row.counter != changed.counter {
            "its counter"
        } else if next.is_lifetime() || (has_same_step && keeps_start(row, period, next, is_taken)) {
            continue;
        } else if has_same_step {
            "the start of its period"
        } else {
            "its step or zone"
        };
        warnings.push(format!("the quest {:?} restarts for all players, because {cause} changes", row.id));
    }
    warnings
}

/// An earlier start takes over the tally, unless another quest has it or it expires at the old reset.
fn keeps_start(row: &QuestRow, period: &Period, next: &Period, is_taken: bool) -> bool {
    let is_earlier = next.window.start < period.window.start;
    next.window.start == period.window.start || (is_earlier && !is_taken && row.reset.is_none())
}
