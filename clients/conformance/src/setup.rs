//! The cluster, proxy and driver of one scenario.

use std::io::Write;

use anyhow::{Result, anyhow};
use linkstead::testing::Cluster;
use net::quic::Dialer;
use tempfile::NamedTempFile;

use crate::driver::Driver;
use crate::messages::Note;
use crate::proxy::Proxy;
use crate::transport::{Sides, Transport, server_tls};
use crate::{game, hex};

pub(crate) const ACCOUNT: &str = "玩家-é";

/// The SDK under test.
#[derive(Debug, clap::Args)]
pub struct Sdk {
    /// The transport between the SDK and the proxy.
    #[arg(long, value_enum, default_value = "tcp")]
    pub transport: Transport,
    /// The driver connects to 127.0.0.1:$CONFORMANCE_PORT instead of using its standard input and output.
    #[arg(long)]
    pub socket: bool,
    /// The driver's command line.
    #[arg(last = true, required = true)]
    pub driver: Vec<String>,
}

/// The options of the driver command `connect`.
#[derive(Clone, Copy)]
pub(crate) struct Login<'a> {
    pub account: &'a str,
    pub token: &'a str,
    pub resume: bool,
    pub reconnect: bool,
    pub keep_alive_ms: u32,
}

impl Login<'_> {
    pub const PLAIN: Self =
        Self { account: ACCOUNT, token: "", resume: false, reconnect: false, keep_alive_ms: 25_000 };
    pub const RESUMABLE: Self = Self { resume: true, reconnect: true, ..Self::PLAIN };
}

pub(crate) struct Setup {
    pub driver: Driver,
    pub proxy: Proxy,
    pub cluster: Cluster,
    /// The addresses of the two gateways. The proxy begins with the first.
    pub gateways: Vec<String>,
    transport: Transport,
    ca: NamedTempFile,
}

impl Setup {
    /// Starts a cluster with this TOML configuration, and a driver without a client.
    pub async fn start(sdk: &Sdk, config: &str) -> Result<Self> {
        Self::start_game(sdk, config, game::provider).await
    }

    pub async fn start_game(sdk: &Sdk, config: &str, game: fn() -> linkstead::Builder) -> Result<Self> {
        Self::with_providers(sdk, config, game, 1).await
    }

    pub async fn with_providers(
        sdk: &Sdk,
        config: &str,
        game: fn() -> linkstead::Builder,
        providers: usize,
    ) -> Result<Self> {
        // An empty file would be an error.
        let config = file(if config.is_empty() { "linkd.auth = 'open'" } else { config })?;
        let builder = Cluster::builder(game).providers(providers).linkds(2);
        let builder = builder.set("linkd.quic.enabled", sdk.transport == Transport::Quic);
        let starting = builder.config(config.path()).start();
        let cluster =
            Box::pin(starting).await.map_err(|error| anyhow!("failed to start the cluster: {error}"))?;
        let gateways = match sdk.transport {
            Transport::Ws => cluster.websocket_addrs().iter().map(ToString::to_string).collect(),
            Transport::Tcp | Transport::Tls | Transport::Quic => cluster.options(ACCOUNT).addrs,
        };
        let (tls, ca) = server_tls()?;
        let hash = cluster.quic_certificate_hash().map(str::parse).transpose().map_err(anyhow::Error::msg)?;
        let sides = Sides { transport: sdk.transport, tls, dialer: hash.map(Dialer::pinned).transpose()? };
        let proxy = Proxy::start(gateways[0].clone(), sides).await?;
        let driver = Driver::start(sdk).await?;
        Ok(Self { driver, proxy, cluster, gateways, transport: sdk.transport, ca: file(&ca)? })
    }

    /// Starts a cluster with the default configuration, and logs the driver in.
    pub async fn logged_in(sdk: &Sdk, login: Login<'_>) -> Result<Self> {
        let mut setup = Self::start(sdk, "").await?;
        setup.connect(login)?;
        setup.driver.event("connected").await?;
        Ok(setup)
    }

    pub fn connect(&mut self, login: Login<'_>) -> Result<()> {
        let (origin, ca) = match self.transport {
            Transport::Tcp => ("tcp://127.0.0.1", "-".into()),
            Transport::Tls => ("tls://localhost", self.ca.path().to_string_lossy()),
            Transport::Quic => ("quic://localhost", self.ca.path().to_string_lossy()),
            Transport::Ws => ("ws://127.0.0.1", "-".into()),
        };
        let [account, token] = [login.account, login.token].map(hex::encode);
        let [resume, reconnect] = [login.resume, login.reconnect].map(u8::from);
        let (port, keep_alive) = (self.proxy.port, login.keep_alive_ms);
        self.driver.send(&format!(
            "connect {origin}:{port} {account} {token} {resume} {reconnect} {keep_alive} {ca}"
        ))
    }

    /// Checks that the client is logged in, and has handled every earlier frame.
    pub async fn round_trip(&mut self) -> Result<()> {
        self.driver.call("who", &Note::default(), &Note::new(ACCOUNT, 0)).await
    }

    pub async fn finish(mut self) -> Result<()> {
        self.driver.finish().await?;
        drop(self.proxy);
        Box::pin(self.cluster.stop()).await.map_err(|error| anyhow!("failed to stop the cluster: {error}"))
    }
}

/// Writes a temporary file that only its owner can read.
pub(crate) fn file(text: &str) -> Result<NamedTempFile> {
    let mut file = NamedTempFile::new()?;
    file.write_all(text.as_bytes())?;
    Ok(file)
}
