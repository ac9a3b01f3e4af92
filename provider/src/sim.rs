//! Exposes a provider's cores to the workspace's simulator. Not for games.

pub use crate::gateway::{dial_plan, kick_tracker, load, request_queue};
pub use crate::redirect::retry::{Next, RetryState, Unsent};
pub use crate::redirect::scheduler::{Action, Arrival, CallScheduler, Caller, Event, Origin, Ticket};
pub use crate::redirect::{CALLS_KEPT, GroupId, Members, Number, Numbers, Offer};
pub use crate::tx::once::{RequestKey, StoredMatch, compare_stored};
