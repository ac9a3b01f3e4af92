//! Starts and stops the service manager, the gateway and the console. They reach each other and the provider through
//! in-process ports.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use control::Store;
use game_program::process::Process;
use net::hello::Role;
use net::shortcuts::Shortcuts;
use net::tls::ServerTls;
use net::{InOrder, Network, Security};
use node::admin::Operate;
use node::config::{NodeConfig, Time};
use node::ops::Readiness;
use node::service::{Context, LaunchError};
use node::task::Boxed;
use node::{Directory, Join, Shutdown, output};
use service_manager::ServiceManagerConfig;
use service_manager::server::Parts;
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
    pub fn new(config: &Config, process: &Process) -> Self {
        Self {
            node: process.settings.clone(),
            ops_address: process.ops_address.clone(),
            readiness: process.readiness.clone(),
            shutdown: process.shutdown.clone(),
            client_tls: config.linkd.set_up_process(&process.readiness),
            shortcuts: Shortcuts::default(),
            cancel: CancellationToken::new(),
        }
    }

    fn context(&self, name: &str) -> Result<Context, Error> {
        Ok(Context {
            cluster: self.node.cluster.clone(),
            node: NodeId::new(name).map_err(|error| Error::new(error, true))?,
            security: Security::Insecure,
            // The provider decides whether the process is ready.
            readiness: Readiness::new(&[]),
            shutdown: self.shutdown.clone(),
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
    gateway: linkd::Operator,
    console: Arc<control::Instance>,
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
            let gateway = start_gateway(config, &env).await?;
            let console = start_console(config, &env, storage).await?;

            console.print_link(recover).await?;
            let linkd = &gateway.linkd;
            let websocket = linkd.ws_addr.map_or(String::new(), |addr| format!(", WebSocket on {addr}"));
            output::print_line(&format!(
                "clients on {}{websocket}, console on http://{}, ops on {}",
                linkd.client_addr,
                console.instance.http_addr(),
                env.ops_address
            ));
            Ok(Self { env, gateway, console: console.instance, shares_storage: config.shares_storage })
        })
    }

    /// Joins the provider to the service manager.
    pub fn join(&self, provider: NodeId) -> Directory {
        self.env.join(provider, Role::Provider)
    }

    /// Returns the handler of the ops port.
    pub fn operator<P>(&self, provider: P) -> Operator<P> {
        Operator { provider, gateway: self.gateway.clone(), shares_storage: self.shares_storage }
    }

    /// Accepts clients from the process's readiness until its stop begins. Never returns.
    pub async fn admit_clients(&self, storage: &Storage) -> std::convert::Infallible {
        let stopping = self.env.shutdown.stopping();
        if stopping.run_until_cancelled(self.env.readiness.ready()).await.is_some() {
            self.gateway.linkd.open_ports();
            stopping.run_until_cancelled(self.follow_claim(storage)).await;
        }

        stopping.cancelled().await;
        self.gateway.announce_stop().await;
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
            self.gateway.linkd.drain(Duration::ZERO, ABANDON_DRAIN_MAX);
            // The sender lives in the claim.
            let _ = lease.changed().in_order().await;
            self.gateway.linkd.undrain();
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
            tokio::join!(self.gateway.linkd.stop(), stop_console);
            self.env.cancel.cancel();
        })
    }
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

    // Its nodes end with it, so a pause of the process or of the storage must not expire them.
    let config = ServiceManagerConfig {
        heartbeat: Time::secs(60),
        ttl: Time::secs(24 * 3_600),
        warming: Some(Time::millis(0)),
        ..ServiceManagerConfig::default()
    };
    let tickets = Arc::new(UsedTickets::new(storage.backend.clone()));
    let running = service_manager::launch(config, listener, parts, Some(tickets), env.cancel.clone()).await?;
    node::task::spawn(node::watchdog::essential("the service manager", running));
    Ok(addr)
}

async fn start_gateway(config: &Config, env: &Env) -> Result<linkd::Operator, Error> {
    let context = env.context(GATEWAY)?;
    let service_manager = env.join(context.node.clone(), Role::Linkd);
    let options = linkd::Options {
        tls: env.client_tls.clone(),
        shortcuts: env.shortcuts.clone(),
        is_development: false,
    };
    Ok(linkd::launch(&config.linkd.config, context, service_manager, options).await?)
}

async fn start_console(config: &Config, env: &Env, storage: &Storage) -> Result<control::Operator, Error> {
    let mut store = None;
    if config.shares_storage {
        let checked = Store::over(storage.backend.clone()).checked().await;
        store = Some(checked.map_err(|error| Error::new(error, false))?);
    }

    Ok(control::launch(&config.control.config, env.context(CONSOLE)?, store).await?)
}

/// A frozen predecessor may still hold a port or a store, so a restart can succeed.
impl From<LaunchError> for Error {
    fn from(error: LaunchError) -> Self {
        Self::new(&error, matches!(error, LaunchError::Setting(_)))
    }
}
