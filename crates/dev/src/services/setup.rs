//! The inputs from which every node of the cluster starts.

use std::net::SocketAddr;

use base::{NodeId, Span};
use net::Security;
use net::hello::Role;
use node::config::NodeConfig;
use node::lifecycle::Budgets;
use node::ops::Readiness;
use node::service::Context;
use node::telemetry::Metrics;
use node::{Clock, Join, Shutdown};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::{Error, Member, Plan};

/// No load balancer has to notice the stop of a service here.
const BUDGETS: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(1),
    drain: Span::secs(8),
    save: Span::secs(3),
    grace: Span::secs(13),
};

#[derive(Clone)]
pub(super) struct Setup {
    pub plan: Plan,
    pub config: NodeConfig,
    pub metrics: Option<Metrics>,
    /// Whether other nodes may have state from an earlier process of this one.
    pub is_restart: bool,
}

impl Setup {
    /// Runs the start of the node `name`: in a simulation on its own machine, and otherwise in the caller.
    pub async fn on<T: Send + 'static>(
        &self,
        name: &str,
        start: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Result<T, Error> {
        let start = node::task::boxed(start);
        match &self.plan.simulation {
            Some(simulation) => simulation.on(name, || start).await?,
            None => start.await,
        }
    }

    /// Returns the inputs of a service. When an operator stops it, that node alone stops.
    pub fn context(&self, name: &str, readiness: &Readiness) -> Result<Context, Error> {
        Ok(Context {
            cluster: self.plan.cluster.clone(),
            node: NodeId::new(name).map_err(Error::usage)?,
            security: Security::Insecure,
            readiness: readiness.clone(),
            shutdown: Shutdown::new(BUDGETS, Clock::start()).map_err(Error::failed_to("set up a node"))?,
        })
    }

    pub fn listen_for_ops(&self, addr: SocketAddr) -> Result<(Option<TcpListener>, SocketAddr), Error> {
        if self.plan.simulation.is_some() {
            return Ok((None, addr));
        }
        super::listen(addr).map(|(listener, addr)| (Some(listener), addr))
    }

    pub fn join(&self, name: &str, role: Role, ops: SocketAddr) -> Result<Member, Error> {
        let node = NodeId::new(name).map_err(Error::usage)?;
        let (ops_listener, ops_addr) = self.listen_for_ops(ops)?;
        let (cancel, readiness) = (CancellationToken::new(), Readiness::new(&[]));
        let security = Security::Insecure;
        let join =
            Join::new(&self.config, node.clone(), role.as_str(), ops_addr.to_string(), security.clone());
        let service_manager = node::discovery::join(join, cancel.clone());
        let metrics = self.metrics.clone();
        Ok(Member {
            node,
            directory: service_manager,
            ops_addr,
            security,
            cancel,
            readiness,
            metrics,
            shutdown: None,
            ops_listener,
        })
    }
}
