//! One linkd instance: its listeners, worker threads and registration at the service manager.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use net::admission::HandshakeLimit;
use net::shortcuts::Shortcuts;
use net::{Network, Security, ServerTls};
use node::config::BadSetting;
use node::discovery::JoinError;
use node::{Directory, Placement, Service};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use wire::code::Code;

use crate::admission::AdmissionControl;
use crate::config::Config;
use crate::counters::Totals;
use crate::pool::{Ends, WorkerPool, start_workers};
use crate::ports::Ports;
use crate::router::{Found, SessionSelector};
use crate::worker::{Command, Shared};
use crate::{acceptor, auth, export, groups};

/// The service name that every linkd registers.
pub const SERVICE: &str = "linkd";
/// Timeout for a worker's reply. A worker that takes longer is considered stuck.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// Dependencies supplied by the hosting process.
#[derive(Debug, Clone)]
pub struct Env {
    pub cluster: String,
    pub node: NodeId,
    pub directory: Directory,
    /// How this linkd and its providers authenticate each other.
    pub security: Security,
    /// TLS for the client ports; `None` is plaintext.
    pub tls: Option<ServerTls>,
    /// In-memory ticket keys, in addition to `linkd.ticket.keys`.
    pub ticket_keys: Vec<wire::ticket::Key>,
    /// Whether it is a gateway of `dev` or a test, where open logins also reach a game with accounts.
    pub is_development: bool,
    /// Shared with a provider in this process.
    pub shortcuts: Shortcuts,
}

impl Env {
    /// Without certificates: for one machine.
    pub fn insecure(cluster: &str, node: NodeId, service_manager: Directory) -> Self {
        let (cluster, security) = (cluster.to_owned(), Security::Insecure);
        Self {
            cluster,
            node,
            directory: service_manager,
            security,
            tls: None,
            ticket_keys: Vec::new(),
            is_development: false,
            shortcuts: Shortcuts::default(),
        }
    }
}

/// Why a linkd failed to start. Nothing is left open.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Setting(#[from] BadSetting),
    #[error("linkd.{key}: {error}")]
    Listen { key: &'static str, error: io::Error },
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error("failed to spawn a worker thread: {0}")]
    Thread(io::Error),
}

/// A running linkd.
pub struct Linkd {
    pub client_addr: SocketAddr,
    /// `None`: no WebSocket port.
    pub ws_addr: Option<SocketAddr>,
    pub provider_addr: SocketAddr,
    certificate_hash: Option<String>,
    pub(crate) pool: Arc<WorkerPool>,
    pub(crate) limits: AdmissionControl,
    pub(crate) directory: Directory,
    pub(crate) node: NodeId,
    accepting: Mutex<Vec<JoinHandle<()>>>,
    watching: Vec<JoinHandle<()>>,
    ends: Mutex<Ends>,
    pub(crate) shared: Shared,
}

/// Validates the settings, alone and against this node's security mode.
fn validate(config: &Config, security: &Security) -> Result<(), BadSetting> {
    config.check()?;
    for warning in config.warnings() {
        tracing::warn!("{warning}");
    }
    if !security.may_listen(config.provider_listen) {
        let why = "providers beyond loopback must authenticate; give this node certificates";
        return Err(BadSetting::new("linkd", "provider_listen", why));
    }
    if let Some(listen) = config.clear_beyond_loopback() {
        tracing::warn!(%listen, "linkd.insecure_client is set: client traffic, including tickets, is unencrypted");
    }
    Ok(())
}

/// Starts a linkd: validates the settings, waits for the epoch, binds the ports, starts the workers and
/// registers.
pub async fn start(config: &Config, env: Env) -> Result<Linkd, StartError> {
    start_boxed(Network::machine(), Placement::current(), config, env, true).await
}

/// Like [`start`], but clients wait until [`Linkd::open_ports`].
pub async fn start_closed(config: &Config, env: Env) -> Result<Linkd, StartError> {
    start_boxed(Network::machine(), Placement::current(), config, env, false).await
}

/// Boxed and never inlined, so that the server is compiled once, in this crate and with its optimisation level.
#[inline(never)]
fn start_boxed<'a>(
    net: Network,
    home: Placement,
    config: &'a Config,
    env: Env,
    is_open: bool,
) -> Pin<Box<dyn Future<Output = Result<Linkd, StartError>> + Send + 'a>> {
    Box::pin(begin(net, home, config, env, is_open))
}

/// Starts a linkd without threads, in the caller's `LocalSet` on a current-thread runtime. With a simulated
/// network, the run is deterministic.
pub async fn start_over(net: Network, config: &Config, env: Env) -> Result<Linkd, StartError> {
    start_boxed(net, Placement::Here, config, env, true).await
}

async fn begin(
    net: Network,
    home: Placement,
    config: &Config,
    mut env: Env,
    is_open: bool,
) -> Result<Linkd, StartError> {
    validate(config, &env.security)?;
    env.tls = env.tls.map(|tls| if config.tls.require_tls13 { tls.tls13_only() } else { tls });
    let gate = config.gate(&env)?;
    let epoch = env.directory.epoch().await?;
    let ports = Ports::open(&net, config, env.tls.as_ref()).await?;
    let client_addr = ports.clients.addr;
    let provider_addr = ports.providers.addr;
    let ws_addr = ports.websockets.as_ref().map(|port| port.addr);
    let certificate_hash = ports.certificate_hash();

    let shared = Shared { shortcuts: env.shortcuts.clone(), ..Shared::new(config.worker_count(), gate) };
    let (pool, ends) = start_workers(home, config, &env, &shared)?;
    let pool = Arc::new(pool);
    pool.drain.ports_open.send_replace(is_open);
    let limits = AdmissionControl::new(config.caps());
    let greeting = acceptor::Greeting {
        cluster: env.cluster,
        node: env.node.clone(),
        directory: env.directory.clone(),
        security: env.security,
        strangers: HandshakeLimit::new(
            config.pending_handshakes_max,
            config.pending_handshakes_per_address_max,
        ),
    };
    let accepting = ports.serve(greeting, &limits, &pool);
    let mut watching = vec![
        node::task::spawn(export::run(pool.clone(), limits.clone())),
        node::task::spawn_essential(
            "the watch of provider groups",
            groups::watch(env.directory.clone(), config.module_prefixes.clone(), shared.clone()),
        ),
    ];
    watching.extend(reload_keys(&net, &shared.gate, config.keys_reload.0));
    let service = Service {
        name: SERVICE.into(),
        version: 0,
        address: env.directory.reachable(provider_addr),
        region: config.region.clone(),
        extra: addresses(&env.directory, pool.workers.len(), client_addr, ws_addr),
    };
    env.directory.register(vec![service.clone()]);
    watching.push(node::task::spawn(pool.drain.clone().advertise(env.directory.clone(), service)));
    tracing::info!(node = %env.node, %epoch, %client_addr, %provider_addr, workers = pool.workers.len(), "linkd runs");
    let (service_manager, node) = (env.directory, env.node);
    let (accepting, ends) = (Mutex::new(accepting), Mutex::new(ends));
    Ok(Linkd {
        client_addr,
        ws_addr,
        provider_addr,
        certificate_hash,
        pool,
        limits,
        directory: service_manager,
        node,
        accepting,
        watching,
        ends,
        shared,
    })
}

/// Starts the tasks that reload the authentication keys.
fn reload_keys(net: &Network, gate: &Arc<auth::Authenticator>, every: Duration) -> Vec<JoinHandle<()>> {
    let files =
        gate.has_keys().then(|| node::task::spawn(auth::reload_keys_periodically(gate.clone(), every)));
    let key_set = gate.key_set().map(|key_set| node::task::spawn(key_set.run(net.clone(), every)));
    files.into_iter().chain(key_set).collect()
}

/// Extra registration data: the worker count and the client addresses.
fn addresses(
    service_manager: &Directory,
    workers: usize,
    client: SocketAddr,
    ws: Option<SocketAddr>,
) -> BTreeMap<String, String> {
    let client = service_manager.reachable(client);
    let mut extra = BTreeMap::from([("workers".into(), workers.to_string()), ("client".into(), client)]);
    extra.extend(ws.map(|addr| ("ws".into(), service_manager.reachable(addr))));
    extra
}

impl Linkd {
    /// Returns the SHA-256 hash, in hexadecimal, of the certificate that it has created for QUIC. It creates one
    /// only if QUIC is enabled without `linkd.tls`.
    pub fn quic_certificate_hash(&self) -> Option<&str> {
        self.certificate_hash.as_deref()
    }

    /// Stops accepting connections. Existing sessions continue.
    pub fn close_port(&self) {
        for task in self.accepting.lock().drain(..) {
            task.abort();
        }
    }

    /// Ends one session, or all sessions of an account. Returns how many were ended.
    pub async fn kick(&self, who: SessionSelector, code: &'static Code, text: &str) -> usize {
        let mut sum = 0;
        for worker in &self.pool.workers {
            let (kicked, answer) = oneshot::channel();
            let command = Command::Kick { who: who.clone(), code, text: text.into(), kicked };
            if worker.mailbox.post(command).is_ok() {
                sum +=
                    tokio::time::timeout(REPLY_TIMEOUT, answer).await.ok().and_then(Result::ok).unwrap_or(0);
            }
        }
        sum
    }

    /// Returns the matching sessions from all workers.
    pub async fn lookup(&self, who: SessionSelector) -> Vec<Found> {
        let mut all = Vec::new();
        for worker in &self.pool.workers {
            let (found, answer) = oneshot::channel();
            if worker.mailbox.post(Command::Lookup { who: who.clone(), found }).is_ok() {
                all.extend(
                    tokio::time::timeout(REPLY_TIMEOUT, answer)
                        .await
                        .ok()
                        .and_then(Result::ok)
                        .unwrap_or_default(),
                );
            }
        }
        all
    }

    /// Client connections now.
    pub fn connections(&self) -> usize {
        self.limits.connections()
    }

    pub fn totals(&self) -> Totals {
        self.pool.totals()
    }

    /// Closes the ports, fails the requests in flight, closes every session with SHUTTING_DOWN, waits for the final
    /// frames to be written and stops the workers. [`run_until_stopped`](Self::run_until_stopped) drains first. The
    /// node stays registered until its process leaves the service manager.
    pub async fn stop(&self) {
        self.close_port();
        self.watching.iter().for_each(JoinHandle::abort);
        let mut stopped = Vec::new();
        for worker in &self.pool.workers {
            let (done, wait) = oneshot::channel();
            if worker.mailbox.post(Command::Stop(done)).is_ok() {
                stopped.push(wait);
            }
        }
        for wait in stopped {
            // A worker that ended already has dropped its sender.
            let _ = wait.await;
        }
        let ends: Ends = self.ends.lock().drain(..).collect();
        for end in ends {
            if end.await.is_err() {
                tracing::error!(node = %self.node, "a linkd worker panicked");
            }
        }
    }
}
