//! Names the experiments whose stored variants a new version of the tables leaves unused.

use std::time::SystemTime;

use linkstead::data::Data;

use super::rows::ExperimentRow;
use crate::common::rows::Window;
use crate::common::unix_ms;

pub(super) fn changes(before: &Data, after: &Data, at: SystemTime) -> Vec<String> {
    let is_running = |row: &&ExperimentRow| Window::new(row.from, row.until).contains(unix_ms(at));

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
    warnings
}
