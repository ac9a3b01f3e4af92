//! The gateways of the cluster.

use std::sync::Arc;

use net::hello::Role;

use super::{Services, Setup};
use crate::{Error, LinkdConfig, Listen, Member, within};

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

        let context = self.context(&name, &member.readiness)?;
        let options = linkd::Options { is_development: true, ..Default::default() };
        let gateway =
            within(&name, linkd::launch(&config, context, member.directory.clone(), options)).await??;
        let linkd = gateway.linkd.clone();
        if !plan.holds_clients {
            linkd.open_ports();
        }

        node::task::spawn(gateway.clone().run());
        member.serve_ops(gateway.shutdown.clone(), gateway);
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
