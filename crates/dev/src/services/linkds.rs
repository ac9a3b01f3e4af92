//! The gateways of the cluster.

use std::sync::Arc;

use base::Span;
use linkd::StartError;
use net::hello::Role;
use node::lifecycle::Budgets;
use node::{Clock, Shutdown};

use super::{Services, Setup};
use crate::{Error, LinkdConfig, Listen, Member, within};

/// No load balancer has to notice the stop of a gateway here.
const BUDGETS: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(1),
    drain: Span::secs(8),
    save: Span::secs(3),
    grace: Span::secs(13),
};

pub(super) struct Gateway {
    pub member: Member,
    pub linkd: Arc<linkd::Linkd>,
}

impl Services {
    pub(super) async fn start_linkd(&self, instance: u16) -> Result<(), Error> {
        let start = self.setup.clone().start_linkd(instance);
        self.linkds.set(instance, self.setup.on(&name(instance), start).await?);
        Ok(())
    }

    pub(super) fn gateway_at(&self, addr: &str) -> Option<Arc<Gateway>> {
        self.linkds.all().find(|gateway| gateway.linkd.client_addr.to_string() == addr)
    }

    /// Begins to drain the gateway with this TCP address, and returns it.
    pub fn drain_linkd(&self, addr: &str, budget: std::time::Duration) -> Option<Arc<linkd::Linkd>> {
        let linkd = self.gateway_at(addr)?.linkd.clone();
        linkd.drain(std::time::Duration::ZERO, budget);
        Some(linkd)
    }
}

impl Setup {
    async fn start_linkd(self, instance: u16) -> Result<Gateway, Error> {
        let (plan, name) = (&self.plan, name(instance));
        let mut member = self.join(&name, Role::Linkd, plan.ports.linkd_ops(instance))?;
        let (listen, ws_listen) = if instance == 0 { (plan.listen, plan.ws_listen) } else { (None, None) };
        let config = LinkdConfig {
            listen: listen.unwrap_or(plan.ports.linkd_clients(instance)),
            ws_listen: ws_listen.unwrap_or(Listen::At(plan.ports.linkd_websockets(instance))),
            provider_listen: plan.ports.linkd_providers(instance),
            ..plan.linkd.clone()
        };
        let service_manager = member.directory.clone();
        let env = linkd::Env {
            security: member.security.clone(),
            is_development: true,
            ..linkd::Env::insecure(&plan.cluster, member.node.clone(), service_manager.clone())
        };
        let started = within(&name, linkd::start_closed(&config, env)).await?;
        let linkd = Arc::new(started.map_err(|error| match error {
            StartError::Listen { .. } => Error::port_in_use(error),
            error => Error::usage(error),
        })?);
        if !plan.holds_clients {
            linkd.open_ports();
        }

        linkd.show_drain_in(member.readiness.clone());
        let shutdown = Shutdown::new(BUDGETS, Clock::start()).map_err(Error::failed_to("set up a node"))?;
        let (stopping, requested, leaving) = (linkd.clone(), shutdown.clone(), service_manager.clone());
        node::task::spawn(async move {
            if let Err(error) = stopping.run_until_stopped(&requested).await {
                tracing::warn!(%error, "failed to stop gracefully; stopping anyway");
            }
            leaving.leave().await;
        });
        member.serve_ops(
            shutdown.clone(),
            linkd::Operator { linkd: linkd.clone(), directory: service_manager, shutdown },
        );
        plan.progress.line(&format!(
            "{name:<17} ready   clients {}{}  providers {}  ops {}",
            linkd.client_addr,
            linkd.ws_addr.map_or(String::new(), |addr| format!("  ws {addr}")),
            linkd.provider_addr,
            member.ops_addr
        ));
        Ok(Gateway { member, linkd })
    }
}

pub(super) fn name(instance: u16) -> String {
    format!("linkd-{}", instance + 1)
}
