//! Starts and stops the service manager, the gateway and the console. They reach each other and the provider through
//! in-process ports.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use control::{Instance, Store};
use linkd::Linkd;
use net::hello::Role;
use net::shortcuts::Shortcuts;
use net::tls::ServerTls;
use net::{InOrder, Network, Security};
use node::admin::Operate;
use node::config::{NodeConfig, Time};
use node::ops::Readiness;
use node::task::Boxed;
use node::{Directory, Join, Shutdown, output};
use service_manager::ServiceManagerConfig;
use service_manager::server::{Parts, STORE, run_hosted};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::used_tickets::UsedTickets;
use super::{Config, Error, Operator, Storage};

/// The names are the same in every process, so a successor's higher epoch ends the predecessor's sessions and leases.
pub(crate) const GATEWAY: &str = "serve-linkd";
const CONSOLE: &str = "serve-control";
/// Clients leave this long after the claim's lease has ended. A standby has taken over by then, unless it also lacks the database.
const ABANDON_DELAY: Duration = Duration::from_secs(5);
const ABANDON_DRAIN_MAX: Duration = Duration::from_secs(1);
/// How long a stop waits for the console's requests.
const CONSOLE_DRAIN_MAX: Duration = Duration::from_secs(2);
/// How long a successor waits for the ports of a predecessor on its machine. One that was frozen exits when it wakes.
const PORT_WAIT_MAX: Duration = Duration::from_secs(60);
const PORT_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The parts of the process that the services use.
#[derive(Clone)]
pub struct Env {
    node: NodeConfig,
    ops_address: String,
    readiness: Readiness,
    shutdown: Shutdown,
    client_tls: Option<ServerTls>,
    /// For the gateway and the provider.
    pub shortcuts: Shortcuts,
    /// Ends the service manager and the sessions with it.
    cancel: CancellationToken,
}

impl Env {
    /// Call it before the wait for the storage, so that a standby follows the certificate and keeps its last good one.
    ///
    /// # Errors
    ///
    /// Never, since the configuration has the certificate.
    pub fn new(
        config: &Config,
        node: NodeConfig,
        ops_address: String,
        readiness: Readiness,
        shutdown: Shutdown,
    ) -> Result<Self, Error> {
        let client_tls = config.linkd.set_up_process(&readiness);
        Ok(Self {
            node,
            ops_address,
            readiness,
            shutdown,
            client_tls,
            shortcuts: Shortcuts::default(),
            cancel: CancellationToken::new(),
        })
    }

    fn join(&self, node: NodeId, role: Role) -> Directory {
        let join = Join::new(&self.node, node, role.as_str(), self.ops_address.clone(), Security::Insecure);
        node::discovery::join(join, self.cancel.clone())
    }
}

/// The running services.
pub struct Services {
    env: Env,
    linkd: Arc<Linkd>,
    linkd_session: Directory,
    console: Instance,
    shares_storage: bool,
}

impl Services {
    /// Excludes the storage's other users, starts the services and prints their addresses. Clients wait until
    /// [`admit_clients`](Self::admit_clients). `recover` prints a link that resets an administrator.
    ///
    /// # Errors
    ///
    /// Fails if a cluster uses the storage, a port is in use or a file is unusable.
    pub fn start<'a>(
        config: &'a Config,
        mut env: Env,
        storage: &'a Storage,
        recover: bool,
    ) -> Boxed<'a, Result<Self, Error>> {
        Box::pin(async move {
            env.readiness.unmet(Storage::CONDITION, "checking that no other process uses it");
            let epoch = storage.exclude_others().await?;
            if storage.was_standby {
                // After the timeout, the start of a service reports its port.
                let _ = tokio::time::timeout(PORT_WAIT_MAX, until_ports_are_free(config, &env)).await;
            }
            env.readiness.met(Storage::CONDITION);

            env.node.service_manager = vec![start_service_manager(&env, storage, epoch).await?.to_string()];
            let linkd_session = env.join(name(GATEWAY)?, Role::Linkd);
            let linkd = Arc::new(start_gateway(config, &env, linkd_session.clone()).await?);
            let console = start_console(config, &env, storage).await?;

            let link = if recover { Some(console.recovery_link().await?) } else { console.setup_link() };
            if let Some(link) = link {
                output::print_line(&format!("set-up link: {link}"));
            }
            let websocket = linkd.ws_addr.map_or(String::new(), |addr| format!(", WebSocket on {addr}"));
            output::print_line(&format!(
                "clients on {}{websocket}, console on http://{}, ops on {}",
                linkd.client_addr,
                console.http_addr(),
                env.ops_address
            ));
            Ok(Self { env, linkd, linkd_session, console, shares_storage: config.shares_storage })
        })
    }

    /// Joins the provider to the service manager.
    pub fn join(&self, provider: NodeId) -> Directory {
        self.env.join(provider, Role::Provider)
    }

    /// Returns the handler of the ops port.
    pub fn operator<P>(&self, provider: P) -> Operator<P> {
        Operator { provider, gateway: self.gateway_operator(), shares_storage: self.shares_storage }
    }

    fn gateway_operator(&self) -> linkd::Operator {
        let shutdown = self.env.shutdown.clone();
        linkd::Operator { linkd: self.linkd.clone(), directory: self.linkd_session.clone(), shutdown }
    }

    /// Accepts clients from the process's readiness until its stop begins. Never returns.
    pub async fn admit_clients(&self, storage: &Storage) -> std::convert::Infallible {
        let stopping = self.env.shutdown.stopping();
        if stopping.run_until_cancelled(self.env.readiness.ready()).await.is_some() {
            self.linkd.open_ports();
            stopping.run_until_cancelled(self.follow_claim(storage)).await;
        }

        stopping.cancelled().await;
        self.gateway_operator().announce_stop().await;
        self.console.set_not_ready();
        std::future::pending().await
    }

    /// Closes the gateway while the claim may have a new holder. A process that is cut off from the database cannot learn
    /// of a takeover, and would keep its players from the standby.
    async fn follow_claim(&self, storage: &Storage) {
        let Some(mut lease) = storage.claim.as_ref().map(|claim| claim.lease()) else { return };
        loop {
            let Ok(until) = lease.borrow_and_update().clone() else { return };
            if Instant::now() < until + ABANDON_DELAY {
                tokio::time::sleep_until(until + ABANDON_DELAY).await;
                continue;
            }

            tracing::error!(
                "failed to renew the claim on the database, so a standby may have taken over; disconnecting all clients until it is renewed"
            );
            self.linkd.drain(Duration::ZERO, ABANDON_DRAIN_MAX);
            // The sender lives in the claim.
            let _ = lease.changed().in_order().await;
            self.linkd.undrain();
        }
    }

    /// Closes the clients' connections and all ports. Call it after the provider's stop.
    pub fn stop(&self) -> Boxed<'_, ()> {
        let stop_console = async {
            // `close` cuts the requests that are left.
            let _ = tokio::time::timeout(CONSOLE_DRAIN_MAX, self.console.drain()).await;
            if let Err(error) = self.console.close().await {
                tracing::error!(%error, "failed to save the last audit entries");
            }
        };

        Box::pin(async {
            tokio::join!(self.linkd.stop(), stop_console);
            self.env.cancel.cancel();
        })
    }
}

fn name(text: &str) -> Result<NodeId, Error> {
    NodeId::new(text).map_err(|error| Error::new(error, true))
}

async fn until_ports_are_free(config: &Config, env: &Env) {
    for (key, addr) in config.listeners() {
        let Some(addr) = addr else { continue };
        let is_in_use = || net::Tcp::listen(addr).is_err_and(|error| error.kind() == ErrorKind::AddrInUse);
        if !is_in_use() {
            continue;
        }

        let text = format!("{key}: {addr} is in use; waiting for the previous process to exit");
        tracing::warn!("{text}");
        env.readiness.unmet(Storage::CONDITION, text);
        while is_in_use() {
            tokio::time::sleep(PORT_POLL_INTERVAL).await;
        }
    }
}

async fn start_service_manager(env: &Env, storage: &Storage, epoch: Epoch) -> Result<SocketAddr, Error> {
    let failed = |error: &dyn std::fmt::Display| {
        Error::new(format!("failed to start the service manager: {error}"), false)
    };
    let addr = net::in_process::reserve();
    let listener = Network::listen(addr).map_err(|error| failed(&error))?;

    let node = NodeConfig { id: String::new(), ..env.node.clone() };
    let mut parts = Parts::new(&node, None, None).map_err(|error| failed(&error))?;
    parts.epoch_start = epoch.0;
    let readiness = parts.readiness.clone();

    // Its nodes end with it, so a pause of the process or of the storage must not expire them.
    let config = ServiceManagerConfig {
        heartbeat: Time::secs(60),
        ttl: Time::secs(24 * 3_600),
        warming: Some(Time::millis(0)),
        ..ServiceManagerConfig::default()
    };
    let tickets = Arc::new(UsedTickets::new(storage.backend.clone()));
    let cancel = env.cancel.clone();
    let running = async move { run_hosted(&config, listener, parts, tickets, cancel).await };
    let running = node::task::spawn(node::watchdog::essential("the service manager", running));

    tokio::select! {
        biased;
        () = readiness.until_met(STORE) => Ok(addr),
        Ok(Err(error)) = running => Err(failed(&error)),
    }
}

async fn start_gateway(config: &Config, env: &Env, session: Directory) -> Result<Linkd, Error> {
    let linkd_env = linkd::Env {
        tls: env.client_tls.clone(),
        shortcuts: env.shortcuts.clone(),
        ..linkd::Env::insecure(&env.node.cluster, name(GATEWAY)?, session)
    };

    // A port may be in use by a frozen predecessor, so a restart can succeed.
    let started = linkd::start_closed(&config.linkd.config, linkd_env).await;
    started.map_err(|error| Error::new(&error, matches!(error, linkd::StartError::Setting(_))))
}

async fn start_console(config: &Config, env: &Env, storage: &Storage) -> Result<Instance, Error> {
    let store = match config.shares_storage {
        true => Store::over(storage.backend.clone()).checked().await.map_err(control::StartError::from)?,
        false => config.control.config.open_store().await?,
    };

    let cluster = env.node.cluster.clone();
    let env = control::cluster::Env { cluster, node: Some(name(CONSOLE)?), security: Security::Insecure };
    Ok(Instance::start_on(&config.control.config, env, store).await?)
}

/// The settings were checked, so the cause is a port or a store that a predecessor may still hold.
impl From<control::StartError> for Error {
    fn from(error: control::StartError) -> Self {
        Self::new(error, false)
    }
}
