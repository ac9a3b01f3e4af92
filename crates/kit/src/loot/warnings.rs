//! The cells of loot tables that have no effect where the row is used, and the history that a new version takes from
//! players. A stored bundle gets only warnings.

use std::collections::BTreeSet;
use std::time::SystemTime;

use linkstead::data::{Check, Data};

use super::rows::{EntryRow, LootRow, NoRepeats};
use crate::common::rows::Window;

/// The tables that an entry nests.
struct Nested(BTreeSet<String>);

/// Returns whether a table is nested and not sold, so that probably no draw begins at it.
pub(crate) fn is_only_nested(data: &Data, id: &str) -> bool {
    data.has::<LootRow>()
        && data.get::<LootRow, _>(id).is_some_and(|it| it.price.is_empty())
        && is_nested(data, id)
}

fn is_nested(data: &Data, id: &str) -> bool {
    let find =
        |data: &Data| Nested(data.rows::<EntryRow>().iter().filter_map(|it| it.nested.clone()).collect());
    data.derived(find).0.contains(id)
}

pub(super) fn check_table(table: &LootRow, entries: &[EntryRow], check: &mut Check<'_>) {
    let is_nested = is_nested(check.data(), &table.id);
    match table.no_repeats {
        Some(_) if table.rolls == 0 => {
            check.warn_unless(
                false,
                "no_repeats",
                "it has no effect, since guaranteed entries always repeat",
            );
        }
        Some(NoRepeats::InDraw) => check.warn_unless(
            table.rolls > 1 || is_nested,
            "no_repeats",
            "it has no effect in a draw of one roll; write until empty to exclude a player's earlier drops",
        ),
        _ => {}
    }

    if table.price.is_empty() && !is_nested && (table.audience.is_some() || table.window() != Window::ALWAYS)
    {
        check.note(
            "price",
            "without one, audience, from and until only hide the odds; the game's draws ignore them",
        );
    }

    let mut pities = entries.iter().filter(|entry| entry.has_pity()).map(|entry| &entry.id);
    if let Some((one, other)) = pities.next().zip(pities.next()) {
        let text = format!(
            "the pities of {one:?} and {other:?} can be due in one roll, and then one comes later than stated; keep \
             one pity per table, or promise players a roll more"
        );
        check.warn_unless(false, "id", text);
    }
}

pub(super) fn check_entry(entry: &EntryRow, check: &mut Check<'_>) {
    let data = check.data();
    let Some(outer) = data.get::<LootRow, _>(&entry.table) else { return };
    let Some(inner) = entry.nested(data).filter(|_| entry.weight != Some(0)) else { return };

    let has_audience = inner.audience.is_none() || inner.audience == outer.audience;
    let has_window = inner.window().intersection(outer.window()) == outer.window();
    if has_audience && has_window {
        return;
    }

    let text = format!(
        "a nested draw ignores the {} of {:?}; give {:?} the same, or switch this entry off with a weight of 0",
        if has_audience { "from and until" } else { "audience" },
        inner.id,
        outer.id
    );
    // The cells of a table with a price also limit its own sale.
    if inner.price.is_empty() {
        check.require_in_files(false, "nested", text);
    } else {
        check.warn_unless(false, "nested", text);
    }
}

/// Names the entries whose pity or exclusion a new version takes.
pub(super) fn changes(before: &Data, after: &Data, _at: SystemTime) -> Vec<String> {
    let excludes = |data: &Data, table: &str| {
        data.get::<LootRow, _>(table).is_some_and(|it| it.no_repeats == Some(NoRepeats::UntilEmpty))
    };

    let mut warnings = Vec::new();
    for entry in before.rows::<EntryRow>() {
        let EntryRow { table, id, .. } = entry;
        let changed = after.find::<EntryRow, _>((table.as_str(), id.as_str()));
        if entry.has_pity() && changed.is_none_or(|it| it.pity.is_none()) {
            warnings.push(format!(
                "all players lose their pity for the entry {id:?} of the loot table {table:?}"
            ));
        }
        if excludes(before, table) && entry.weight > Some(0) && !(changed.is_some() && excludes(after, table))
        {
            warnings.push(format!(
                "the entry {id:?} of the loot table {table:?} is removed, renamed or no longer until empty, so players \
                 who have drawn it may get its goods again"
            ));
        }
    }
    warnings
}
