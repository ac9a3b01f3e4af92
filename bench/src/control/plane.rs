//! Three control instances behind the haproxy configuration of `deploy/`, their store, and a game with one provider.

use anyhow::{Context, Result};
use servers::cluster::{Layout, Role};
use servers::proxy::Way;
use servers::{Kind, Proxy, Redis, Server};

use super::Store;
use super::client::Client;
use super::game::{MODULE, PROVIDER};
use crate::cluster::{self, Cluster, Node, POLL, Plan};
use crate::haproxy::{self, Haproxy};
use crate::process::{free_addr, free_port};
use crate::records::Storage;

const BALANCER: &str = include_str!("../../../deploy/haproxy/control.cfg");
/// The settings that differ from the defaults and bear on the result.
pub const SETTINGS: &str = "node.stop.propagation=2s control.access.calls_per_second=0";

pub struct Instance {
    pub node: Node,
    pub http: String,
    /// All its connections, except those that it dials to other instances. Empty unless it can be partitioned.
    paths: Vec<Proxy>,
}

impl Instance {
    pub fn set_partitioned(&self, partitioned: bool) {
        self.paths.iter().for_each(|path| path.set(if partitioned { Way::Partitioned } else { Way::Open }));
    }

    /// Returns the port at which others reach `port`.
    fn route(paths: &mut Vec<Proxy>, port: u16, partitionable: bool) -> Result<u16> {
        if partitionable {
            paths.push(Proxy::start(port)?);
        }
        Ok(paths.last().map_or(port, |path| path.port))
    }
}

enum StoreServer {
    Database(Box<Server>),
    Redis(Redis),
}

impl StoreServer {
    fn start(store: Store) -> Result<Self> {
        let kind = match store {
            Store::Redis => return Ok(Self::Redis(Redis::start(&[])?)),
            Store::Postgres => Kind::Postgres,
            Store::Mariadb => Kind::Mariadb,
        };
        let server = Server::start(kind)?;
        server.create("control")?;
        Ok(Self::Database(Box::new(server)))
    }

    fn port(&self) -> u16 {
        match self {
            Self::Database(server) => server.port,
            Self::Redis(server) => server.port,
        }
    }

    fn settings(&self, port: u16) -> String {
        let (store, url) = match self {
            Self::Database(server) => ("db", server.url_at(port, "control")),
            Self::Redis(_) => ("redis", format!("redis://127.0.0.1:{port}")),
        };
        format!("control.registry.store={store} control.registry.url={url}")
    }
}

/// Dropping it kills the processes.
pub struct Plane {
    pub instances: Vec<Instance>,
    /// The HTTP address of haproxy.
    pub balancer: String,
    pub token: String,
    _processes: (Node, Cluster, Haproxy, StoreServer),
}

impl Plane {
    /// `partitionable` routes the instances' connections through proxies, which add latency.
    pub async fn start(store: Store, partitionable: bool, log: &str) -> Result<Self> {
        let (server, agents, balancer) = (StoreServer::start(store)?, free_addr()?, free_addr()?);
        let mut config = BALANCER.replace("10.0.0.1:7752", &agents).replace("10.0.0.1:7751", &balancer);
        let layout = Layout::insecure(Vec::new()).with_visible_logs();
        let mut instances = Vec::new();
        for number in 1..=3 {
            let (mut paths, ports) = (Vec::new(), [free_port()?, free_port()?, free_port()?, server.port()]);
            let routed = ports.map(|port| Instance::route(&mut paths, port, partitionable));
            let ([mesh, http, agents, _], [to_mesh, to_http, to_agents, to_store]) = (ports, routed);
            let (to_http, host) = (to_http?, format!("10.0.0.2{number}"));
            for (default, port) in [(7751, to_http), (7752, to_agents?)] {
                let server = format!("{host}:{default} port 7792");
                config = config.replace(&server, &format!("127.0.0.1:{port} port {to_http}"));
            }
            let settings = format!(
                "{SETTINGS} {} node.log.level={log} control.agents=127.0.0.1:{agents} \
                 control.http.listen=127.0.0.1:{http} control.cluster.enabled=true \
                 control.cluster.listen=127.0.0.1:{mesh} control.cluster.advertise=127.0.0.1:{}",
                server.settings(to_store?),
                to_mesh?
            );
            let spec = layout.node(Role::Control, &format!("control-{number}"));
            let node = cluster::start(spec.with(settings.split_whitespace())).await?;
            instances.push(Instance { node, http: format!("127.0.0.1:{http}"), paths });
        }
        let haproxy = haproxy::start_with(&config, &balancer, false).await?;
        let link = instances[2].node.process.seen.iter().find_map(|line| line.split_once("#setup="));
        let token = Client::set_up(&balancer, link.context("no set-up link was printed")?.1.trim()).await?;
        let mut game = Cluster::start(&Plan {
            program: PROVIDER,
            module: MODULE,
            providers: 1,
            storage: Storage::Redb,
            node_settings: &format!("node.log.level={log}"),
            provider_settings: &format!("provider.control.address={agents} provider.control.env=bench"),
            provider_environment: &[],
        })
        .await?;
        let linkd = game.linkd("linkd-1", &free_addr()?, "").await?;
        Ok(Self { instances, balancer, token, _processes: (linkd, game, haproxy, server) })
    }

    /// Waits until every instance is a member and all views of the provider agree. Returns the index of its owner.
    pub async fn settled(&self) -> Result<usize> {
        let mut client = Client::new(&self.balancer, &self.token);
        POLL.try_until("three instances agree on the provider's owner", async || {
            let topology = client.get("/topology").await.ok()?;
            let agent = &topology["agents"][0];
            let agrees = topology["instances"].as_array()?.len() == 3 && agent["drift"] == false;
            self.instances
                .iter()
                .position(|instance| agrees && agent["reported_owner"] == instance.node.name.as_str())
        })
        .await
    }
}
