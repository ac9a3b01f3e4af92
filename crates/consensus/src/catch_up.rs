//! Tracks whether a member has applied its group's recent commits. It affects readiness only, never Raft itself.

use std::time::Duration;

use tokio::time::Instant;

/// The age of the commits that a ready member may lack. An election is shorter, so it leaves the members ready.
const LAG_MAX: Duration = Duration::from_secs(3);

/// A busy follower never has the newest commit. It is therefore compared with an earlier one, which is replaced once
/// the follower has applied it.
#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    target: Option<Commit>,
    /// The member has applied everything that was committed at this time.
    current_at: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
struct Commit {
    index: u64,
    seen_at: Instant,
}

impl CatchUp {
    /// Records the leader's commit index, and the last entry that this member has applied.
    pub fn observe(&mut self, now: Instant, committed: u64, applied: Option<u64>) {
        let newest = Commit { index: committed, seen_at: now };
        let target = *self.target.get_or_insert(newest);
        if let Some(reached) = [newest, target].into_iter().find(|commit| applied >= Some(commit.index)) {
            self.current_at = Some(reached.seen_at);
            self.target = Some(newest);
        }
    }

    pub fn is_current(&self, now: Instant) -> bool {
        self.current_at.is_some_and(|at| now <= at + LAG_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each second, the leader commits 100 entries.
    #[test]
    fn follower_is_current_only_with_recent_commits() {
        let mut catch_up = CatchUp::default();
        let start = Instant::now();
        let applied = [0, 200, 400, 999, 1_000, 1_450, 1_550, 1_550, 1_550, 1_550];
        let observe = |(second, applied): (u64, u64)| {
            let now = start + Duration::from_secs(second);
            catch_up.observe(now, 1_000 + 100 * second, Some(applied));
            catch_up.is_current(now).then_some(second)
        };
        assert_eq!((0..).zip(applied).filter_map(observe).collect::<Vec<_>>(), [5, 6, 7, 8]);
    }
}
