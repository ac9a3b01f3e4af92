//! The bazaar in a test cluster.

mod search;
mod simulate;
mod treasury;
