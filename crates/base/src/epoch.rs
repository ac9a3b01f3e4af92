//! Epochs, which number the incarnations of a node. A newer epoch wins and an older one is rejected.

use std::fmt;

/// An incarnation of a node. The service manager assigns a strictly larger one at each start of the node. 0
/// means "not assigned yet" and is never a live epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Epoch(pub u64);

/// How a claimed epoch compares with the known one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// The claim is older: reject it and execute nothing.
    Stale,
    /// The claim equals the known epoch.
    Current,
    /// The claim is newer: the local view is stale and must be refreshed.
    Newer,
}

impl Epoch {
    pub const NONE: Self = Self(0);

    /// Returns the epoch of the next incarnation.
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    pub const fn is_given(self) -> bool {
        self.0 != 0
    }

    /// Compares by order rather than equality, so that the stale side is always known.
    pub fn compare(self, claimed: Epoch) -> Freshness {
        match claimed.cmp(&self) {
            std::cmp::Ordering::Less => Freshness::Stale,
            std::cmp::Ordering::Equal => Freshness::Current,
            std::cmp::Ordering::Greater => Freshness::Newer,
        }
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After the owner restarted as 43, a frame stamped 42 is stale, and one stamped 44 makes the receiver
    /// stale.
    ///
    /// Holds: H-16.
    #[test]
    fn epochs_are_compared_by_order() {
        assert_eq!(Epoch(43).compare(Epoch(42)), Freshness::Stale);
        assert_eq!(Epoch(43).compare(Epoch(43)), Freshness::Current);
        assert_eq!(Epoch(43).compare(Epoch(44)), Freshness::Newer);
        assert!(!Epoch::NONE.is_given());
    }
}
