//! Exposes the redirect cores to the workspace's simulator. Not for games.

pub use crate::redirect::retry::{Next, RetryState, Unsent};
pub use crate::redirect::scheduler::{Action, Arrival, CallScheduler, Caller, Event, Origin, Ticket};
pub use crate::redirect::{CALLS_KEPT, GroupId, Members, Number, Numbers, Offer};
pub use crate::tx::once::{RequestKey, StoredMatch, compare_stored};

#[deprecated(note = "renamed to `CallScheduler`")]
#[doc(hidden)]
pub use CallScheduler as Desk;
#[deprecated(note = "renamed to `GroupId`")]
#[doc(hidden)]
pub use GroupId as Place;
#[deprecated(note = "renamed to `RequestKey`")]
#[doc(hidden)]
pub use RequestKey as Asked;
#[deprecated(note = "renamed to `RetryState`")]
#[doc(hidden)]
pub use RetryState as Tries;
#[deprecated(note = "renamed to `StoredMatch`")]
#[doc(hidden)]
pub use StoredMatch as Standing;
#[deprecated(note = "renamed to `compare_stored`")]
#[doc(hidden)]
pub use compare_stored as judge;
