//! Names the experiments whose stored variants a new version of the tables leaves unused, or whose layers it changes.

use std::time::SystemTime;

use linkstead::data::Data;

use super::rows::ExperimentRow;
use crate::common::unix_ms;

pub(super) fn changes(before: &Data, after: &Data, at: SystemTime) -> Vec<String> {
    let is_running = |row: &&ExperimentRow| row.window().contains(unix_ms(at));

    let mut warnings = Vec::new();
    for row in before.rows::<ExperimentRow>().iter().filter(is_running) {
        let id = &row.id;
        let Some(changed) = after.get::<ExperimentRow, _>(id) else { continue };
        if changed.version != row.version {
            warnings
                .push(format!("the experiment {id:?} has another version, so it assigns all players anew"));
            continue;
        }

        for name in row.variants.iter().map(|it| &it.item).filter(|name| !changed.has_variant(name)) {
            warnings
                .push(format!("the variant {name:?} is removed, so its players leave the experiment {id:?}"));
        }
    }

    let running: Vec<_> = before.rows::<ExperimentRow>().iter().filter(is_running).collect();
    let kept = |row: &ExperimentRow| after.get::<ExperimentRow, _>(&row.id).filter(is_running);
    for (at, one) in running.iter().enumerate() {
        for other in &running[at + 1..] {
            warnings.extend(layer_change([one, other], [kept(one), kept(other)]));
        }
    }
    warnings
}

/// Compares two running experiments with their new rows, which are `None` if they no longer run.
fn layer_change(before: [&ExperimentRow; 2], after: [Option<&ExperimentRow>; 2]) -> Option<String> {
    let [one, other] = before;
    let names = format!("the experiments {:?} and {:?}", one.id, other.id);
    let now_excludes = matches!(after, [Some(one), Some(other)] if one.excludes(other));
    if one.excludes(other) && !now_excludes && after.iter().any(Option::is_some) {
        return Some(format!(
            "{names} no longer exclude each other, so the players of one can join the other"
        ));
    }

    let keeps_players =
        before.iter().zip(after).all(|(old, new)| new.is_some_and(|new| new.version == old.version));
    (!one.excludes(other) && now_excludes && keeps_players).then(|| {
        format!(
            "{names} now exclude each other, so a player in both leaves the later one; raise their versions for \
             counts without those players"
        )
    })
}
