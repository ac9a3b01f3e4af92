//! An in-process cluster with mutual TLS.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use cli::cert::{Authority, Issued};
use client::{Client, Options};
use linkstead::embedding::{Env, Linkds, Running};
use net::hello::{LocalIdentity, Role};
use net::tls::{Material, NODE_NAME, NodeTls, Secured, Security, ServerTls};
use net::{Tcp, preface};
use node::config::{NodeConfig, Time};
use service_manager::ServiceManagerConfig;
use tokio_util::sync::CancellationToken;

use crate::process::PATIENCE;

pub const ANY: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 0);
pub const SOON: Duration = Duration::from_secs(10);

pub fn id(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

pub async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, future).await.expect("it took too long")
}

pub fn authority() -> Authority {
    Authority::new("test").unwrap().0
}

/// Credentials whose trusted CA may differ from the certificate's issuer.
pub fn security(believes: &Authority, issued: &Issued) -> Security {
    let (ca, cert, key) = (believes.pem.as_bytes(), issued.cert.as_bytes(), issued.key.as_bytes());
    Security::Tls(NodeTls::new(&Material::node(ca, cert, key).unwrap()).unwrap())
}

/// A service manager, a gateway, a provider and a global cache with mutual TLS.
pub struct World {
    pub authority: Authority,
    pub service_manager: SocketAddr,
    pub linkd: Arc<linkd::Linkd>,
    pub game: Running,
    pub global_cache: global_cache::Server,
    _over: CancellationToken,
}

impl World {
    pub async fn start() -> Self {
        let authority = authority();
        let linkd = authority.security(Role::Linkd, &id("linkd-1")).unwrap();
        Self::start_with(authority, linkd).await
    }

    pub async fn start_with(authority: Authority, of_linkd: Security) -> Self {
        let listener = Tcp::listen(ANY).unwrap();
        let service_manager = listener.local_addr().unwrap();
        let config = NodeConfig { cluster: "test".into(), ..NodeConfig::default() };
        let mut parts = service_manager::server::Parts::new(&config, None, None).unwrap();
        parts.security = authority.security(Role::Directory, &parts.node).unwrap();
        let over = CancellationToken::new();
        let stop = over.clone();
        tokio::spawn(async move {
            let config = ServiceManagerConfig { warming: Some(Time::secs(0)), ..Default::default() };
            service_manager::run(&config, listener, parts, stop).await.unwrap();
        });
        let player = authority.issue(Role::Linkd, &id("linkd-1"), &[], 1).unwrap();
        let tls = Material::players(player.cert.as_bytes(), player.key.as_bytes()).unwrap();
        let tls = Some(ServerTls::players(&tls).unwrap());
        let joined = join(service_manager, "linkd-1", Role::Linkd, of_linkd.clone());
        let env =
            linkd::Env { security: of_linkd, tls, ..linkd::Env::insecure("test", id("linkd-1"), joined) };
        let ws_listen = linkd::config::Listen::Off;
        let auth = Some(linkd::config::Auth::Open);
        let config = linkd::Config {
            auth,
            listen: ANY,
            ws_listen,
            provider_listen: ANY,
            workers: 2,
            ..Default::default()
        };
        // Players here ask as fast as they are answered.
        let config = linkd::Config { frames_per_second: 0, ..config };
        let linkd = Arc::new(within(linkd::start(&config, env)).await.unwrap());
        let of_game = authority.security(Role::Provider, &id("game-1")).unwrap();
        let joined = join(service_manager, "game-1", Role::Provider, of_game.clone());
        let mut env = Env::new("test", id("game-1"), Linkds::Directory(joined));
        env.security = of_game;
        let config = linkstead::embedding::Config {
            max_online_new: u32::MAX,
            overload: linkstead::embedding::Overload::for_shared_machine(),
            ..linkstead::embedding::Config::default()
        };
        let game = within(tavern::provider().start(config, env, over.clone())).await.unwrap();
        within(game.ready()).await;
        let env = global_cache::Env {
            cluster: "test".into(),
            node: id("global-cache-1"),
            epoch: Epoch(1),
            security: authority.security(Role::Arbiter, &id("global-cache-1")).unwrap(),
        };
        let config = global_cache::Config { listen: ANY, ..global_cache::Config::default() };
        let global_cache = within(global_cache::start(&config, env)).await.unwrap();
        Self { authority, service_manager, linkd, game, global_cache, _over: over }
    }

    pub async fn player(&self, account: &str) -> Result<Client, client::Error> {
        let options = Options::new(&self.linkd.client_addr.to_string(), account).without_reconnect();
        within(Client::connect(options.tls(&self.authority.pem, NODE_NAME)?)).await
    }
}

pub fn join(service_manager: SocketAddr, name: &str, role: Role, security: Security) -> node::Directory {
    let node_config = NodeConfig {
        cluster: "test".into(),
        host: "here".into(),
        service_manager: vec![service_manager.to_string()],
        ..NodeConfig::default()
    };
    let reconnect = net::dial::Backoff::new(Duration::from_millis(10), Duration::from_millis(100), 1);
    let joining = node::Join {
        reconnect,
        ..node::Join::new(&node_config, id(name), role.as_str(), String::new(), security)
    };
    node::discovery::join(joining, CancellationToken::new())
}

pub fn ours((role, node): (Role, &str)) -> LocalIdentity {
    LocalIdentity { cluster: "test".into(), node: id(node), role, epoch: Epoch(1), worker: 0 }
}

/// The certificate that the other end of a provider port shows now.
pub async fn shown(world: &World, dialler: &Security) -> Vec<u8> {
    let mut stream = Tcp::dial(&world.linkd.provider_addr.to_string()).await.unwrap();
    preface::send(&mut stream, 0).await.unwrap();
    let (stream, _) = dialler.dial(stream, "localhost:1", SOON).await.unwrap();
    let Secured::Tls(stream) = stream else { panic!("the connection is plaintext") };
    stream.get_ref().1.peer_certificates().unwrap()[0].to_vec()
}
