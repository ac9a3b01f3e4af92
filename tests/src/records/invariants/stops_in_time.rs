//! An unresponsive provider stops using its records before the global cache grants them to others, despite
//! clock drift. No provider commits without a lease or after its eviction.
//! Holds: Z-57, Z-59, Z-60.

use std::collections::BTreeMap;

use global_cache::lock_manager::{self, Action};
use tables::Mode;

use super::super::cache_server::node;
use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug)]
pub struct StopsInTime {
    records: BTreeMap<u128, usize>,
    /// The node of each session.
    nodes: BTreeMap<lock_manager::SessionId, base::NodeId>,
    joining: BTreeMap<base::Generation, base::NodeId>,
}

impl StopsInTime {
    pub fn new(records: BTreeMap<u128, usize>) -> Self {
        Self { records, nodes: BTreeMap::new(), joining: BTreeMap::new() }
    }

    fn granted(
        &self,
        ledger: &Ledger,
        session: lock_manager::SessionId,
        grant: &lock_manager::Grant,
    ) -> Verdict {
        let Some(key) = self.records.get(&grant.key.0) else { return Ok(()) };
        let to = self.nodes.get(&session);
        for (who, local_state) in
            ledger.local_states.iter().filter(|(_, local_state)| local_state.until > ledger.now)
        {
            if to == Some(&node(*who)) {
                continue;
            }
            let conflicts = |permission: &super::super::ledger::Permission| {
                permission.key == *key
                    && (permission.held == Mode::Modify
                        || (permission.held == Mode::Share && grant.mode == lock_manager::Mode::Modify))
            };
            hold(!local_state.permissions.iter().any(conflicts), || {
                format!("record {key} is granted as {:?} to {to:?} while p{who} uses it", grant.mode)
            })?;
        }
        Ok(())
    }
}

impl Invariant for StopsInTime {
    fn name(&self) -> &'static str {
        "an evicted provider stops in time"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::CoreStep { core_step, .. } => {
                if let lock_manager::Event::Login { conn, node, .. }
                | lock_manager::Event::Join { conn, node, .. } = &core_step.event
                {
                    self.joining.insert(*conn, node.clone());
                }
                for action in &core_step.actions {
                    match action {
                        Action::Welcome { conn, session, .. } => {
                            if let Some(node) = self.joining.remove(conn) {
                                self.nodes.insert(*session, node);
                            }
                        }
                        Action::Grant { session, grant, .. } => self.granted(ledger, *session, grant)?,
                        _ => {}
                    }
                }
                Ok(())
            }
            Seen::Committed { run } if !(run.reads.is_empty() && run.writes.is_empty()) => {
                let serializable = run.level == tables::Level::Serializable;
                hold(run.leased || !serializable, || {
                    format!("{} commits without a lease: {run:?}", run.pid)
                })?;
                hold(ledger.is_alive(run.pid) || !serializable, || {
                    format!("{} commits after others may have its records: {run:?}", run.pid)
                })
            }
            _ => Ok(()),
        }
    }
}
