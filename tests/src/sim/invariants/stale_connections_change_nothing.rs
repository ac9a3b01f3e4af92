//! Input from a superseded connection, including its late close, has no effect. Session IDs are never reused.
//!
//! Holds: H-33, Z-10.

use std::collections::BTreeMap;

use linkd::router::Action;

use super::{Invariant, Observed, RouterId, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct StaleConnectionsChangeNothing {
    /// The sids each router has given.
    sids: BTreeMap<RouterId, std::collections::BTreeSet<base::LinkSid>>,
}

impl Invariant for StaleConnectionsChangeNothing {
    fn name(&self) -> &'static str {
        "stale_connections_change_nothing"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::Stale { at, changed } => {
                hold(!changed, || format!("an old connection changed something at {at}"))
            }
            Seen::Router { at, actions, .. } => {
                for action in *actions {
                    if let Action::Accept { sid, .. } = action {
                        let new = self.sids.entry(*at).or_default().insert(*sid);
                        hold(new, || format!("{sid} is given a second time"))?;
                    }
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
