//! A kicked session starts no further request on the kicking provider, on any connection, and its linkd
//! eventually closes it.
//!
//! Holds: Z-67.

use std::collections::BTreeSet;

use linkstead::players::LinkRef;
use linkstead::sim::request_queue;

use super::super::cluster::Cluster;
use super::super::network::ProcessId;
use super::{Invariant, Observed, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct KickedIsEnded {
    /// Kicked sessions by provider incarnation. Kicks do not survive a restart.
    kicked: BTreeSet<(ProcessId, LinkRef)>,
}

impl Invariant for KickedIsEnded {
    fn name(&self) -> &'static str {
        "kicked_is_ended"
    }

    fn see(&mut self, _observed: &Observed, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::Kicked { at, link } => {
                self.kicked.insert((*at, (*link).clone()));
            }
            Seen::Ended { pid } => self.kicked.retain(|(at, _)| at != pid),
            Seen::Sessions { at, key, actions, .. } => {
                for action in *actions {
                    let request_queue::Action::Run { sid, .. } = action else { continue };
                    let link = LinkRef { linkd: key.node.clone(), epoch: key.epoch, sid: *sid };
                    hold(!self.kicked.contains(&(at.pid, link)), || format!("{sid} is kicked and runs on"))?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, cluster: &Cluster) -> Verdict {
        for (pid, link) in &self.kicked {
            let there = cluster.holds(link);
            hold(!there, || format!("{link} was kicked by {pid:?} and is still there"))?;
        }
        Ok(())
    }
}
