//! The ranks of this crate's locks that are held while another is taken, outermost first. All others are leaves.
//! `docs/design/locks.md` has the whole order.

use node::lock::Rank;

/// The packet streams of a match, while a numbered packet is queued for its gateway.
pub const PACKETS: Rank = 100;
/// A host's matches, while the queues of each are read.
pub const MATCHES: Rank = 300;
