//! The control instances of the cluster. They share one store, and do not join the service manager.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use control::{Config, Instance, Store};
use node::ops::{self, Ops, Readiness};
use node::task::Boxed;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{Services, listen};
use crate::{Error, within};

/// The subdirectory of the records' directory that holds operators, tasks and the audit log.
const DIR: &str = "control";

pub(super) struct Control {
    instance: Arc<Instance>,
    /// Closes the ops port.
    _ops: DropGuard,
}

impl Services {
    /// Starts `count` control instances. Their data persists if the records have a directory.
    ///
    /// # Errors
    ///
    /// Fails if a port is in use or the store cannot be opened.
    pub fn start_controls<'a>(
        &'a mut self,
        count: u16,
        records_dir: Option<&'a Path>,
    ) -> Boxed<'a, Result<(), Error>> {
        Box::pin(async move {
            let store = match records_dir {
                _ if count == 0 => return Ok(()),
                Some(dir) => Store::embedded(&dir.join(DIR)).await,
                None => Store::memory(),
            };
            let store = store.map_err(Error::usage)?;
            for number in 0..count {
                self.start_control(number, count > 1, store.clone()).await?;
            }
            Ok(())
        })
    }

    async fn start_control(&mut self, number: u16, has_peers: bool, store: Store) -> Result<(), Error> {
        let (ports, name) = (self.setup.plan.ports, format!("control-{}", number + 1));
        let (listener, ops_addr) = listen(ports.control_ops(number))?;
        let mut config = Config::default();
        (config.http.listen, config.agents) = (ports.control_http(number), ports.control_agents(number));
        (config.cluster.enabled, config.cluster.listen) = (has_peers, ports.control_mesh(number));
        config.cluster.advertise = config.cluster.listen.to_string();
        config.http.service_manager_ops =
            self.service_managers.all().map(|one| one.ops_addr.to_string()).collect();

        let readiness = Readiness::new(&[]);
        let context = self.setup.context(&name, &readiness)?;
        let control = within(&name, control::launch(&config, context, Some(store))).await??;
        let instance = control.instance.clone();

        let cancel = CancellationToken::new();
        let running = Box::pin(control.clone().run(readiness.clone()));
        node::task::spawn(cancel.clone().run_until_cancelled_owned(running));
        let page = Ops { shutdown: control.shutdown.clone(), readiness, metrics: self.setup.metrics.clone() };
        node::task::spawn(ops::serve(listener, page, Arc::new(control), cancel.clone()));
        self.setup.plan.progress.line(&format!(
            "{name:<17} ready   http {}  agents {}{}  ops {ops_addr}",
            instance.http_addr(),
            instance.agent_addr(),
            instance.cluster().mesh_addr().map_or(String::new(), |addr| format!("  mesh {addr}")),
        ));
        self.controls.push(Control { instance, _ops: cancel.drop_guard() });
        Ok(())
    }

    /// Returns the agent port for provider number `provider`. Providers take the instances in turn.
    pub fn control_addr(&self, provider: u16) -> Option<SocketAddr> {
        let index = usize::from(provider).checked_rem(self.controls.len())?;
        Some(self.controls[index].instance.agent_addr())
    }

    /// Returns the labels and URLs for the user: the consoles, and the set-up link while there is no operator.
    pub fn console_links(&self) -> Vec<(&'static str, String)> {
        let Some(first) = self.controls.first() else { return Vec::new() };
        let urls: Vec<_> = self.controls.iter().map(|control| control.instance.url()).collect();
        let setup = first.instance.setup_link().map(|link| ("set-up:", link));
        [("console:", urls.join(" or "))].into_iter().chain(setup).collect()
    }

    /// Returns the address of the first console.
    pub(crate) fn console_addr(&self) -> Option<SocketAddr> {
        self.controls.first().map(|control| control.instance.http_addr())
    }

    pub(super) async fn stop_controls(&self) {
        for Control { instance, .. } in &self.controls {
            instance.stop().await;
            self.setup.plan.progress.line(&format!("{:<17} stopped", instance.cluster().instance()));
        }
    }
}
