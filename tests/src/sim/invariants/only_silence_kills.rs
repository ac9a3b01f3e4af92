//! The service manager never evicts a node with a healthy connection, even if the service manager itself was
//! paused.
//!
//! Holds: H-11.

use super::{Invariant, Observed, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct OnlySilenceKills;

impl Invariant for OnlySilenceKills {
    fn name(&self) -> &'static str {
        "only_silence_kills"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        match *seen {
            Seen::Evicted { node, healthy } => {
                hold(!healthy, || format!("{node} was healthy but is evicted"))
            }
            _ => Ok(()),
        }
    }
}
