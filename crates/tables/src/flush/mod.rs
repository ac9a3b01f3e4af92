//! Write-behind from commit to storage: one ordered pipeline whose writes carry the provider's fencing token.
//!
//! | module | purpose |
//! |---|---|
//! | `cancellation` | decides the outcome of a batch that may still reach the storage |
//! | `journal` | how the unwritten commits depend on each other |
//! | `lag` | the age of the oldest unwritten commit |
//! | `limit` | scales the size of a write to the storage's speed |
//! | [`open`] | the open batch that commits join |
//! | [`pipeline`] | seals batches, writes them in order and tracks durability |

pub(crate) mod cancellation;
mod journal;
mod lag;
pub(crate) mod limit;
pub mod open;
pub mod pipeline;
