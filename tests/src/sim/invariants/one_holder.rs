//! A claimed key has one holder until it expires or, if it is tied to a node, until that node dies or changes
//! its epoch. A service manager without a store relearns claims from replays, and grants no new ones during
//! warm-up. At the end, exactly one node holds the singleton claim.

use std::collections::BTreeMap;

use base::Mono;

use super::super::cluster::Cluster;
use super::super::network::ProcessId;
use super::super::wants::OWNED;
use super::{Claimed, Invariant, Observed, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct OneHolder {
    held: BTreeMap<String, Held>,
    /// For each node, the service manager incarnation that last admitted it, and its epoch.
    here: BTreeMap<String, (ProcessId, u64)>,
}

#[derive(Debug)]
struct Held {
    value: Vec<u8>,
    until: Mono,
    /// The node that the claim is tied to.
    node: Option<String>,
    /// The service manager incarnation that last received it.
    service_manager: ProcessId,
}

impl Invariant for OneHolder {
    fn name(&self) -> &'static str {
        "one_holder"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        match *seen {
            Seen::Claimed(ref claimed) => return self.claimed(claimed),
            Seen::Lost { node, .. } => {
                self.here.remove(node);
                self.free(node);
            }
            Seen::Welcome { service_manager, node, epoch, claimed, .. } => {
                if epoch != claimed {
                    self.free(node);
                }
                self.here.insert(node.to_owned(), (service_manager, epoch));
            }
            // Nodes that have not reconnected by now are dead.
            Seen::Warm { service_manager } => {
                let here = &self.here;
                let back = |node: &String| here.get(node).is_some_and(|(life, _)| *life == service_manager);
                self.held.retain(|_, held| held.node.as_ref().is_none_or(back));
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, cluster: &Cluster) -> Verdict {
        let holds = |member: &&super::super::member::Member| member.wants.holds(OWNED);
        let holders: Vec<_> = cluster.joined().filter(holds).map(|member| member.node.to_string()).collect();
        hold(holders.len() == 1, || format!("the singleton claim belongs to {holders:?}"))
    }
}

impl OneHolder {
    fn free(&mut self, node: &str) {
        self.held.retain(|_, held| held.node.as_deref() != Some(node));
    }

    fn claimed(&mut self, claimed: &Claimed<'_>) -> Verdict {
        let Claimed { service_manager, remembers, warming, node, claim, at, until } = *claimed;
        let (key, value) = (claim.key.as_str(), claim.value.to_vec());
        let owner = (!claim.outlives_node).then(|| node.to_owned());
        let known = self.held.get(key).filter(|held| held.until > at);
        let Some(held) = known.filter(|held| remembers || held.service_manager == service_manager) else {
            self.held.insert(key.to_owned(), Held { value, until, node: owner, service_manager });
            return hold(remembers || claim.replay || !warming, || {
                format!("{node} is given {key} while its holder may not be back")
            });
        };
        let text = |value: &[u8]| String::from_utf8_lossy(value).into_owned();
        hold(held.value == value, || {
            format!("{key} is {:?}'s and is given to {:?}", text(&held.value), text(&value))
        })?;
        let (until, node) = (held.until.max(until), held.node.clone().and(owner));
        self.held.insert(key.to_owned(), Held { value, until, node, service_manager });
        Ok(())
    }
}
