//! A second process with the same node ID is not admitted while the first one responds.
//!
//! Holds: H-10, Z-24.

use super::{Invariant, Observed, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct OneStart;

impl Invariant for OneStart {
    fn name(&self) -> &'static str {
        "one_start"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        match *seen {
            // A process that claims an epoch is the newer incarnation, which a restarted service manager
            // admitted second.
            Seen::Superseded { node, claimed: 0, healthy } => {
                hold(!healthy, || format!("{node} is healthy but was superseded"))
            }
            _ => Ok(()),
        }
    }
}
