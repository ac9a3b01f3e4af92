//! The global caches of the cluster: a single node or a Raft group.

use std::sync::Arc;

use global_cache::Config;
use global_cache::config::Mode;
use net::hello::Role;
use node::config::{RaftConfig, Time};

use super::{Services, Setup};
use crate::{Error, Member, within};

pub(super) struct GlobalCache {
    pub member: Member,
    pub server: Arc<global_cache::Server>,
}

impl Services {
    pub(super) async fn start_global_caches(&mut self) -> Result<(), Error> {
        let (count, ports) = (self.setup.plan.global_caches, self.setup.plan.ports);
        let group = self.raft_group((0..count).map(|at| (name(at), ports.arbiter_raft(at))).collect())?;
        for instance in 0..count {
            let start =
                self.setup.clone().start_global_cache(instance, group.get(usize::from(instance)).cloned());
            self.global_caches.set(instance, self.setup.on(&name(instance), start).await?);
        }
        Ok(())
    }
}

impl Setup {
    pub(super) async fn start_global_cache(
        self,
        instance: u16,
        raft: Option<RaftConfig>,
    ) -> Result<GlobalCache, Error> {
        let (plan, name) = (&self.plan, name(instance));
        let mut member = self.join(&name, Role::Arbiter, plan.ports.arbiter_ops(instance))?;
        let config = Config {
            listen: plan.ports.arbiter(instance),
            // A new cluster has no earlier grants, so it needs no grace period.
            grace: (!self.is_restart).then_some(Time::millis(0)),
            mode: raft.as_ref().map_or(Mode::Memory, |_| Mode::Raft),
            raft: raft.unwrap_or_default(),
            ..Config::default()
        };

        let context = self.context(&name, &member.readiness)?;
        let cache = within(&name, global_cache::launch(&config, context, member.directory.clone())).await??;
        let server = cache.server.clone();
        // The server logs its own failure.
        node::task::spawn(cache.clone().run());
        member.serve_ops(cache.shutdown.clone(), cache);
        plan.progress.line(&format!("{name:<17} ready   providers {}  ops {}", server.addr, member.ops_addr));
        Ok(GlobalCache { member, server })
    }
}

pub(super) fn name(instance: u16) -> String {
    format!("global-cache-{}", instance + 1)
}
