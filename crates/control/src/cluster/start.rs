//! Starts an instance: its identity, its ports, its lease, and the check of its advertised address.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use control_store::Store;
use mesh::Mesh;
use net::hello::{self, LocalIdentity, Role};
use net::tls::is_loopback;
use net::{Network, Security};
use node::Placement;
use node::config::BadSetting;

use super::forward::{HAS_STORE, METHOD, Peers, SERVICE};
use super::membership::{Member, next_epoch};
use super::{Cluster, Delivery, Ports, StartError, agent_port, maintenance};
use crate::config::Config;

/// The time limit of the check of the advertised address.
const SELF_CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// The identity of an instance.
#[derive(Debug, Clone)]
pub struct Env {
    /// Must match the cluster name of the providers and of the other instances.
    pub cluster: String,
    /// `None`: the name in the certificate, or a new UUID without one.
    pub node: Option<NodeId>,
    pub security: Security,
}

impl Env {
    /// Returns the instance's id, and chooses one first if there is none.
    pub(crate) fn instance_id(&mut self) -> &NodeId {
        self.node.get_or_insert_with(|| match &self.security {
            Security::Tls(tls) => tls.identity().node,
            _ => fresh_id(),
        })
    }
}

impl Cluster {
    /// Opens the ports and registers the instance. `on_delivery` receives each call that another instance has
    /// forwarded, and must not block.
    ///
    /// # Errors
    ///
    /// A setting is invalid, a port is in use, or the store is unavailable.
    pub async fn start(
        config: &Config,
        mut env: Env,
        store: Store,
        on_delivery: Arc<dyn Fn(Delivery) + Send + Sync>,
    ) -> Result<Self, StartError> {
        config.check_cluster()?;
        // An alert on an increase needs the series before its first event.
        metrics::counter!("linkstead_control_dead_letters_total").increment(0);
        metrics::counter!("linkstead_control_store_errors_total").increment(0);
        check_listen(&env.security, "agents", config.agents)?;
        let bad_port = |error: std::io::Error| BadSetting::new("control", "agents", error.to_string());
        let listener = Network::listen(config.agents).map_err(bad_port)?;
        let agents = listener.local_addr().map_err(bad_port)?;
        let (node, epoch) = (env.instance_id().clone(), Epoch(next_epoch(&store).await?));
        let identity = LocalIdentity { cluster: env.cluster, node, role: Role::Control, epoch, worker: 0 };
        let mesh = match config.cluster.enabled {
            true => Some(start_mesh(config, &identity, &env.security).await?),
            false => None,
        };
        // Port 0 stands for the port that the system has assigned.
        let address = match (&mesh, config.cluster.advertise.strip_suffix(":0")) {
            (Some(mesh), Some(host)) => format!("{host}:{}", mesh.addr().port()),
            (Some(_), None) => config.cluster.advertise.clone(),
            (None, _) => String::new(),
        };
        let member = Member::new(identity.node.as_str(), epoch.0, address, config.cluster.lease.0);
        let peers = mesh.clone().map_or_else(Peers::none, peers);
        let cluster = Self::new(
            config,
            member,
            store,
            peers,
            on_delivery,
            Ports { agents, mesh, security: env.security },
        );
        let registration = cluster.offer_forwarding()?;
        if let Err(error) = async { cluster.renew_lease().await.and(cluster.refresh_members().await) }.await {
            cluster.stop_mesh().await;
            return Err(error.into());
        }
        let accepting = agent_port::serve(cluster.clone(), listener, identity.clone());
        cluster.0.connections.spawn(node::watchdog::essential("the agent port", accepting));
        let running = cluster.clone();
        cluster.0.jobs.spawn(async move {
            let jobs = async { tokio::join!(running.check_address(&identity), maintenance::run(&running)) };
            running
                .0
                .stopped
                .run_until_cancelled(node::watchdog::essential("the renewal of the lease", jobs))
                .await;
            drop(registration);
        });
        Ok(cluster)
    }

    fn offer_forwarding(&self) -> Result<Option<mesh::Registration>, StartError> {
        let Some(mesh) = &self.0.ports.mesh else { return Ok(None) };
        let cluster = self.clone();
        let service = mesh::Service::new().operable(METHOD, move |frame| {
            let cluster = cluster.clone();
            async move { Ok(cluster.serve_forwarded(frame).await) }
        });
        let cluster = self.clone();
        let service = service.operable(HAS_STORE, move |()| std::future::ready(Ok(cluster.has_store())));
        mesh.services()
            .register(SERVICE, service)
            .map(Some)
            .map_err(|error| StartError::System(error.to_string()))
    }

    /// Dials the advertised address as a peer would, and warns unless this instance replies. It repeats the check
    /// until it passes, because a DNS name may appear later.
    async fn check_address(&self, identity: &LocalIdentity) {
        let Some(mesh) = &self.0.ports.mesh else { return };
        let address = &self.0.member.address;
        loop {
            let has_remote_peer = self
                .0
                .members
                .lock()
                .values()
                .any(|peer| !peer.address.is_empty() && !is_loopback(&peer.address));
            let network = Network::tcp();
            let dial = hello::dial(&network, self.security(), address, identity, Role::Control);
            let problem = match tokio::time::timeout(SELF_CHECK_TIMEOUT, dial).await {
                _ if is_loopback(address) && (has_remote_peer || !mesh.addr().ip().is_loopback()) => {
                    Some("it is a loopback address".to_owned())
                }
                Ok(Ok((_, peer))) if (&peer.node, peer.epoch) == (&identity.node, identity.epoch) => None,
                Ok(Ok((_, peer))) => Some(format!("it leads to {}", peer.node)),
                Ok(Err(error)) => Some(error.to_string()),
                Err(_) => Some(format!("no reply within {SELF_CHECK_TIMEOUT:?}")),
            };
            let warning =
                problem.as_ref().map(|cause| format!("control.cluster.advertise is {address}, but {cause}"));
            let warned = std::mem::replace(&mut *self.0.address_warning.lock(), warning).is_some();
            let Some(cause) = problem else { return };
            if !warned {
                tracing::warn!(
                    %address,
                    %cause,
                    "other control instances cannot reach the advertised address; correct control.cluster.advertise"
                );
            }
            tokio::time::sleep(self.0.config.cluster.heartbeat.0).await;
        }
    }
}

/// Returns a random UUID, for an instance that has no configured name.
pub fn fresh_id() -> NodeId {
    let mut random = [0; 16];
    getrandom::fill(&mut random).expect("the operating system provides random numbers");
    let id = uuid::Builder::from_random_bytes(random).into_uuid();
    NodeId::new(&id.to_string()).expect("a UUID is a valid node id")
}

fn check_listen(security: &Security, key: &str, addr: SocketAddr) -> Result<(), BadSetting> {
    let why = format!(
        "{addr} is not a loopback address, so nodes must authenticate with mutual TLS; set node.tls.dir"
    );
    if security.may_listen(addr) { Ok(()) } else { Err(BadSetting::new("control", key, why)) }
}

async fn start_mesh(
    config: &Config,
    identity: &LocalIdentity,
    security: &Security,
) -> Result<Mesh, StartError> {
    check_listen(security, "cluster.listen", config.cluster.listen)?;
    let settings =
        mesh::Config { listen: Some(config.cluster.listen), dial: mesh::Dial::Lazy, ..Default::default() };
    let env = mesh::Env {
        cluster: identity.cluster.clone(),
        node: identity.node.clone(),
        role: Role::Control,
        epoch: identity.epoch,
        security: security.clone(),
        directory: None,
        extra: std::collections::BTreeMap::new(),
    };
    Mesh::start(Network::tcp(), Placement::Threads, &settings, env, ()).await.map_err(|error| match error {
        mesh::StartError::Listen(why) => BadSetting::new("control", "cluster.listen", why).into(),
        other => StartError::System(other.to_string()),
    })
}

fn peers(mesh: Mesh) -> Peers {
    let interconnect = mesh.clone();
    Peers::over(
        interconnect,
        Box::new(move |members| {
            let reachable = members.values().filter(|member| !member.address.is_empty());
            mesh.set_peers(reachable.filter_map(|member| {
                Some((NodeId::new(&member.id).ok()?, Epoch(member.epoch), member.address.clone()))
            }));
        }),
    )
}
