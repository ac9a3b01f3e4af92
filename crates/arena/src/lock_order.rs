//! The ranks of this crate's locks that are held while another is taken, outermost first. All others are leaves.
//! `docs/design/locks.md` has the whole order.

use node::lock::Rank;

/// A host's matches, while the queues of each are read.
pub const MATCHES: Rank = 300;
