//! The shell of the directory: tonic sessions in front, one loop around the core, the ops port beside it.

mod codec;
mod dialer;
mod disk;
mod facts;
mod front;
mod hub;
mod keeper;
mod lead;
mod operate;
mod outbox;
mod restore;
mod seat;
mod session;

use std::pin::Pin;
use std::sync::Arc;

use base::NodeId;
use net::{NetIo, Security};
use node::config::{BadSetting, NodeConfig};
use node::lifecycle::BadBudgets;
use node::listen::{Bounded, Incoming};
use node::ops::{self, Ops, Readiness};
use node::telemetry::Metrics;
use node::{Clock, Home, Shutdown};
use store::StoreError;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::config::{ServiceManagerConfig, StoreKind};
use crate::directory::DIALLING_MAX;
use front::Front;
use operate::Operator;
pub use outbox::{Answers, Outbox, outbox};
pub use restore::restore;
use seat::Seat;
pub use session::{Input, session};

/// Messages of all sessions on their way to the core; when it is full, sessions are read no further.
const INPUTS_MAX: usize = 1_024;
/// The condition of readiness that is met when what earlier lives have saved is open.
const STORE: &str = "store";
/// How long open connections may hold up the end.
const GOODBYE: std::time::Duration = std::time::Duration::from_millis(500);

/// What every process has made before it serves.
#[derive(Debug)]
pub struct Parts {
    pub node: NodeId,
    pub cluster: String,
    pub clock: Clock,
    /// Epochs begin above this, which no earlier start of this directory may have reached: without a durable store the
    /// wall clock's microseconds.
    pub epoch_start: u64,
    pub shutdown: Shutdown,
    pub readiness: Readiness,
    pub metrics: Option<Metrics>,
    /// The ops port; None: none is served.
    pub ops: Option<TcpListener>,
    /// How nodes prove who they are.
    pub security: Security,
    /// Where one of several directories does the work of its group.
    pub home: Home,
}

impl Parts {
    /// From `[node]`, without certificates. Without an id it is `service-manager-1`.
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
        let home = Home::Threads;
        Ok(Self { node, cluster, clock, epoch_start, shutdown, readiness, metrics, ops, security, home })
    }
}

/// Why the directory does not serve, or no more.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The operator's to mend.
    #[error("{}", .0.iter().map(BadSetting::to_string).collect::<Vec<_>>().join("\n"))]
    Config(Vec<BadSetting>),
    /// The operator's to mend.
    #[error("node.id: {0}")]
    NodeId(String),
    /// The operator's to mend.
    #[error(transparent)]
    Budgets(#[from] BadBudgets),
    #[error("the directory's port failed: {0}; start again")]
    Transport(#[from] tonic::transport::Error),
    #[error("the directory's ops port failed: {0}; start again")]
    Ops(#[from] std::io::Error),
    /// What it can't save it may not answer, so it ends.
    #[error("service_manager.store: {0}")]
    Store(#[from] StoreError),
    /// The operator's to mend.
    #[error("service_manager.raft: {0}")]
    Group(#[from] consensus::StartError),
    /// Its group goes on without it.
    #[error("this directory can be no member of its group any more: {0}")]
    Member(String),
}

/// Serves on `listener` (from `net`) until `cancel` or until `parts.shutdown` has been through its stages.
pub async fn run(
    config: &ServiceManagerConfig,
    listener: TcpListener,
    parts: Parts,
    cancel: CancellationToken,
) -> Result<(), ServeError> {
    run_over_tcp(config, listener, parts, cancel).await
}

/// Boxed and never inlined, so that the server is compiled once, in this crate and with its optimisation level.
#[inline(never)]
fn run_over_tcp(
    config: &ServiceManagerConfig,
    listener: TcpListener,
    parts: Parts,
    cancel: CancellationToken,
) -> Pin<Box<dyn Future<Output = Result<(), ServeError>> + Send + '_>> {
    Box::pin(run_with(net::Tcp, consensus::join_over_tcp, config, listener, parts, cancel))
}

/// The same over another network than TCP: a simulated one. The ops port stays TCP's.
pub async fn run_over<N: NetIo + std::fmt::Debug>(
    net: N,
    config: &ServiceManagerConfig,
    listener: N::Listener,
    parts: Parts,
    cancel: CancellationToken,
) -> Result<(), ServeError> {
    run_with(net, consensus::join_over, config, listener, parts, cancel).await
}

async fn run_with<N: NetIo + std::fmt::Debug>(
    net: N,
    join: consensus::JoinFn<N>,
    config: &ServiceManagerConfig,
    listener: N::Listener,
    parts: Parts,
    cancel: CancellationToken,
) -> Result<(), ServeError> {
    config.check().map_err(ServeError::Config)?;
    let (inputs, receiver) = mpsc::channel(INPUTS_MAX);
    let (dials, to_dial) = mpsc::channel(DIALLING_MAX);
    let seat = Seat::new(config, &parts, dials);
    let status = seat.status.clone();
    let group = match config.store {
        StoreKind::Raft => Some(lead::join(&net, join, parts.home, config, &parts).await?),
        StoreKind::Memory | StoreKind::Redb | StoreKind::Sled => None,
    };
    // Everything ends with `over`: by cancel, at the end of a stop, or because one part failed.
    let over = cancel.child_token();
    let _over = over.clone().drop_guard();
    let deciding: Pin<Box<dyn Future<Output = Result<(), ServeError>> + Send>> = match &group {
        Some(group) => {
            let serves = net.local_addr(&listener)?;
            Box::pin(lead::lead(seat, group.clone(), serves, receiver, over.clone()))
        }
        None => Box::pin(seat.remember().await?.decide(receiver, over.clone())),
    };
    parts.readiness.met(STORE);
    let dialling = dialer::run(net.clone(), to_dial, inputs.clone());
    let operator = Operator::new(&parts, config.store, status, group.clone(), inputs.clone());
    let operator = Arc::new(operator);

    let incoming = Bounded::over(net, listener, config.sessions_max, config.hello.0.max(config.ttl.0));
    let sessions = serve(config, incoming.incoming(parts.security), inputs, over.clone());
    let ops = Ops { shutdown: parts.shutdown.clone(), readiness: parts.readiness, metrics: parts.metrics };
    let mut ops_port = JoinSet::new();
    if let Some(listener) = parts.ops {
        ops_port.spawn(ops::serve(listener, ops, operator, over.clone()));
    }
    let stop = async {
        // Nothing is in flight here that a drain would wait for, and everything that was answered is saved.
        if let Err(error) = parts.shutdown.run(|| async {}, || async { Ok(()) }).await {
            tracing::warn!(%error, "the stop was not clean");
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
    // Whoever asked for this stop is answered before the process ends.
    over.cancel();
    ops_port.join_next().await;
    if let Some(group) = group {
        group.stop().await;
    }
    ended
}

async fn serve<N: NetIo>(
    config: &ServiceManagerConfig,
    incoming: Incoming<N>,
    inputs: mpsc::Sender<Input>,
    over: CancellationToken,
) -> Result<(), ServeError> {
    let service =
        Front(Arc::new(session::Sessions::new(inputs, config.outbox_max, config.outbox_bytes_max.bytes())));
    let serving = tonic::transport::Server::builder()
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .http2_keepalive_interval(Some(config.ttl.0))
        .add_service(service)
        .serve_with_incoming_shutdown(incoming, over.clone().cancelled_owned());
    tokio::select! {
        biased;
        served = serving => Ok(served?),
        () = async { over.cancelled().await; tokio::time::sleep(GOODBYE).await } => Ok(()),
    }
}

/// A node has one session on its connection; a reconnect may overlap the old one.
const STREAMS_PER_CONNECTION_MAX: u32 = 4;
