//! The steps of a rollout: surge, restart a batch, wait for its nodes, probe.

mod drain;
mod leadership;
mod surge;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use net::hello::Role;
use node::output::print_line;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::RunOptions;
use super::journal::{Journal, Progress, Restarting};
use super::plan::{self, Pool};
use super::shell::Job;
use super::survey::{self, Node, POLL_INTERVAL, SETTLE_MAX};
use crate::Failed;

/// The pause between two runs of the probe in one observation window.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

struct Rollout<'a> {
    options: &'a RunOptions,
    journal: Journal,
    progress: Progress,
}

pub async fn run(options: &RunOptions) -> Result<(), Failed> {
    let scope = &options.scope;
    scope.strategy.check().map_err(Failed::Usage)?;
    if (scope.strategy.surge > 0) != options.add.is_some() {
        return Err(Failed::Usage("give --surge, --add and --remove together".to_owned()));
    }
    let (journal, saved) =
        Journal::open(&options.state).map_err(|error| Failed::Usage(format!("{error:#}")))?;
    let mut rollout = Rollout { options, journal, progress: saved.clone().unwrap_or_default() };
    if saved.is_some() {
        rollout.check_resume()?;
        let text = format!("resuming from {}", options.state.display());
        rollout.report("resumed", &rollout.progress.done, &text);
    } else {
        let nodes = survey::first(scope).await?;
        let pools = plan::pools(scope, &nodes)?;
        plan::show(scope, &pools, &nodes)?;
        rollout.probe(&nodes, &BTreeSet::new()).await.context("the rollout did not start")?;
        rollout.progress =
            Progress::new(pools, nodes.into_iter().map(|node| (node.name, node.ops)).collect());
    }
    rollout.skip_nodes();
    rollout.save()?;
    if let Err(cause) = rollout.restart_all().await {
        let state = options.state.display();
        let advice = format!("run the same command to resume, or remove {state} to abandon the rollout");
        return Err(anyhow!("the rollout is paused: {cause:#}\n{advice}").into());
    }
    let done = &rollout.progress.done;
    rollout.report("finished", done, &format!("the rollout has restarted {} nodes", done.len()));
    Ok(rollout.journal.remove()?)
}

fn list<'a>(names: impl IntoIterator<Item = &'a String>, separator: &str) -> String {
    names.into_iter().map(String::as_str).collect::<Vec<_>>().join(separator)
}

impl Rollout<'_> {
    async fn restart_all(&mut self) -> Result<()> {
        while let Some(pool) = self.progress.pools.first().cloned() {
            self.resume_batch(&pool).await?;
            while let Some(nodes) = self.begin_batch(&pool).await? {
                self.finish_batch(&pool, &nodes).await?;
            }
            self.remove_surge(&pool).await?;
            self.progress.pools.remove(0);
            self.save()?;
        }
        Ok(())
    }

    /// Continues the batch of a paused rollout.
    async fn resume_batch(&mut self, pool: &Pool) -> Result<()> {
        let batch: BTreeSet<_> = self.progress.batch.keys().cloned().collect();
        if batch.is_empty() {
            return Ok(());
        }

        let has_replied = |node: &&Node| batch.contains(&node.name) && !node.status.is_null();
        let mut nodes = self.wait_for_others(pool).await?;
        if nodes.iter().filter(has_replied).count() < batch.len() {
            // One failed query does not show that a node is down, and so needs no drain.
            sleep(SETTLE_MAX).await;
            nodes = self.wait_for_others(pool).await?;
            self.check_unlisted(&nodes).await?;
        }

        if self.progress.is_pending || self.progress.has_failed {
            // A supervisor may have started the old or faulty release again, which does not count as the restart.
            self.record_batch(nodes.iter().filter(has_replied))?;
        }

        let is_old = |node: &&Node| self.progress.batch[&node.name].instance == node.instance();
        let old: Vec<_> = nodes.iter().filter(has_replied).filter(is_old).collect();
        if !self.progress.has_failed && old.len() == batch.len() {
            // The load may have changed, so the batch needs its checks again.
            if old.iter().all(|node| node.problem.is_none()) {
                self.progress.batch.clear();
                return Ok(());
            }

            // A drained node keeps its players. A provider that no linkd reaches has none, and no known capacity.
            if old.iter().all(|node| pool.admits(node)) {
                self.check_capacity(pool, &nodes)?;
            }
        }
        self.finish_batch(pool, &nodes).await
    }

    /// Waits until the node list is complete and the nodes outside the batch are ready.
    async fn wait_for_others(&self, pool: &Pool) -> Result<Vec<Node>> {
        // A single service manager that is down has no list.
        if pool.role == Role::Directory.service_name()
            && pool.nodes.len() == 1
            && self.survey().await.is_err()
        {
            return Ok(Vec::new());
        }

        self.wait(|nodes| survey::warming(nodes).or_else(|| self.unready_outside_batch(nodes))).await
    }

    /// Records the next batch once the cluster can spare it. Returns the survey that it was recorded from, or `None`
    /// if the pool is finished. In a later survey, a node that has crashed would count as restarted.
    async fn begin_batch(&mut self, pool: &Pool) -> Result<Option<Vec<Node>>> {
        if pool.nodes.is_subset(&self.progress.done) {
            return Ok(None);
        }

        let mut nodes = self.add_surge(pool).await?;
        self.check_capacity(pool, &nodes)?;

        let strategy = &self.options.scope.strategy;
        let done = &self.progress.done;
        let Some(batch) = pool.batches(strategy, &nodes, done).into_iter().next() else { return Ok(None) };
        if let Some(major) = plan::stranded_version(pool, &batch, &nodes, done)
            && !self.options.retire_old_version
        {
            bail!(
                "the next batch has the last providers of version {major}, and they have players; wait until those \
                 have left, or add --retire-old-version"
            );
        }

        let names: BTreeSet<_> = batch.iter().map(|node| node.name.clone()).collect();
        if let Some(leader) = batch.iter().find(|node| node.is_leader()) {
            nodes = self.transfer_leadership(leader, pool).await?;
        }

        self.progress.is_pending = true;
        self.progress.has_failed = false;
        self.record_batch(nodes.iter().filter(|node| names.contains(&node.name)))?;
        Ok(Some(nodes))
    }

    fn check_capacity(&self, pool: &Pool, nodes: &[Node]) -> Result<()> {
        let Some(estimate) = pool.estimate(&self.options.scope.strategy, nodes) else { return Ok(()) };
        estimate.verdict().map_err(|why| anyhow!("the next batch of {pool} does not fit: {why}"))
    }

    fn record_batch<'a>(&mut self, nodes: impl Iterator<Item = &'a Node>) -> Result<()> {
        for node in nodes {
            let (host, ops, instance) = (node.host.clone(), node.ops.clone(), node.instance().to_owned());
            self.progress.batch.insert(node.name.clone(), Restarting { host, ops, instance });
        }
        self.save()
    }

    /// Restarts the nodes of the recorded batch that are not running again, and observes them.
    async fn finish_batch(&mut self, pool: &Pool, nodes: &[Node]) -> Result<()> {
        let batch = self.progress.batch.clone();
        let is_new = |node: &Node| batch.get(&node.name).is_some_and(|old| old.instance != node.instance());
        let is_back =
            |name: &str| nodes.iter().any(|node| node.name == name && is_new(node) && node.problem.is_none());

        let stopping: Vec<_> =
            nodes.iter().filter(|node| batch.contains_key(&node.name) && !is_back(&node.name)).collect();
        for node in &stopping {
            if self.progress.has_failed || is_new(node) {
                self.record_new_builds(node);
            }
        }
        self.save()?;

        self.drain_matches(&stopping).await?;
        self.progress.is_pending = false;
        self.save()?;

        let mut jobs = Vec::new();
        for (name, node) in batch.iter().filter(|(name, _)| !is_back(name)) {
            self.report("restarting", [name], &format!("restarting {name}"));
            let (role, host, ops) = (pool.role.as_str(), node.host.as_str(), node.ops.as_str());
            let variables = [
                ("ROLLOUT_NODE", name.as_str()),
                ("ROLLOUT_ROLE", role),
                ("ROLLOUT_HOST", host),
                ("ROLLOUT_OPS", ops),
            ];
            jobs.push((name, Job::start(&self.options.restart, &variables, self.options.timeout)?));
        }
        let mut outcome = Ok(());
        for (name, job) in jobs {
            let stopped = self.finish_stop(job, pool, std::slice::from_ref(name)).await;
            outcome = outcome.and(stopped.with_context(|| format!("--restart failed for {name}")));
        }
        outcome?;
        self.progress.has_failed = false;
        self.save()?;

        let is_old =
            |node: &&Node| batch.contains_key(&node.name) && !is_new(node) && !node.instance().is_empty();
        let old = |nodes: &[Node]| {
            nodes.iter().find(is_old).map(|node| format!("{} has not restarted; check --restart", node.name))
        };
        let nodes = self.wait(|nodes| old(nodes).or_else(|| self.unready(nodes, |_| true))).await?;

        let names = batch.into_keys().collect();
        let checks = async {
            self.check_new_builds(&nodes).await?;
            self.observe(&nodes, &names).await
        };
        if let Err(cause) = checks.await {
            // The next run restarts the batch again, with the release that the operator has corrected.
            self.progress.has_failed = true;
            self.record_batch(nodes.iter().filter(|node| names.contains(&node.name)))?;
            return Err(cause);
        }

        self.progress.batch.clear();
        self.progress.done.extend(names);
        self.save()
    }

    /// Waits for a command that stops these nodes. A provider's remaining commit log is no failure.
    async fn finish_stop(&self, job: Job, pool: &Pool, names: &[String]) -> Result<()> {
        if pool.role != Role::Provider.service_name() {
            return job.finish().await;
        }
        if job.finish_provider_stop().await? {
            let text =
                format!("warning: {} left a commit log, which the next provider applies", list(names, ", "));
            self.report("log_left", names, &text);
        }
        Ok(())
    }

    /// Probes until the observation window is over. No node may fail or restart meanwhile.
    async fn observe(&self, before: &[Node], batch: &BTreeSet<String>) -> Result<()> {
        self.report("observing", batch, &format!("observing {}", list(batch, ", ")));
        let end = Instant::now() + self.options.observe;
        loop {
            self.probe(before, batch).await?;
            let nodes = self.wait(|nodes| self.unready(nodes, |_| true)).await?;
            let has_restarted = |node: &&Node| {
                before.iter().any(|old| old.name == node.name && old.instance() != node.instance())
            };
            if let Some(node) = nodes.iter().find(has_restarted) {
                bail!("{} restarted during the observation window; see its log", node.name);
            }
            if Instant::now() >= end {
                self.report_unused(&nodes, batch);
                return Ok(());
            }
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Runs the probe through the batch's linkds, or through all if it has none.
    async fn probe(&self, nodes: &[Node], batch: &BTreeSet<String>) -> Result<()> {
        let mut linkds: Vec<&Node> = nodes.iter().filter(|node| node.role == Role::Linkd).collect();
        if linkds.iter().any(|linkd| batch.contains(&linkd.name)) {
            linkds.retain(|linkd| batch.contains(&linkd.name));
        }
        let (gateways, names) = (list(linkds.iter().map(|linkd| &linkd.client_addr), ","), list(batch, " "));
        let variables = [("ROLLOUT_GATEWAYS", gateways.as_str()), ("ROLLOUT_NODES", names.as_str())];
        Job::start(&self.options.probe, &variables, self.options.timeout)?
            .finish()
            .await
            .context("--probe failed")
    }

    /// Routing may send the probe's bots to other providers, and then the probe proves nothing about this one.
    fn report_unused(&self, nodes: &[Node], batch: &BTreeSet<String>) {
        for node in
            nodes.iter().filter(|node| batch.contains(&node.name) && node.status["counts"]["requests"] == 0)
        {
            let text =
                format!("warning: {} served no request; use more bots, or those of its version", node.name);
            self.report("unprobed", [&node.name], &text);
        }
    }

    /// Describes the first of the selected nodes that is missing or not ready.
    fn unready(&self, nodes: &[Node], is_selected: impl Fn(&str) -> bool) -> Option<String> {
        let is_missing = |name: &&String| is_selected(name) && !nodes.iter().any(|node| node.name == **name);
        if let Some(name) = self.progress.cluster.keys().find(is_missing) {
            return Some(format!("{name} is not running; start it, or --skip it"));
        }
        let mut selected = nodes.iter().filter(|node| is_selected(&node.name));
        selected.find_map(|node| Some(format!("{} {}", node.name, node.problem.as_ref()?)))
    }

    fn unready_outside_batch(&self, nodes: &[Node]) -> Option<String> {
        self.unready(nodes, |name| !self.progress.batch.contains_key(name))
    }

    /// Polls the nodes until `obstacle` finds none.
    async fn wait(&self, obstacle: impl Fn(&[Node]) -> Option<String>) -> Result<Vec<Node>> {
        let end = Instant::now() + self.options.timeout;
        loop {
            let why = match self.survey().await {
                Ok(nodes) => match obstacle(&nodes) {
                    Some(why) => why,
                    None => return Ok(nodes),
                },
                Err(why) => why,
            };
            if Instant::now() >= end {
                bail!("after {}, {why}", base::duration::format(self.options.timeout));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn survey(&self) -> Result<Vec<Node>, String> {
        survey::nodes(&self.options.scope, &self.progress.cluster.values().cloned().collect::<Vec<_>>()).await
    }

    /// The commands may be meant for other roles than those of the saved rollout.
    fn check_resume(&self) -> Result<(), Failed> {
        let (scope, Progress { pools, cluster, skipped, .. }) = (&self.options.scope, &self.progress);
        let is_chosen = |pool: &&Pool| scope.role.iter().any(|role| role.service_name() == pool.role);
        if let Some(pool) = pools.iter().find(|pool| !scope.role.is_empty() && !is_chosen(pool)) {
            return Err(Failed::Usage(format!(
                "{} holds an unfinished rollout of the {pool}, which --role excludes; resume it, or remove the file",
                self.options.state.display()
            )));
        }

        let is_member =
            |name: &&str| pools.iter().any(|pool| pool.is_raft_group() && pool.nodes.contains(*name));
        if let Some(name) = scope.skipped().find(is_member) {
            return Err(Failed::Usage(format!(
                "--skip: without {name}, a restart could cost its Raft group the majority; start it instead"
            )));
        }

        scope.check_skipped(cluster.keys().chain(skipped))
    }

    fn skip_nodes(&mut self) {
        for name in self.options.scope.skipped() {
            self.progress.skipped.insert(name.to_owned());
            self.progress.cluster.remove(name);
            self.progress.batch.remove(name);
            self.progress.pools.iter_mut().for_each(|pool| _ = pool.nodes.remove(name));
        }
    }

    fn save(&self) -> Result<()> {
        self.journal.save(&self.progress)
    }

    fn report<'a>(&self, event: &str, nodes: impl IntoIterator<Item = &'a String>, text: &str) {
        match self.options.scope.json {
            true => print_line(&json!({ "event": event, "nodes": Vec::from_iter(nodes) }).to_string()),
            false => print_line(text),
        }
    }
}
