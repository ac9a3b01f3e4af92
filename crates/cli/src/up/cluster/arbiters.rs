//! The arbiters of `up`: one that is alone, or several that agree.

use std::sync::Arc;

use anyhow::Context;
use net::hello::Role;
use node::config::{RaftConfig, Time};
use node::lifecycle::Budgets;
use node::{Clock, Shutdown};

use super::{Cluster, end_when_told, within};
use crate::Failed;
use crate::config::default_id;
use crate::up::Say;

impl Cluster {
    /// How each of so many arbiters finds the others; nothing for one that is alone.
    pub(super) fn arbiters_group(&mut self, arbiters: u16) -> Result<Vec<RaftConfig>, Failed> {
        let ports = self.ports;
        self.group((0..arbiters).map(|at| (arbiter_name(at), ports.arbiter_raft(at))).collect())
    }

    pub(super) async fn start_arbiter(
        &mut self,
        instance: u16,
        group: &[RaftConfig],
        say: Say,
    ) -> Result<(), Failed> {
        let name = &arbiter_name(instance);
        let (part, listener) = self.part(name, Role::Arbiter, self.ports.arbiter_ops(instance))?;
        // Nobody holds anything from before.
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
        let epoch = within(name, directory.epoch()).await?.context("joining")?;
        let (cluster, node, security) =
            (self.config.cluster.clone(), part.node.clone(), part.security.clone());
        let env = global_cache::Env { cluster, node: node.clone(), epoch, security };
        let started = within(name, global_cache::start(&config, env)).await?;
        let server = Arc::new(started.map_err(|error| Failed::Usage(error.to_string()))?);
        server.announce(&directory);
        let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).context("budgets")?;
        let (stopping, leaving) = (server.clone(), directory.clone());
        let stop = || async move { stopping.stop().await };
        tokio::spawn(end_when_told(shutdown.clone(), leaving, || {}, stop));
        let operator =
            global_cache::Operator { node, server: server.clone(), directory, shutdown: shutdown.clone() };
        part.serve_ops(listener, shutdown, operator)?;
        say.line(&format!("{name:<17} ready   providers {}  ops {}", server.addr, part.ops_addr));
        self.arbiters.push((part, server));
        Ok(())
    }
}

fn arbiter_name(instance: u16) -> String {
    match instance {
        0 => default_id(Role::Arbiter).to_owned(),
        _ => format!("global-cache-{}", instance + 1),
    }
}
