//! Empties the providers of a batch of their matches. A stop would release the matches, and without a host of their
//! build they would be aborted.
//!
//! A provider that must restart again may be the only host of the release that is being rolled out. Its new builds
//! cannot hold back that restart, so they are checked afterwards.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use tokio::time::{Instant, sleep};

use super::Rollout;
use crate::matches::types;
use crate::rollout::builds::{Builds, Search};
use crate::rollout::survey::{Node, POLL_INTERVAL};
use crate::rollout::{RunOptions, matches};

/// The drained providers by name, each with its [instance](Node::instance).
type Hosts = BTreeMap<String, String>;

impl Rollout<'_> {
    /// Has these nodes hand their matches over, and waits for those that must finish instead.
    pub(super) async fn drain_matches(&self, stopping: &[&Node]) -> Result<()> {
        let RunOptions { scope, match_deadline, retire_old_version, .. } = self.options;
        let mut hosts = Hosts::new();
        for node in stopping.iter().filter(|node| is_host(node)) {
            let draining =
                async { scope.credentials.connect(&node.ops).await?.evacuate(*match_deadline).await };
            draining.await.with_context(|| format!("failed to drain {}", node.name))?;
            hosts.insert(node.name.clone(), node.instance().to_owned());
        }
        if hosts.is_empty() {
            return Ok(());
        }

        let nodes = self.wait_for_matches(&hosts).await?;
        if *retire_old_version {
            return Ok(());
        }

        for node in nodes.iter().filter(|node| hosts.contains_key(&node.name)) {
            self.check_last_builds(node, &nodes).await?;
        }
        Ok(())
    }

    /// Fails without waiting if `node` may be the last host for an unloaded match, which can stay open for days. It
    /// first reopens the provider, because a drained one loads no match.
    async fn check_last_builds(&self, node: &Node, nodes: &[Node]) -> Result<()> {
        let credentials = &self.options.scope.credentials;
        let name = &node.name;
        let last = matches::last_builds(node, nodes).without(&self.new_builds(name));
        let cause = match last.find_unloaded(&Search::new(credentials, name, nodes)).await {
            Ok(None) => return Ok(()),
            Ok(Some(lost)) => format!("{name} is the last host for {lost}"),
            Err(error) => {
                format!("{name} may be the last host for unloaded matches (failed to list them: {error:#})")
            }
        };

        let undrained = async { credentials.connect(&node.ops).await?.drain(false).await };
        undrained
            .await
            .with_context(|| format!("{cause}, and stays drained; undrain it, so that they can load"))?;
        bail!(
            "{cause}, so it is open again. Resume when they have ended, or abandon the rollout and start one with \
             that build in Match::CONTINUES (zones never end). --retire-old-version restarts it regardless"
        )
    }

    /// Records the builds of a provider that this rollout has restarted, and is about to restart again.
    pub(super) fn record_new_builds(&mut self, node: &Node) {
        if is_host(node) {
            self.progress.new_builds.entry(node.name.clone()).or_default().extend(Builds::of(node));
        }
    }

    fn new_builds(&self, name: &str) -> Builds {
        self.progress.new_builds.get(name).cloned().unwrap_or_default()
    }

    /// Fails if the repeated restart of the batch has left matches of a new build without a host, as a return to the
    /// previous release does.
    pub(super) async fn check_new_builds(&self, nodes: &[Node]) -> Result<()> {
        if self.options.retire_old_version {
            return Ok(());
        }

        for name in self.progress.batch.keys() {
            let dropped =
                nodes.iter().fold(self.new_builds(name), |left, node| left.without(&Builds::of(node)));
            let search = Search::new(&self.options.scope.credentials, name, nodes);

            // An ownerless match may be unloaded meanwhile, so this order misses none.
            let found = match dropped.find_ownerless(&search).await.context("failed to list the matches")? {
                None => {
                    dropped.find_unloaded(&search).await.context("failed to list the unloaded matches")?
                }
                found => found,
            };
            if let Some(lost) = found {
                bail!(
                    "the restart of {name} has left no host for {lost}; install a release that runs that build or has \
                     it in Match::CONTINUES. --retire-old-version continues regardless"
                );
            }
        }
        Ok(())
    }

    /// Fails if a node of the batch is missing from the node list, but still runs matches.
    pub(super) async fn check_unlisted(&self, nodes: &[Node]) -> Result<()> {
        let is_listed = |name: &str| nodes.iter().any(|node| node.name == name);
        for (name, node) in self.progress.batch.iter().filter(|(name, _)| !is_listed(name)) {
            let status = async { self.options.scope.credentials.connect(&node.ops).await?.status().await };
            let Ok(status) = status.await else { continue };

            // Another provider may have taken the address.
            if status["node"] == **name && types(&status).iter().any(|entry| entry["matches"] != 0) {
                bail!(
                    "{name} has matches, but is not registered; check its connection to the service manager"
                );
            }
        }
        Ok(())
    }

    /// Returns the last survey.
    async fn wait_for_matches(&self, hosts: &Hosts) -> Result<Vec<Node>> {
        let end = Instant::now() + self.options.match_deadline;
        let mut reported = String::new();
        loop {
            let nodes = self
                .wait(|nodes| silent_host(hosts, nodes).or_else(|| self.unready_outside_batch(nodes)))
                .await?;
            let has_restarted =
                |node: &&Node| hosts.get(&node.name).is_some_and(|old| old != node.instance());
            if let Some(node) = nodes.iter().find(has_restarted) {
                bail!("{} restarted during its drain; see its log", node.name);
            }

            let remaining = |node: &Node| {
                Some((node.name.clone(), matches::remaining(node, &nodes, &self.new_builds(&node.name))?))
            };
            let Some((name, why)) =
                nodes.iter().filter(|node| hosts.contains_key(&node.name)).find_map(remaining)
            else {
                return Ok(nodes);
            };
            if why != reported {
                self.report("draining", [&name], &why);
            }

            let is_late = Instant::now() >= end;
            if is_late && self.options.retire_old_version {
                return Ok(nodes);
            }
            if is_late {
                let waited = base::duration::format(self.options.match_deadline);
                bail!(
                    "after {waited}, {why}. It stays drained, and loads no unloaded match until an undrain; \
                     --retire-old-version restarts it regardless"
                );
            }

            reported = why;
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn is_host(node: &Node) -> bool {
    !types(&node.status).is_empty()
}

/// Describes a host that is missing from a survey or did not respond. It may still have matches.
fn silent_host(hosts: &Hosts, nodes: &[Node]) -> Option<String> {
    let name = hosts.keys().find(|name| !nodes.iter().any(|node| node.name == **name && is_host(node)))?;
    Some(format!("{name} does not report its matches; resume when it responds or has exited"))
}
