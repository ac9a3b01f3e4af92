//! Who gets to lead. openraft counts the votes; when they are asked for is decided here, since its own timers let a member that
//! was away depose a healthy leader, keep a leader that nobody hears, and trust a member that has lost its disk.
//!
//! | file | says |
//! |---|---|
//! | `standing` | when a member stands, for whom it would vote, and when a leader gives up |
//! | `blank` | how a member begins whose disk is empty |
//! | `poll` | what members tell each other for both |
//! | `campaign` | the task that does it |

mod blank;
mod campaign;
mod poll;
mod standing;

pub(crate) use blank::Waits;
pub(crate) use campaign::Campaign;
pub(crate) use poll::{Answer, ask};
pub(crate) use standing::{CALL, ELECTION, LEASE, Standing, for_nobody_after};
