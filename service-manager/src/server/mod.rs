//! The I/O shell of the service manager: tonic sessions, the event loop around the core, and the ops port.

mod codec;
mod dialer;
mod disk;
mod factory;
mod grpc;
mod hub;
mod launch;
mod lead;
mod operate;
mod outbox;
mod persistence;
mod restore;
mod saved_state;
mod session;

use std::pin::Pin;
use std::sync::Arc;

use base::NodeId;
use net::Security;
use net::machine::Listener;
use node::config::{BadSetting, NodeConfig};
use node::lifecycle::BadBudgets;
use node::listen::{Bounded, Incoming};
use node::ops::{self, Ops, Readiness, RoleSlot};
use node::telemetry::Metrics;
use node::{Clock, Placement, Shutdown};
use store::StoreError;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::config::{ServiceManagerConfig, StoreKind};
use crate::registry::DIALLING_MAX;
use factory::HubFactory;
use grpc::GrpcService;
pub use launch::{Running, launch};
use operate::Operator;
pub use outbox::{Answers, Outbox, outbox};
pub use persistence::ClaimStore;
pub use restore::restore;
pub use session::{Input, session};

/// Capacity of the core's input queue. Sessions are not read while it is full.
const INPUTS_MAX: usize = 1_024;
/// The readiness condition that is met once the store is open.
pub const STORE: &str = "store";
/// How long open connections may delay a shutdown.
const GOODBYE: std::time::Duration = std::time::Duration::from_millis(500);

/// The process-wide resources that the server needs.
#[derive(Debug)]
pub struct Parts {
    pub node: NodeId,
    pub cluster: String,
    pub clock: Clock,
    /// Epochs start above this, which no earlier incarnation may have reached. Without a durable store, use
    /// the wall clock in microseconds.
    pub epoch_start: u64,
    pub shutdown: Shutdown,
    pub readiness: Readiness,
    pub metrics: Option<Metrics>,
    /// The ops listener, if any.
    pub ops: Option<TcpListener>,
    /// How nodes authenticate.
    pub security: Security,
    /// Where the Raft member runs.
    pub home: Placement,
}

impl Parts {
    /// Builds the parts from `[node]`, without certificates. The default ID is `service-manager-1`.
    pub fn new(
        config: &NodeConfig,
        ops: Option<TcpListener>,
        metrics: Option<Metrics>,
    ) -> Result<Self, ServeError> {
        let id = if config.id.is_empty() { "service-manager-1" } else { config.id.as_str() };
        let node = NodeId::new(id).map_err(|error| ServeError::NodeId(error.to_string()))?;
        let clock = Clock::start();
        let shutdown = Shutdown::new(config.budgets(), clock)?;
        let readiness = Readiness::new(&[STORE]);
        let (cluster, security) = (config.cluster.clone(), Security::Insecure);
        let epoch_start = node::clock::unix_micros();
        let home = Placement::current();
        Ok(Self { node, cluster, clock, epoch_start, shutdown, readiness, metrics, ops, security, home })
    }
}

/// Why the service manager failed to start or stopped.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// Invalid settings.
    #[error("{}", .0.iter().map(BadSetting::to_string).collect::<Vec<_>>().join("\n"))]
    Config(Vec<BadSetting>),
    /// An invalid node ID.
    #[error("node.id: {0}")]
    NodeId(String),
    /// Invalid shutdown time budgets.
    #[error(transparent)]
    Budgets(#[from] BadBudgets),
    #[error("the service manager's listener failed: {0}; restart it")]
    Transport(#[from] tonic::transport::Error),
    #[error("the service manager's ops listener failed: {0}; restart it")]
    Ops(#[from] std::io::Error),
    /// The store failed. The service manager stops, since it cannot respond without saving.
    #[error("service_manager.store: {0}")]
    Store(#[from] StoreError),
    /// The Raft member failed to start.
    #[error("service_manager.raft: {0}")]
    Group(#[from] consensus::StartError),
    /// The Raft member failed. Its group continues without it.
    #[error("the service manager's Raft member has failed: {0}")]
    Member(String),
}

/// Serves on `listener` (from `net`) until `cancel` or until `parts.shutdown` has been through its stages.
pub async fn run(
    config: &ServiceManagerConfig,
    listener: TcpListener,
    parts: Parts,
    cancel: CancellationToken,
) -> Result<(), ServeError> {
    run_on(config, Listener::Real(listener), parts, cancel).await
}

/// [`run`] on a real or a simulated machine.
// Boxed and never inlined, so that the server is compiled once, in this crate and with its optimisation level.
#[inline(never)]
pub fn run_on(
    config: &ServiceManagerConfig,
    listener: Listener,
    parts: Parts,
    cancel: CancellationToken,
) -> Pin<Box<dyn Future<Output = Result<(), ServeError>> + Send + '_>> {
    Box::pin(run_with(config, listener, parts, None, cancel))
}

async fn run_with(
    config: &ServiceManagerConfig,
    listener: Listener,
    parts: Parts,
    host_store: Option<Arc<dyn ClaimStore>>,
    cancel: CancellationToken,
) -> Result<(), ServeError> {
    config.check().map_err(ServeError::Config)?;
    let (inputs, receiver) = mpsc::channel(INPUTS_MAX);
    let (dials, to_dial) = mpsc::channel(DIALLING_MAX);
    let factory = HubFactory::new(config, &parts, dials);
    let status = factory.status.clone();
    let group = match config.store_kind() {
        StoreKind::Raft => Some(lead::join(parts.home, config, &parts).await?),
        StoreKind::Memory | StoreKind::Redb | StoreKind::Sled => None,
    };
    // `over` stops everything: on cancellation, after a shutdown, or when one part fails.
    let over = cancel.child_token();
    let _over = over.clone().drop_guard();
    let deciding: Pin<Box<dyn Future<Output = Result<(), ServeError>> + Send>> = match &group {
        Some(group) => {
            group.show_readiness_in(parts.readiness.clone());
            let serves = listener.local_addr()?;
            Box::pin(lead::lead(factory, group.clone(), serves, receiver, over.clone()))
        }
        None => Box::pin(factory.open(host_store).await?.decide(receiver, over.clone())),
    };
    parts.readiness.met(STORE);
    let dialling = dialer::run(to_dial, inputs.clone());
    let operator = Operator::new(&parts, config.store_kind(), status, group.clone(), inputs.clone());
    let operator = Arc::new(RoleSlot::there(Arc::new(operator)));

    let incoming = Bounded::over(listener, config.sessions_max, config.hello.0.max(config.ttl.0));
    let ops = Ops { shutdown: parts.shutdown.clone(), readiness: parts.readiness, metrics: parts.metrics };
    let sessions =
        serve(config, incoming.incoming(parts.security.clone()), inputs, ops.clone(), over.clone());
    let mut ops_port = JoinSet::new();
    if let Some(listener) = parts.ops {
        ops_port.spawn(ops::serve_secured(listener, ops, operator, parts.security, over.clone()));
    }
    let stop = async {
        // There is nothing to drain, and everything acknowledged is already saved.
        let resign = || async {
            if let Some(group) = &group {
                group.resign().await;
            }
        };
        if let Err(error) = parts.shutdown.run(resign, || async { Ok(()) }).await {
            tracing::warn!(%error, "shutdown was not clean");
        }
    };
    let ended = tokio::select! {
        biased;
        () = cancel.cancelled() => Ok(()),
        () = stop => Ok(()),
        ended = deciding => ended,
        () = dialling => Ok(()),
        served = sessions => served,
        Some(served) = ops_port.join_next() => served.unwrap_or_else(|panic| Err(panic.into())).map_err(ServeError::from),
    };
    // Let the ops port respond to the stop request before the process exits.
    over.cancel();
    ops_port.join_next().await;
    if let Some(group) = group {
        group.stop().await;
    }
    ended
}

async fn serve(
    config: &ServiceManagerConfig,
    incoming: Incoming,
    inputs: mpsc::Sender<Input>,
    ops: Ops,
    over: CancellationToken,
) -> Result<(), ServeError> {
    let service = GrpcService(Arc::new(session::Sessions::new(
        inputs,
        config.outbox_max,
        config.outbox_bytes_max.bytes(),
    )));
    let serving = tonic::transport::Server::builder()
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .http2_keepalive_interval(Some(config.ttl.0))
        .add_service(service)
        .add_service(ops::health(ops))
        .serve_with_incoming_shutdown(incoming, over.clone().cancelled_owned());
    tokio::select! {
        biased;
        served = serving => Ok(served?),
        () = async { over.cancelled().await; tokio::time::sleep(GOODBYE).await } => Ok(()),
    }
}

/// A node has one session on its connection; a reconnect may overlap the old one.
const STREAMS_PER_CONNECTION_MAX: u32 = 4;
