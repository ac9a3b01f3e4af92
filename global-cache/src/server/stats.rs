//! Exports the core's statistics as metrics.

use metrics::{counter, gauge};

use crate::lock_manager::Status;

/// The last exported status. Only differences are added, since nodes in one process share each series.
#[derive(Debug, Default)]
pub(super) struct Metrics {
    before: Status,
}

impl Metrics {
    pub fn carry(&mut self, now: Status) {
        let before = std::mem::replace(&mut self.before, now);
        let change = |now: usize, before: usize| now as f64 - before as f64;
        gauge!("linkstead_arbiter_sessions").increment(change(now.sessions, before.sessions));
        gauge!("linkstead_arbiter_records").increment(change(now.keys, before.keys));
        gauge!("linkstead_arbiter_waited_for").increment(change(now.waited_for, before.waited_for));
        gauge!("linkstead_arbiter_warming").increment(change(now.warming.into(), before.warming.into()));
        let (now, before) = (now.counts, before.counts);
        counter!("linkstead_arbiter_granted_total").increment(counted(now.granted, before.granted));
        counter!("linkstead_arbiter_reduces_total").increment(counted(now.reduces, before.reduces));
        counter!("linkstead_arbiter_late_total").increment(counted(now.late, before.late));
        counter!("linkstead_arbiter_evicted_total").increment(counted(now.evicted, before.evicted));
    }
}

/// The increase of a counter, which restarts with each leadership.
fn counted(now: u64, before: u64) -> u64 {
    now.checked_sub(before).unwrap_or(now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counter_restarts_with_each_leadership() {
        assert_eq!([counted(7, 5), counted(7, 7), counted(0, 7), counted(2, 7)], [2, 0, 0, 2]);
    }
}
