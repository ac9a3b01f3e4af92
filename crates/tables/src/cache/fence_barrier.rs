//! The fencing barrier. Loads wait until the storage rejects late writes from all evicted providers;
//! otherwise a loaded value could be overwritten afterwards.

use super::Load;

/// Loads that wait for fences.
#[derive(Default)]
pub(super) struct FenceBarrier {
    raising: usize,
    waiting: Vec<Load>,
}

impl FenceBarrier {
    /// Blocks loads while a set of fences is being raised.
    pub fn close(&mut self) {
        self.raising += 1;
    }

    pub fn is_open(&self) -> bool {
        self.raising == 0
    }

    /// Returns the load if it may run now. Otherwise [`raised`](Self::raised) returns it later.
    pub fn pass(&mut self, load: Load) -> Option<Load> {
        if self.raising == 0 {
            return Some(load);
        }
        self.waiting.push(load);
        None
    }

    /// Notes that one set of fences is raised, and returns the loads that may run now.
    pub fn raised(&mut self) -> Vec<Load> {
        self.raising = self.raising.saturating_sub(1);
        if self.raising == 0 { std::mem::take(&mut self.waiting) } else { Vec::new() }
    }
}
