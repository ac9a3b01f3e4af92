//! A member's readiness: whether its group can rely on it while another member restarts. The members reach each other
//! regardless of it, so a new group still forms.

use std::sync::Arc;

use node::ops::Readiness;
use openraft::async_runtime::WatchReceiver;

use super::Group;
use crate::election::HEARTBEAT;
use crate::machine::Machine;

/// The name of the condition in `/readyz`.
const CONDITION: &str = "raft";

impl<M: Machine> Group<M> {
    /// Returns why this member is not ready; `None` for a voter that has applied the group's recent commits.
    fn unready(&self) -> Option<String> {
        let view = &self.0.view;
        if self.leads().is_ok() {
            let metrics = self.0.raft.metrics().borrow_watched().clone();
            view.observe_commit(&metrics.vote, metrics.last_applied);
        }
        if let Some(why) = view.waits() {
            return Some(why.to_string());
        }
        if !view.has_caught_up() {
            let why = "this member has not caught up with a leader of its Raft group; if this lasts, check that a \
                       majority is running and can reach this member's Raft port";
            return Some(why.to_owned());
        }
        let is_voter = view.membership().voter_ids().any(|voter| voter == view.member);
        (!is_voter).then(|| "this member is not a voter; add it with `linkstead raft add`".to_owned())
    }

    /// Makes a node's readiness follow this member's, from now until the member stops. Needs a runtime.
    pub fn show_readiness_in(&self, readiness: Readiness) {
        readiness.unmet(CONDITION, "this member is starting");
        // A strong reference would keep the storage open after a stop.
        let member = Arc::downgrade(&self.0);
        node::task::spawn(self.0.stop.clone().run_until_cancelled_owned(async move {
            while let Some(unready) = member.upgrade().map(|member| Self(member).unready()) {
                match unready {
                    Some(why) => readiness.unmet(CONDITION, why),
                    None => readiness.met(CONDITION),
                }
                tokio::time::sleep(HEARTBEAT).await;
            }
        }));
    }
}
