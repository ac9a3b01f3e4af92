//! The global caches of the cluster: a single node or a Raft group.

use std::sync::Arc;

use global_cache::config::Mode;
use global_cache::{Config, Env, Operator, StartError};
use net::hello::Role;
use node::config::{RaftConfig, Time};

use super::{Services, stop_on_request};
use crate::{Error, within};

impl Services {
    pub(super) async fn start_global_caches(&mut self) -> Result<(), Error> {
        let (count, ports) = (self.plan.global_caches, self.plan.ports);
        let group = self.raft_group((0..count).map(|at| (name(at), ports.arbiter_raft(at))).collect())?;
        for instance in 0..count {
            self.start_global_cache(instance, group.get(usize::from(instance))).await?;
        }
        Ok(())
    }

    async fn start_global_cache(&mut self, instance: u16, raft: Option<&RaftConfig>) -> Result<(), Error> {
        let (plan, name) = (&self.plan, name(instance));
        let mut member = self.join(&name, Role::Arbiter, plan.ports.arbiter_ops(instance))?;
        let config = Config {
            listen: plan.ports.arbiter(instance),
            // A new cluster has no earlier grants, so it needs no grace period.
            grace: Some(Time::millis(0)),
            mode: raft.map_or(Mode::Memory, |_| Mode::Raft),
            raft: raft.cloned().unwrap_or_default(),
            ..Config::default()
        };
        let (node, service_manager) = (member.node.clone(), member.directory.clone());
        let epoch =
            within(&name, service_manager.epoch()).await?.map_err(Error::failed_to("join the cluster"))?;
        let (cluster, security) = (plan.cluster.clone(), member.security.clone());
        let env = Env { cluster, node: node.clone(), epoch, security };
        let started = within(&name, global_cache::start(&config, env)).await?;
        let server = Arc::new(started.map_err(|error| match error {
            StartError::Listen(_) => Error::port_in_use(error),
            error => Error::usage(error),
        })?);
        server.announce(&service_manager);
        server.show_readiness_in(&member.readiness);
        let stopping = server.clone();
        let shutdown = stop_on_request(service_manager.clone(), || async move { stopping.stop().await })?;
        member.serve_ops(
            shutdown.clone(),
            Operator { node, server: server.clone(), directory: service_manager, shutdown },
        );
        plan.progress.line(&format!("{name:<17} ready   providers {}  ops {}", server.addr, member.ops_addr));
        self.global_caches.push((member, server));
        Ok(())
    }
}

fn name(instance: u16) -> String {
    format!("global-cache-{}", instance + 1)
}
