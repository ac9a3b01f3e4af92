//! A door for the simulator of the workspace's tests: the cores of calls between providers. Games have no use for it.

pub use crate::redirect::desk::{Action, Arrival, Caller, Desk, Event, Origin, Ticket};
pub use crate::redirect::tries::{Next, Tries, Unsent};
pub use crate::redirect::{CALLS_KEPT, Members, Number, Numbers, Offer, Place};
pub use crate::tx::once::{Asked, Standing, judge};
