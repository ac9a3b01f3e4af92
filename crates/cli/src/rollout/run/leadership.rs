//! Moves the leadership of a Raft group away from the member that restarts next.

use anyhow::{Result, anyhow};
use base::NodeId;
use node::admin::Change;

use super::Rollout;
use crate::rollout::plan::Pool;
use crate::rollout::survey::Node;

/// Each attempt suspends the group's writes, so a group that keeps its leader pauses the rollout soon.
const ATTEMPTS_MAX: usize = 3;

impl Rollout<'_> {
    /// Returns a survey in which all nodes are ready and another member leads, unless the group has no other.
    ///
    /// The survey decides, since a transfer also fails if a member other than its target wins the election.
    pub(super) async fn transfer_leadership(&self, leader: &Node, pool: &Pool) -> Result<Vec<Node>> {
        let name = &leader.name;
        let successors = pool.nodes.iter().filter(|other| *other != name);
        let mut failure = None;
        for successor in successors.cycle().take(ATTEMPTS_MAX) {
            self.report(
                "transferring",
                [name],
                &format!("transferring the leadership from {name} to {successor}"),
            );
            let change = Change::Transfer(NodeId::new(successor)?);
            let transfer =
                async { self.options.scope.credentials.connect(&leader.ops).await?.group(change).await };
            let outcome = transfer.await;

            let nodes = self.wait(|nodes| self.unready(nodes, |_| true)).await?;
            if !nodes.iter().any(|node| node.name == *name && node.is_leader()) {
                return Ok(nodes);
            }
            failure =
                Some(outcome.map_or_else(|error| error.to_string(), |_| "it was elected again".to_owned()));
        }

        match failure {
            Some(why) => Err(anyhow!(
                "failed to transfer the leadership from {name} in {ATTEMPTS_MAX} attempts: {why}; see `linkstead raft status`"
            )),
            None => self.wait(|nodes| self.unready(nodes, |_| true)).await,
        }
    }
}
