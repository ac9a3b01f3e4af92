//! Passes the loads of one round of grants to the storage together. Its thread would otherwise send the first one at
//! once, and the others in a second statement.

use super::{Cache, Load};

#[derive(Default)]
pub(super) struct LoadGroups {
    open: usize,
    /// At most one for each cached record.
    loads: Vec<Load>,
}

/// Collects loads until it is dropped. Do not hold it across a wait.
pub(crate) struct LoadGroup<'a>(&'a Cache);

impl Cache {
    pub(crate) fn group_loads(&self) -> LoadGroup<'_> {
        self.load_groups.lock().open += 1;
        LoadGroup(self)
    }

    /// Starts a load, or adds it to an open group.
    pub(super) fn start_load(&self, load: Load) {
        let mut groups = self.load_groups.lock();
        if groups.open > 0 {
            return groups.loads.push(load);
        }

        drop(groups);
        self.io.load(load);
    }
}

impl Drop for LoadGroup<'_> {
    /// Starts the loads of all groups, so that overlapping ones cannot delay a load for ever.
    fn drop(&mut self) {
        let mut groups = self.0.load_groups.lock();
        groups.open -= 1;
        let loads = std::mem::take(&mut groups.loads);
        drop(groups);

        if !loads.is_empty() {
            self.0.io.load_all(loads);
        }
    }
}
