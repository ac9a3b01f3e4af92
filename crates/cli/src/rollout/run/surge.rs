//! Adds nodes to a pool before its first batch, and removes them after its last.

use anyhow::{Context, Result};

use super::{Rollout, list};
use crate::rollout::journal::Progress;
use crate::rollout::plan::Pool;
use crate::rollout::shell::Job;
use crate::rollout::survey::Node;

impl Rollout<'_> {
    /// Returns the pool's nodes that were not there at the start.
    fn added(&self, pool: &Pool, nodes: &[Node]) -> Vec<String> {
        let Progress { cluster, skipped, .. } = &self.progress;
        let is_added = |node: &&Node| {
            pool.admits(node) && !cluster.contains_key(&node.name) && !skipped.contains(&node.name)
        };
        nodes.iter().filter(is_added).map(|node| node.name.clone()).collect()
    }

    /// Waits until all nodes are ready, including the added ones, and starts those that are missing.
    pub(super) async fn add_surge(&mut self, pool: &Pool) -> Result<Vec<Node>> {
        let nodes = self.wait(|nodes| self.unready(nodes, |_| true)).await?;
        let surge = self.options.scope.strategy.surge as usize;
        let missing = surge.saturating_sub(self.added(pool, &nodes).len());
        let Some(add) = self.options.add.as_ref().filter(|_| missing > 0 && pool.has_players()) else {
            return Ok(nodes);
        };
        self.progress.has_surged = true;
        self.save()?;
        self.report("adding", [], &format!("adding {missing} to the {pool}"));
        let count = missing.to_string();
        let variables =
            [("ROLLOUT_ROLE", &*pool.role), ("ROLLOUT_GROUP", &pool.group), ("ROLLOUT_COUNT", &count)];
        Job::start(add, &variables, self.options.timeout)?.finish().await.context("--add failed")?;
        let too_few = |nodes: &[Node]| {
            (self.added(pool, nodes).len() < surge)
                .then(|| format!("fewer than {surge} added nodes have joined"))
        };
        let nodes = self.wait(|nodes| self.unready(nodes, |_| true).or_else(|| too_few(nodes))).await?;
        self.observe(&nodes, &self.added(pool, &nodes).into_iter().collect()).await?;
        self.wait(|nodes| self.unready(nodes, |_| true).or_else(|| too_few(nodes))).await
    }

    pub(super) async fn remove_surge(&mut self, pool: &Pool) -> Result<()> {
        if !self.progress.has_surged {
            return Ok(());
        }
        let added = self.added(pool, &self.wait(|nodes| self.unready(nodes, |_| true)).await?);
        if !added.is_empty() {
            let names = list(&added, " ");
            let remove = self.options.remove.as_ref().with_context(|| format!("{names} need --remove"))?;
            self.report("removing", &added, &format!("removing {names}"));
            let variables =
                [("ROLLOUT_ROLE", &*pool.role), ("ROLLOUT_GROUP", &pool.group), ("ROLLOUT_NODES", &names)];
            let job = Job::start(remove, &variables, self.options.timeout)?;
            self.finish_stop(job, pool, &added).await.context("--remove failed")?;
            let remains = |node: &&Node| added.contains(&node.name);
            self.wait(|nodes| nodes.iter().find(remains).map(|node| format!("{} has not left", node.name)))
                .await?;
        }
        self.progress.has_surged = false;
        Ok(())
    }
}
