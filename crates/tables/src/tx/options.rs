//! The options of a transaction.

use base::Span;

use super::Level;
use crate::record::Durability;

/// Default time limit of a transaction, including all retries.
pub const RUN_TIMEOUT: Span = Span::secs(5);

/// Transaction options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// The isolation level.
    pub level: Level,
    /// The minimum durability before the result is returned.
    pub durability: Durability,
    /// The time after which no wait continues and no further attempt begins.
    pub timeout: Span,
}

impl Default for Options {
    fn default() -> Self {
        Self { level: Level::default(), durability: Durability::Memory, timeout: RUN_TIMEOUT }
    }
}
