//! The gateways of the cluster.

use std::sync::Arc;

use linkd::StartError;
use net::hello::Role;

use super::{Services, stop_on_request};
use crate::{Error, LinkdConfig, Listen, within};

impl Services {
    pub(super) async fn start_linkd(&mut self, instance: u16) -> Result<(), Error> {
        let (plan, name) = (&self.plan, format!("linkd-{}", instance + 1));
        let mut member = self.join(&name, Role::Linkd, plan.ports.linkd_ops(instance))?;
        let (listen, ws_listen) = if instance == 0 { (plan.listen, plan.ws_listen) } else { (None, None) };
        let config = LinkdConfig {
            listen: listen.unwrap_or(plan.ports.linkd_clients(instance)),
            ws_listen: ws_listen.unwrap_or(Listen::At(plan.ports.linkd_websockets(instance))),
            provider_listen: plan.ports.linkd_providers(instance),
            ..plan.linkd.clone()
        };
        let directory = member.directory.clone();
        let env = linkd::Env {
            security: member.security.clone(),
            ticket_keys: plan.ticket_keys.clone(),
            ..linkd::Env::insecure(&plan.cluster, member.node.clone(), directory.clone())
        };
        let started = within(&name, linkd::start_with(&config, &plan.linkd_extra, env)).await?;
        let linkd = Arc::new(started.map_err(|error| match error {
            StartError::Listen { .. } => Error::port_in_use(error),
            error => Error::usage(error),
        })?);
        let (closing, stopping) = (linkd.clone(), linkd.clone());
        let stop = || async move { stopping.stop().await };
        let shutdown = stop_on_request(directory.clone(), move || closing.close_port(), stop)?;
        member.serve_ops(shutdown.clone(), linkd::Operator { linkd: linkd.clone(), directory, shutdown });
        plan.progress.line(&format!(
            "{name:<17} ready   clients {}{}  providers {}  ops {}",
            linkd.client_addr,
            linkd.ws_addr.map_or(String::new(), |addr| format!("  ws {addr}")),
            linkd.provider_addr,
            member.ops_addr
        ));
        self.linkds.push((member, linkd));
        Ok(())
    }
}
