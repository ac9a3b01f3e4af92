//! Selects the running game that a command is meant for, and keeps the command away from every other one.

use std::net::{Ipv4Addr, SocketAddr};

use node::admin::{AdminError, Client};
use node::config::{ENV_PREFIX, NodeConfig, Sources};
use node::task::Boxed;
use serde_json::Value;

use super::{Credentials, STATUS_TIMEOUT, find_providers};
use crate::last_dev::LastDev;

/// The ops port of a service manager, of `serve` and of `dev`.
const DEFAULT_PORT: u16 = 7700;

/// The game that a command is meant for.
#[derive(Debug, Clone, Default)]
pub struct Target {
    /// `None` if the command cannot know it.
    name: Option<String>,
    /// The project's `node.ops`.
    ops: Option<SocketAddr>,
    /// The project's `node.cluster`, unless that is the default.
    cluster: Option<String>,
    side: Side,
}

/// Which of a project's running games the user has selected.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Side {
    Development,
    Production,
    /// The one at `node.ops`, by another profile, a file or the address itself. Also outside a project.
    #[default]
    Addressed,
    /// The one at `node.ops`, unless the user may mean a running `dev`.
    Unselected,
}

/// Why a command has no game to act on.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    #[error("{0}")]
    Unreachable(String),
    /// A flag or a setting must change.
    #[error("{0}")]
    Refused(String),
}

impl Target {
    /// `node` is the section that `sources` result in.
    pub fn new(name: Option<&str>, node: &NodeConfig, sources: &Sources) -> Self {
        let is_addressed = sources.project.is_none()
            || sources.profile.is_some()
            || !sources.files.is_empty()
            || is_overridden(sources, "node.profile")
            || is_overridden(sources, "node.ops");
        let side = match node.profile.trim().to_ascii_lowercase().as_str() {
            "development" => Side::Development,
            "production" => Side::Production,
            _ if is_addressed => Side::Addressed,
            _ => Side::Unselected,
        };

        // A running cluster may get its name from its own environment, which these settings lack.
        let cluster = Some(node.cluster.clone()).filter(|cluster| *cluster != NodeConfig::default().cluster);
        Self { name: name.map(str::to_owned), ops: node.ops, cluster, side }
    }

    /// Returns whether the user has selected `dev`.
    pub fn is_development(&self) -> bool {
        self.side == Side::Development
    }

    /// Returns the address of the first node to ask, after a check of its game. `flag` is the value of `--ops`.
    pub fn entry<'a>(
        &'a self,
        credentials: &'a Credentials,
        flag: Option<&'a str>,
    ) -> Boxed<'a, Result<String, TargetError>> {
        Box::pin(async move {
            match flag {
                Some(addr) => self.enter(credentials, addr.to_owned(), None).await,
                None if self.is_development() => self.find_dev().await.ok_or_else(|| {
                    TargetError::Unreachable(
                        "failed to find this project's `dev`; start it, or pass --ops".into(),
                    )
                }),
                None => self.entry_at(credentials, address_of(self.ops)).await,
            }
        })
    }

    /// Like [`entry`](Self::entry), for a command without `--ops` that has a default address of its own.
    pub async fn entry_at(&self, credentials: &Credentials, addr: String) -> Result<String, TargetError> {
        let dev = if self.side == Side::Unselected { self.find_dev().await } else { None };
        self.enter(credentials, addr, dev).await
    }

    /// `dev` is the address of a running `dev` that the user may mean instead.
    async fn enter(
        &self,
        credentials: &Credentials,
        addr: String,
        dev: Option<String>,
    ) -> Result<String, TargetError> {
        let accepts_any = matches!(self.side, Side::Addressed | Side::Unselected);
        if accepts_any && dev.is_none() && self.name.is_none() && self.cluster.is_none() {
            return Ok(addr);
        }

        let status = self.identify(credentials, &addr).await.map_err(|error| match &dev {
            Some(dev) => format!("{error}; for the `dev` at {dev}, add --profile development"),
            None => error.to_string(),
        });
        let status = status.map_err(TargetError::Unreachable)?;
        self.check(&status, &addr).map_err(TargetError::Refused)?;

        match dev {
            Some(dev) if status["development"] != true => Err(TargetError::Refused(format!(
                "both `dev` ({dev}) and production ({addr}) are running; add --profile development, --profile \
                 production or --ops"
            ))),
            _ => Ok(addr),
        }
    }

    /// Returns the ops address of this game's `dev`, if that is running.
    async fn find_dev(&self) -> Option<String> {
        let last = LastDev::read().map(|dev| dev.ops_port).filter(|port| *port != DEFAULT_PORT);
        for port in last.into_iter().chain([DEFAULT_PORT]) {
            let addr = format!("{}:{port}", Ipv4Addr::LOCALHOST);
            // `dev` has no certificate.
            let status =
                tokio::time::timeout(STATUS_TIMEOUT, self.identify(&Credentials::default(), &addr)).await;
            if matches!(status, Ok(Ok(status)) if status["development"] == true && self.is_run_by(&status)) {
                return Some(addr);
            }
        }
        None
    }

    /// Returns the status of a provider in the cluster of `addr`, if possible of this game. If no provider reports a
    /// game, it returns that of the node itself.
    async fn identify(&self, credentials: &Credentials, addr: &str) -> Result<Value, AdminError> {
        let mut entry = credentials.connect(addr).await?;
        let mut found = entry.status().await?;
        if self.is_run_by(&found) {
            return Ok(found);
        }

        // A Raft group without a leader has no list, and its operator must still reach it.
        let nodes = tokio::time::timeout(STATUS_TIMEOUT, entry.topology()).await;
        let Ok(Ok(Value::Array(nodes))) = nodes else { return Ok(found) };
        for provider in nodes.iter().filter(|node| node["role"] == "provider") {
            let ops = provider["ops"].as_str().unwrap_or_default();
            let Ok(status) = credentials.quick_status(ops).await else { continue };

            if self.is_run_by(&status) {
                return Ok(status);
            }
            if status["game"].is_string() {
                found = status;
            }
        }
        Ok(found)
    }

    fn is_run_by(&self, status: &Value) -> bool {
        status["game"].as_str().is_some_and(|running| self.name.as_ref().is_none_or(|own| own == running))
    }

    /// Checks the status of the node at `addr`. A provider of 0.1.3 reports no game.
    ///
    /// # Errors
    ///
    /// Returns a text for the user if the node has another game, another cluster or the other profile.
    pub fn check(&self, status: &Value, addr: &str) -> Result<(), String> {
        if let (Some(own), Some(running)) = (&self.name, status["game"].as_str())
            && running != own
        {
            return Err(format!(
                "the game at {addr} is {running:?}, and this folder has {own:?}; correct --ops or node.ops, or leave \
                 the folder"
            ));
        }

        let is_dev = status["development"] == true;
        if self.side == Side::Development && !is_dev {
            return Err(format!("the game at {addr} is not that of `dev`; correct --ops or --profile"));
        }
        if self.side == Side::Production && is_dev {
            return Err(format!("the game at {addr} is that of `dev`; correct --ops, node.ops or --profile"));
        }

        if let (Some(own), Some(running)) = (&self.cluster, status["cluster"].as_str())
            && running != own
        {
            let remedy = if is_dev {
                "for `dev`, add --profile development"
            } else {
                "correct --ops, node.ops or --profile"
            };
            return Err(format!(
                "the cluster at {addr} is {running:?}, and node.cluster is {own:?}; {remedy}"
            ));
        }
        Ok(())
    }

    /// Connects to a provider that has one of these modules, and returns it with the number of that module's
    /// providers. `flag` is the value of `--ops`. `wanted` describes the modules in an error.
    pub fn connect_to_any<'a>(
        &'a self,
        credentials: &'a Credentials,
        flag: Option<&'a str>,
        modules: &'a [i32],
        wanted: &'a str,
    ) -> Boxed<'a, Result<(Client, usize), String>> {
        Box::pin(async move {
            let ops = self.entry(credentials, flag).await.map_err(|error| error.to_string())?;
            let mut entry = credentials.connect(&ops).await.map_err(|error| error.to_string())?;
            let nodes = entry.topology().await.map_err(|error| error.to_string())?;

            let mut failure = format!(
                "the cluster at {ops} has no running provider with {wanted}; if that is a standby, name the active process with --ops"
            );
            for module in modules {
                let mut addresses = find_providers(credentials, &nodes, *module).await;
                // In a cluster with several games, `--ops` selects the provider.
                addresses.sort_by_key(|address| *address != ops);

                for address in &addresses {
                    match self.connect(credentials, address).await {
                        Ok(client) => return Ok((client, addresses.len())),
                        Err(error) => failure = error,
                    }
                }
            }
            Err(failure)
        })
    }

    /// Connects to a provider, unless it fails the [check](Self::check). An error is a text for the user.
    pub fn connect<'a>(
        &'a self,
        credentials: &'a Credentials,
        addr: &'a str,
    ) -> Boxed<'a, Result<Client, String>> {
        Box::pin(async move {
            let mut client = credentials.connect(addr).await.map_err(|error| error.to_string())?;
            let status = client.status().await.map_err(|error| error.to_string())?;
            self.check(&status, addr).map(|()| client)
        })
    }
}

/// Returns whether `--set` or a variable has this key.
fn is_overridden(sources: &Sources, key: &str) -> bool {
    let variable = format!("{ENV_PREFIX}{}", key.replace('.', "__"));
    sources.env.iter().any(|(name, _)| name.eq_ignore_ascii_case(&variable))
        || sources.set.iter().any(|pair| pair.split('=').next().map(str::trim) == Some(key))
}

/// Returns the address of a node whose `node.ops` has this value.
fn address_of(ops: Option<SocketAddr>) -> String {
    match ops.filter(|listen| listen.port() != 0) {
        Some(listen) if listen.ip().is_unspecified() => format!("127.0.0.1:{}", listen.port()),
        Some(listen) => listen.to_string(),
        None => format!("127.0.0.1:{DEFAULT_PORT}"),
    }
}
