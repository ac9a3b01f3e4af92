//! The global caches of `up`: a single node or a Raft group.

use std::sync::Arc;

use anyhow::Context;
use net::hello::Role;
use node::config::{RaftConfig, Time};
use node::lifecycle::Budgets;
use node::{Clock, Shutdown};

use super::{Cluster, stop_on_request, within};
use crate::Failed;
use crate::config::default_id;
use crate::up::Progress;

impl Cluster {
    /// Returns each global cache's Raft settings; empty for a single node.
    pub(super) fn global_cache_group(&mut self, global_caches: u16) -> Result<Vec<RaftConfig>, Failed> {
        let ports = self.ports;
        self.group((0..global_caches).map(|at| (global_cache_name(at), ports.arbiter_raft(at))).collect())
    }

    pub(super) async fn start_global_cache(
        &mut self,
        instance: u16,
        group: &[RaftConfig],
        progress: Progress,
    ) -> Result<(), Failed> {
        let name = &global_cache_name(instance);
        let (part, listener) = self.part(name, Role::Arbiter, self.ports.arbiter_ops(instance))?;
        // A new cluster has no earlier grants, so it needs no grace period.
        let config = global_cache::Config {
            listen: self.ports.arbiter(instance),
            grace: Some(Time::millis(0)),
            ..global_cache::Config::default()
        };
        let config = match group.get(usize::from(instance)) {
            Some(raft) => {
                global_cache::Config { mode: global_cache::config::Mode::Raft, raft: raft.clone(), ..config }
            }
            None => config,
        };
        let directory = part.directory()?;
        let epoch = within(name, directory.epoch()).await?.context("failed to join the cluster")?;
        let (cluster, node, security) =
            (self.config.cluster.clone(), part.node.clone(), part.security.clone());
        let env = global_cache::Env { cluster, node: node.clone(), epoch, security };
        let started = within(name, global_cache::start(&config, env)).await?;
        let server = Arc::new(started.map_err(|error| Failed::Usage(error.to_string()))?);
        server.announce(&directory);
        let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).context("budgets")?;
        let (stopping, leaving) = (server.clone(), directory.clone());
        let stop = || async move { stopping.stop().await };
        tokio::spawn(stop_on_request(shutdown.clone(), leaving, || {}, stop));
        let operator =
            global_cache::Operator { node, server: server.clone(), directory, shutdown: shutdown.clone() };
        part.serve_ops(listener, shutdown, operator)?;
        progress.line(&format!("{name:<17} ready   providers {}  ops {}", server.addr, part.ops_addr));
        self.global_caches.push((part, server));
        Ok(())
    }
}

fn global_cache_name(instance: u16) -> String {
    match instance {
        0 => default_id(Role::Arbiter).to_owned(),
        _ => format!("global-cache-{}", instance + 1),
    }
}
