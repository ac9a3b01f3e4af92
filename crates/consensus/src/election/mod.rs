//! Leader election. openraft counts the votes, but this module decides when to request them. openraft's own
//! timers and pre-vote are off: they keep a leader with a full disk in place, and trust a member that has lost
//! its disk.
//!
//! | file | contents |
//! |---|---|
//! | `state` | when a member becomes a candidate, grants a pre-vote or steps down |
//! | `recovery` | how a member with an empty log starts |
//! | `poll` | the request that both use |
//! | `campaign` | the timer task |

mod campaign;
mod poll;
mod recovery;
mod state;

pub(crate) use campaign::{Campaign, end_former_lead};
pub(crate) use poll::{Answer, ask};
pub(crate) use recovery::JoinBlocked;
pub(crate) use state::{CALL, ELECTION, ElectionState, HEARTBEAT, LEASE};
