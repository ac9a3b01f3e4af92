//! Resumable jobs: work that is too long for one transaction, such as a pass over a table. Declare a kind with
//! [`Setup::job`](crate::Setup::job).
//!
//! A job is a record with a state. Each step commits its changes together with the next state, and only if no other
//! step has. A job therefore continues after a crash, and no step takes effect twice.

mod handle;
pub(crate) mod kinds;
pub(crate) mod record;
pub(crate) mod runner;
pub(crate) mod step;

pub use self::handle::Job;
pub use self::step::{Progress, Step, Stepped};
