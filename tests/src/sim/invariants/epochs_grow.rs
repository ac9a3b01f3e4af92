//! Each incarnation of a node has a larger epoch than all earlier ones, and one that reconnects keeps its
//! epoch or gets a larger one. A service manager that lost its state and whose clock was set back may assign
//! a smaller epoch during warm-up. It must correct that when it learns of a larger one, before the run ends.
//! Epochs that no running process has seen are exempt.
//!
//! Holds: H-09, H-16.

use std::collections::BTreeMap;

use super::super::cluster::Cluster;
use super::super::network::ProcessId;
use super::{Invariant, Observed, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct EpochsGrow {
    /// The largest epoch given to each node id.
    largest: BTreeMap<String, u64>,
    starts: BTreeMap<(String, u64), ProcessId>,
    /// Nodes whose epoch is not above that of an earlier incarnation.
    doubtful: BTreeMap<String, (ProcessId, u64)>,
    /// The largest epoch of any node that each running process has seen.
    seen: BTreeMap<ProcessId, u64>,
    /// The service manager is persistent.
    remembers: bool,
}

impl Invariant for EpochsGrow {
    fn name(&self) -> &'static str {
        "epochs_grow"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        let (node, start, claimed, epoch, warming) = match *seen {
            // A persistent service manager may never assign a smaller epoch.
            Seen::Welcome { node, start, claimed, epoch, warming, remembers, .. } => {
                self.remembers = remembers;
                (node.to_owned(), start, claimed, epoch, warming && !remembers)
            }
            Seen::Met { at, epoch } => {
                let most = self.seen.entry(at).or_default();
                *most = epoch.max(*most);
                return Ok(());
            }
            Seen::Ended { pid } => {
                self.seen.remove(&pid);
                self.doubtful.retain(|_, (start, _)| *start != pid);
                return Ok(());
            }
            _ => return Ok(()),
        };
        hold(epoch > 0, || format!("{node} gets no epoch"))?;
        if !warming && self.is_forgotten(&node) {
            self.largest.remove(&node);
            self.starts.retain(|(of, _), _| *of != node);
        }
        let largest = self.largest.entry(node.clone()).or_default();
        let known = self.doubtful.get(&node) == Some(&(start, epoch)) && epoch == claimed;
        if (known || claimed == 0 || epoch != claimed) && epoch <= *largest {
            self.doubtful.insert(node.clone(), (start, epoch));
            return hold(warming || known, || {
                format!("{node} {start} gets epoch {epoch}, {largest} was given before")
            });
        }
        self.doubtful.remove(&node);
        *largest = epoch.max(*largest);
        let owner = *self.starts.entry((node.clone(), epoch)).or_insert(start);
        hold(owner == start, || format!("{node} {start} gets epoch {epoch}, which is {owner}'s"))
    }

    fn end(&mut self, _cluster: &Cluster) -> Verdict {
        let left = self.doubtful.iter().find(|(node, _)| !self.is_forgotten(node));
        hold(left.is_none(), || format!("a node still runs under an epoch too small: {left:?}"))
    }
}

impl EpochsGrow {
    /// Returns whether no running process has seen this node's largest epoch or a larger one.
    fn is_forgotten(&self, node: &str) -> bool {
        let largest = self.largest.get(node).copied().unwrap_or_default();
        !self.remembers && self.seen.values().all(|&seen| seen < largest)
    }
}
