//! After healing, the service manager lists exactly the live nodes, and every node's view matches, including
//! removals. A service manager that has just restarted without state causes no removals from any view.
//!
//! Holds: H-11, H-13, Z-22, Z-23.

use std::collections::BTreeMap;

use base::Epoch;
use node::discovery::view;

use super::super::cluster::Cluster;
use super::super::member::Member;
use super::{Invariant, Listing, Observed, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct ViewsConverge;

impl Invariant for ViewsConverge {
    fn name(&self) -> &'static str {
        "views_converge"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        let Seen::View { at, listing, actions } = seen else { return Ok(()) };
        let is_authoritative =
            matches!(listing, Listing::Delta | Listing::Warm | Listing::Snapshot { warming: false });
        for action in *actions {
            if let view::Action::Changed { name, removed, .. } = action {
                let forgets = !is_authoritative && !removed.is_empty();
                hold(!forgets, || format!("{at} forgets {removed:?} of {name} by {listing:?}"))?;
            }
        }
        Ok(())
    }

    fn end(&mut self, cluster: &Cluster) -> Verdict {
        let Some(service_manager) = cluster.service_manager() else {
            return Err("there is no service manager".into());
        };
        let names: Vec<_> =
            service_manager.core.nodes().into_iter().map(|info| info.node.to_string()).collect();
        let alive = cluster.members();
        hold(names == alive, || format!("the service manager lists {names:?}, alive are {alive:?}"))?;
        let mut listed: BTreeMap<(String, String), (Epoch, String)> = BTreeMap::new();
        for info in service_manager.core.nodes() {
            for service in info.services {
                listed.insert((service.name, info.node.to_string()), (info.epoch, service.address));
            }
        }
        let same = |member: &Member| {
            let falls = |name: &str| {
                name == member.name || (member.name.ends_with('/') && name.starts_with(member.name))
            };
            let expected: BTreeMap<_, _> = listed.iter().filter(|((name, _), _)| falls(name)).collect();
            let seen = member.view.services(member.name);
            let equal = |((name, node), instance): (&(String, base::NodeId), &node::discovery::Instance)| {
                let known = expected.get(&(name.clone(), node.to_string()));
                known.is_some_and(|(epoch, address)| {
                    (*epoch, address) == (instance.epoch, &instance.service.address)
                })
            };
            let equal = seen.len() == expected.len() && seen.iter().all(equal);
            hold(equal, || format!("the service manager lists {expected:?}, seen are {:?}", seen.keys()))
        };
        for linkd in cluster.linkds() {
            hold(linkd.member.is_admitted(), || "a linkd has no session with the service manager".into())?;
            same(&linkd.member)?;
        }
        cluster.providers().try_for_each(|provider| same(&provider.member))
    }
}
