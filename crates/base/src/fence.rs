//! Fencing tokens. The storage checks one before each write, so a paused owner's late write is rejected.

use std::fmt;

use crate::Epoch;

/// The fencing token of a provider's session: the global cache's epoch, then the session number within it. A
/// storage rejects a whole batch that carries a smaller token than its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Fence {
    pub epoch: Epoch,
    pub session: u64,
}

impl Fence {
    pub const fn new(epoch: Epoch, session: u64) -> Self {
        Self { epoch, session }
    }

    /// Returns the smallest fence that rejects this one.
    pub const fn next(self) -> Self {
        Self { epoch: self.epoch, session: self.session.saturating_add(1) }
    }

    /// Returns whether a storage fenced at `self` accepts writes from `writer`.
    pub fn admits(self, writer: Fence) -> bool {
        writer >= self
    }
}

impl fmt::Display for Fence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.epoch, self.session)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raised_fence_rejects_only_the_old_writer() {
        let old = Fence::new(Epoch(3), 7);
        assert!(old.admits(old));
        assert!(!old.next().admits(old));
        assert!(old.next().admits(Fence::new(Epoch(4), 1)));
    }
}
