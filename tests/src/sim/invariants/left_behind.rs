//! A dead node's work is offered to nodes that registered the same ID until one takes it over, and is not
//! offered afterwards. A node that returns within the linger time keeps its work.

use std::collections::{BTreeMap, BTreeSet};

use base::Mono;

use super::super::cluster::{Cluster, LINGER};
use super::super::network::ProcessId;
use super::{Invariant, Observed, Seen, Verdict, hold};

/// A node, and an id that it named.
type Key = (String, String);

#[derive(Debug, Default)]
pub struct LeftBehind {
    /// The epoch of each registered node.
    here: BTreeMap<String, u64>,
    /// When each incarnation was last registered.
    last: BTreeMap<(String, u64), Mono>,
    named: BTreeMap<Key, Named>,
    /// Every takeover request, by the service manager incarnation that sent it.
    asked: BTreeMap<(ProcessId, u64), (Key, u64)>,
    /// The work taken over, and the epoch of its former owner.
    taken: BTreeSet<(Key, u64)>,
}

#[derive(Debug)]
struct Named {
    epoch: u64,
    /// The service manager incarnation that received it.
    service_manager: ProcessId,
}

impl Invariant for LeftBehind {
    fn name(&self) -> &'static str {
        "left_behind"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        match *seen {
            Seen::Welcome { node, at, epoch, .. } => {
                if let Some(before) = self.here.insert(node.to_owned(), epoch) {
                    self.last.insert((node.to_owned(), before), at);
                }
            }
            Seen::Lost { node, at } => {
                if let Some(epoch) = self.here.remove(node) {
                    self.last.insert((node.to_owned(), epoch), at);
                }
            }
            // The service manager has restarted and has admitted no node yet.
            Seen::Restarts { at } => {
                for (node, epoch) in std::mem::take(&mut self.here) {
                    self.last.insert((node, epoch), at);
                }
            }
            Seen::Named { service_manager, node, ids } => {
                let epoch = self.here.get(node).copied().unwrap_or_default();
                self.named.retain(|(named, _), _| named != node);
                for id in ids {
                    let key = (node.to_owned(), id.clone());
                    self.taken.retain(|(taken, _)| *taken != key);
                    self.named.insert(key, Named { epoch, service_manager });
                }
            }
            Seen::HandedOver { service_manager, at, question } => {
                let key = ((question.node.clone(), question.id.clone()), question.epoch);
                self.judge(at, &key)?;
                self.asked.insert((service_manager, question.seq), key);
            }
            Seen::TakenOver { service_manager, seq } => {
                let asked = self.asked.get(&(service_manager, seq));
                hold(asked.is_some(), || format!("{service_manager} has not requested takeover {seq}"))?;
                self.taken.extend(asked.cloned());
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, cluster: &Cluster) -> Verdict {
        let (alive, service_manager) =
            (cluster.members(), cluster.service_manager().map(|service_manager| service_manager.me));
        for (key, named) in self.named.iter().filter(|((node, _), _)| !alive.contains(node)) {
            // Without a store, only the incarnation that received it knows it.
            let known = cluster.plan.store || Some(named.service_manager) == service_manager;
            // After a restart, the work belongs to the node's last incarnation.
            let taken = self.taken.range((key.clone(), named.epoch)..).any(|(taken, _)| taken == key);
            hold(!known || taken, || format!("{key:?} was orphaned and never taken over"))?;
        }
        Ok(())
    }
}

impl LeftBehind {
    fn judge(&self, at: Mono, start: &(Key, u64)) -> Verdict {
        let ((node, id), epoch) = start;
        let here = self.here.get(node);
        let named = self.named.get(&start.0).filter(|named| here == Some(&named.epoch));
        hold(named.is_none(), || format!("{id} of {node} is handed over and the node has it"))?;
        let gone = at.since(self.last.get(&(node.clone(), *epoch)).copied().unwrap_or_default());
        hold(here != Some(epoch) && gone >= LINGER, || {
            format!("{id} of {node} is handed over after the node was gone for {gone}")
        })?;
        hold(!self.taken.contains(start), || {
            format!("{id} of {node} is handed over and was taken over before")
        })
    }
}
