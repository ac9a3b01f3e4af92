//! Binds the ports of a linkd, and starts the tasks that accept on them.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;

use net::machine::Listener;
use net::{Network, ServerTls};
use tokio::task::JoinHandle;

use crate::StartError;
use crate::acceptor::{self, Greeting};
use crate::admission::AdmissionControl;
use crate::config::{Config, Net, ProxyProtocol};
use crate::pool::WorkerPool;
use crate::worker::Transport;

/// The setting that opens the UDP port.
const QUIC_KEY: &str = "quic.enabled";

/// A bound listener.
pub(crate) struct Open {
    listener: Listener,
    pub addr: SocketAddr,
}

impl Open {
    /// `key` names the setting that `addr` came from.
    async fn at(net: &Network, key: &'static str, addr: SocketAddr) -> Result<Self, StartError> {
        let listen = async {
            let listener = net.bind(addr).await?;
            let addr = listener.local_addr()?;
            Ok(Self { listener, addr })
        };
        listen.await.map_err(|error| StartError::Listen { key, error })
    }

    /// Starts the task that accepts clients here, except during a drain.
    fn serve(
        self,
        net: &Network,
        port: acceptor::Port,
        proxies: Vec<Net>,
        limits: &AdmissionControl,
        pool: &Arc<WorkerPool>,
    ) -> JoinHandle<()> {
        let parts = (port, proxies, limits.clone(), pool.clone());
        let serve = move |listener| {
            let (port, proxies, limits, pool) = parts.clone();
            acceptor::clients(listener, port, proxies, limits, pool)
        };
        let is_open = pool.drain.ports_open.subscribe();
        let accepting = acceptor::while_open(net.clone(), self.listener, self.addr, is_open, serve);
        node::task::spawn_essential("the client port", accepting)
    }
}

pub(crate) struct Ports {
    net: Network,
    pub clients: Open,
    pub websockets: Option<Open>,
    pub providers: Open,
    #[cfg(feature = "quic")]
    quic: Option<crate::quic::Port>,
    /// The settings of the TCP port.
    port: acceptor::Port,
    /// The trusted HTTP proxies of the WebSocket port.
    proxies: Vec<Net>,
}

impl Ports {
    pub async fn open(net: &Network, config: &Config, tls: Option<&ServerTls>) -> Result<Self, StartError> {
        /// A port that the system chooses for TCP may be taken for UDP.
        const ATTEMPTS_MAX: usize = 8;
        for _ in 1..ATTEMPTS_MAX {
            match Self::open_once(net, config, tls).await {
                Err(StartError::Listen { key: QUIC_KEY, error })
                    if config.listen.port() == 0 && error.kind() == ErrorKind::AddrInUse => {}
                opened => return opened,
            }
        }
        Self::open_once(net, config, tls).await
    }

    async fn open_once(net: &Network, config: &Config, tls: Option<&ServerTls>) -> Result<Self, StartError> {
        let clients = Open::at(net, "listen", config.listen).await?;
        let websockets = match config.ws_listen.addr() {
            Some(addr) => Some(Open::at(net, "ws_listen", addr).await?),
            None => None,
        };
        let is_behind = config.proxy_protocol == ProxyProtocol::Required;
        let balancers = is_behind.then(|| config.proxy_from.clone().into());
        Ok(Self {
            net: net.clone(),
            providers: Open::at(net, "provider_listen", config.provider_listen).await?,
            #[cfg(feature = "quic")]
            quic: (config
                .quic
                .enabled
                .then(|| crate::quic::Port::bind(clients.addr, config, tls))
                .transpose())
            .map_err(|error| StartError::Listen { key: QUIC_KEY, error })?,
            clients,
            websockets,
            port: acceptor::Port { transport: Transport::Tcp, balancers, tls: tls.is_some() },
            proxies: config.websocket.trusted_proxies.clone(),
        })
    }

    /// Returns the hash of the temporary certificate of QUIC, if there is one.
    pub fn certificate_hash(&self) -> Option<String> {
        #[cfg(feature = "quic")]
        if let Some(port) = &self.quic {
            return port.certificate_hash.map(|hash| hash.to_string());
        }
        None
    }

    /// Starts one task per port.
    pub fn serve(
        self,
        greeting: Greeting,
        limits: &AdmissionControl,
        pool: &Arc<WorkerPool>,
    ) -> Vec<JoinHandle<()>> {
        let net = &self.net;
        let websocket = acceptor::Port { transport: Transport::WebSocket, ..self.port.clone() };
        let mut tasks = vec![
            self.clients.serve(net, self.port, Vec::new(), limits, pool),
            node::task::spawn_essential(
                "the provider port",
                acceptor::providers(self.providers.listener, greeting, pool.clone()),
            ),
        ];
        tasks.extend(self.websockets.map(|open| open.serve(net, websocket, self.proxies, limits, pool)));
        #[cfg(feature = "quic")]
        tasks.extend(self.quic.map(|port| {
            node::task::spawn_essential("the QUIC port", port.serve(limits.clone(), pool.clone()))
        }));
        tasks
    }
}
