//! The test cluster: a service manager, a global cache, a shared storage and providers of the game.

use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId, ServerId, Span};
use linkstead::embedding::{Env, GlobalCache, Linkds, MeshConfig, RecordsConfig, Running};
use linkstead::named_services::NodeState;
use linkstead::{Builder, Cx, provider};
use net::dial::Backoff;
use net::hello::Role;
use net::{Network, Security};
use node::config::{NodeConfig, Time};
use node::lifecycle::Budgets;
use node::{Directory, Join};
use parking_lot::Mutex;
use servers::Poll;
use service_manager::ServiceManagerConfig;
use service_manager::server::Parts;
use store::StoreId;
use tables::Local;
use tokio_util::sync::CancellationToken;

use crate::calls::game::{Log, Shop, ShopCalls};
use crate::calls::gate::Gate;
use crate::calls::line::Line;

pub const CLUSTER: &str = "calls";
/// Timeout for every wait.
pub const WAIT_MAX: Duration = Duration::from_secs(20);

/// Timeouts of the shutdown stages.
const STOP: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(1),
    drain: Span::secs(5),
    save: Span::secs(2),
    grace: Span::secs(10),
};

/// The running cluster.
pub struct World {
    service_manager_addr: String,
    pub storage: Arc<Gate>,
    global_cache: Arc<global_cache::Server>,
    pub log: Log,
    pub providers: Vec<Provider>,
    cancel: CancellationToken,
}

/// One provider.
pub struct Provider {
    pub running: Running,
    pub calls: ShopCalls,
    pub cx: Cx,
    pub service_manager: Directory,
    cancel: CancellationToken,
}

/// A started provider of any game.
pub type Started = (Running, Directory, CancellationToken);

impl World {
    /// Starts `providers` providers and waits until they reach each other.
    pub async fn start(providers: u32) -> Self {
        let mut world = Self::empty().await;
        for server in 1..=providers {
            world.add(server).await;
        }
        world.settled().await;
        world
    }

    /// Starts two providers with a long heartbeat interval, for loads that delay heartbeats.
    pub async fn patient() -> Self {
        let mut world = Self::empty().await;
        for server in [1, 2] {
            world.add_with(server, MeshConfig { heartbeat: Time::secs(5), ..mesh_config() }).await;
        }
        world.settled().await;
        world
    }

    /// Starts two providers. The second reaches the first through a fault-injecting proxy.
    pub async fn with_proxy() -> (Self, Line) {
        let mut world = Self::empty().await;
        world.add(1).await;
        let mesh = world.mesh_address(0).await;
        let line = Line::start(mesh);
        let peers = vec![line.addr.to_string()];
        let mesh = MeshConfig { peers, ..mesh_config() };
        world.add_with(2, mesh).await;
        let caller = &world.providers[1];
        reaches(caller, ServerId(1)).await;
        (world, line)
    }

    /// Starts a cluster without providers.
    pub async fn empty() -> Self {
        let cancel = CancellationToken::new();
        let service_manager_addr = service_manager(&cancel);
        let global_cache = global_cache(&service_manager_addr, &cancel).await;
        let storage = Gate::new(Arc::new(Local::memory(StoreId(7)).unwrap()));
        Self {
            service_manager_addr,
            storage,
            global_cache,
            log: Log::default(),
            providers: Vec::new(),
            cancel,
        }
    }

    /// One more provider.
    pub async fn add(&mut self, server: u32) {
        self.add_with(server, mesh_config()).await;
    }

    async fn add_with(&mut self, server: u32, mesh: MeshConfig) {
        let (log, given) = (self.log.clone(), Arc::new(Mutex::new(None)));
        let give = given.clone();
        let game = provider("game").module(move |setup| {
            let calls = setup.redirect::<Shop>();
            *give.lock() = Some(calls.clone());
            Ok(Shop { calls, log, counts: setup.table()?, server: setup.server_id() })
        });
        let (running, service_manager, cancel) = self.start_game(server, mesh, game).await;
        let (calls, cx) = (given.lock().take().unwrap(), running.cx());
        self.providers.push(Provider { running, calls, cx, service_manager, cancel });
    }

    /// A provider of any game. It stops with the world.
    pub async fn start_game(&self, server: u32, mesh: MeshConfig, game: Builder) -> Started {
        let cancel = self.cancel.child_token();
        let name = format!("game-{server}");
        let service_manager = join(&self.service_manager_addr, &name, Role::Provider, &cancel);
        let node = NodeId::new(&name).unwrap();
        let env = Env {
            storage: Some(self.storage.clone()),
            budgets: STOP,
            ..Env::new(CLUSTER, node, Linkds::Directory(service_manager.clone()))
        };
        let config = linkstead::embedding::Config {
            server_id: server,
            mesh,
            records: RecordsConfig { global_cache: GlobalCache::ServiceManager, ..RecordsConfig::default() },
            overload: linkstead::embedding::Overload::for_shared_machine(),
            ..linkstead::embedding::Config::default()
        };
        let running = game.start(config, env, cancel.clone()).await.unwrap();
        (running, service_manager, cancel)
    }

    /// Where the mesh of a provider listens.
    pub async fn mesh_address(&self, at: usize) -> String {
        let node = NodeId::new(self.providers[at].running.status()["node"].as_str().unwrap()).unwrap();
        let mut meshes = self.providers[at].service_manager.subscribe("mesh");
        loop {
            let found = meshes.borrow_and_update().values().find(|one| one.node == node).cloned();
            if let Some(one) = found {
                return one.service.address;
            }
            meshes.changed().await.unwrap();
        }
    }

    /// Returns a hash in `0..8` that `server` owns, according to the last provider, which reaches all others.
    pub async fn hash_of(&self, server: u32) -> u32 {
        let one = &self.providers[self.providers.len() - 1];
        for hash in 0..8 {
            if one.calls.count(&one.cx, hash, 0).await.unwrap().1 == server {
                return hash;
            }
        }
        panic!("server {server} owns nothing");
    }

    /// Stops the global cache.
    pub async fn stop_global_cache(&self) {
        self.global_cache.stop().await;
    }

    /// Waits until all providers reach each other and agree on the membership.
    pub async fn settled(&self) {
        let others = self.providers.len() - 1;
        until(|| {
            self.providers.iter().all(|provider| {
                let nodes = provider.running.nodes().list();
                nodes.iter().filter(|node| node.state == NodeState::Online).count() == others
            })
        })
        .await;
        let servers: Vec<_> =
            self.providers.iter().map(|provider| provider.running.status()["server_id"].clone()).collect();
        for provider in &self.providers {
            for server in &servers {
                reaches(provider, ServerId(u32::try_from(server.as_u64().unwrap()).unwrap())).await;
            }
        }
    }

    /// Shuts down one provider cleanly.
    pub async fn stop_one(&mut self, at: usize) {
        let gone = self.providers.remove(at);
        gone.stop().await;
    }

    pub async fn stop(self) {
        for provider in self.providers {
            provider.stop().await;
        }
        self.global_cache.stop().await;
        self.cancel.cancel();
    }
}

impl Provider {
    /// Calls that were run here.
    pub fn served(&self) -> u64 {
        self.running.status()["counts"]["calls_served"].as_u64().unwrap()
    }

    pub async fn stop(self) {
        self.running.stop().await.unwrap();
        self.service_manager.leave().await;
        self.cancel.cancel();
    }
}

/// Waits until a provider reaches a server.
async fn reaches(provider: &Provider, server: ServerId) {
    let call = async || provider.calls.name(&provider.cx, server).await;
    Poll::every_ms(10).within(WAIT_MAX).until(&format!("{server} is reachable"), call).await;
}

/// The heartbeat is the default one. With a shorter one, a stall of a busy machine ends the connections.
pub fn mesh_config() -> MeshConfig {
    let listen = Some(([127, 0, 0, 1], 0).into());
    MeshConfig { listen, ..MeshConfig::default() }
}

/// Waits until `holds`.
pub async fn until(mut holds: impl FnMut() -> bool) {
    Poll::every_ms(5).within(WAIT_MAX).until("the condition holds", async || holds()).await;
}

fn service_manager(cancel: &CancellationToken) -> String {
    let listener = Network::listen(([127, 0, 0, 1], 0).into()).unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let parts =
        Parts::new(&NodeConfig { cluster: CLUSTER.into(), ..NodeConfig::default() }, None, None).unwrap();
    let settings = ServiceManagerConfig { warming: Some(Time::millis(0)), ..ServiceManagerConfig::default() };
    let stop = cancel.clone();
    tokio::spawn(async move { service_manager::server::run_on(&settings, listener, parts, stop).await });
    addr
}

async fn global_cache(service_manager: &str, cancel: &CancellationToken) -> Arc<global_cache::Server> {
    let service_manager = join(service_manager, "arbiter-1", Role::Arbiter, cancel);
    let config = global_cache::Config {
        listen: ([127, 0, 0, 1], 0).into(),
        grace: Some(Time::millis(0)),
        ..global_cache::Config::default()
    };
    let epoch: Epoch = service_manager.epoch().await.unwrap();
    let node = NodeId::new("arbiter-1").unwrap();
    let env = global_cache::Env { cluster: CLUSTER.into(), node, epoch, security: Security::Insecure };
    let server = Arc::new(global_cache::start(&config, env).await.unwrap());
    server.announce(&service_manager);
    server
}

fn join(service_manager: &str, name: &str, role: Role, cancel: &CancellationToken) -> Directory {
    let (millis, node) = (Duration::from_millis, NodeId::new(name).unwrap());
    let node_config = NodeConfig {
        cluster: CLUSTER.into(),
        host: name.into(),
        service_manager: vec![service_manager.to_owned()],
        ..NodeConfig::default()
    };
    let reconnect = Backoff::new(millis(10), millis(100), base::hash::bytes(name.as_bytes()));
    let join =
        Join { reconnect, ..Join::new(&node_config, node, role.as_str(), String::new(), Security::Insecure) };
    node::discovery::join(join, cancel.clone())
}
