//! How an operator's command finds a provider's ops port, and the certificate for one on another machine.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use net::Security;
use node::admin::{AdminError, Client};
use node::config::NodeConfig;
use node::task::Boxed;
use node::tls::Pair;
use serde_json::Value;

/// Time that a provider has to return its status. The others are used without it.
pub const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The option that every command with `--ops` has.
#[derive(Debug, Clone, clap::Args)]
pub struct Credentials {
    /// A certificate with the role `control`, for a node on another machine or of another user. Its key (the same
    /// name with `.key`) and `ca.pem` or `ca.crt` must be in the same directory.
    #[arg(long, value_name = "FILE", env = "LINKSTEAD_OPERATOR_CERT", value_parser = load)]
    cert: Option<Security>,
}

impl Credentials {
    /// Connects to an ops port.
    pub fn connect<'a>(&'a self, addr: &'a str) -> Boxed<'a, Result<Client, AdminError>> {
        Box::pin(async move {
            match &self.cert {
                Some(security) => Client::connect_with(addr, security).await,
                None => Client::connect(addr).await,
            }
        })
    }
}

/// The game that a command of its program is meant for.
#[derive(Debug, Clone)]
pub struct Target {
    pub name: String,
    /// The project's `node.ops`.
    pub ops: Option<SocketAddr>,
    /// The project's `node.cluster`, unless that is the default.
    pub cluster: Option<String>,
}

/// Returns the address of a node whose `node.ops` has this value.
pub fn address_of(ops: Option<SocketAddr>) -> String {
    match ops.filter(|listen| listen.port() != 0) {
        Some(listen) if listen.ip().is_unspecified() => format!("127.0.0.1:{}", listen.port()),
        Some(listen) => listen.to_string(),
        None => "127.0.0.1:7700".to_owned(),
    }
}

impl Target {
    pub fn new(name: &str, node: &NodeConfig) -> Self {
        // A running cluster may get its name from its own environment, which these settings lack.
        let cluster = Some(node.cluster.clone()).filter(|cluster| *cluster != NodeConfig::default().cluster);
        Self { name: name.to_owned(), ops: node.ops, cluster }
    }

    /// Returns the address of the first node to ask. `flag` is the value of `--ops`.
    pub fn entry(&self, flag: Option<&str>) -> String {
        flag.map_or_else(|| address_of(self.ops), str::to_owned)
    }

    /// Connects to a provider that has one of these modules, and returns it with the number of that module's
    /// providers. `ops` is any node of the cluster. `wanted` describes the modules in an error.
    pub fn connect_to_any<'a>(
        &'a self,
        credentials: &'a Credentials,
        ops: &'a str,
        modules: &'a [i32],
        wanted: &'a str,
    ) -> Boxed<'a, Result<(Client, usize), String>> {
        Box::pin(async move {
            let mut entry = credentials.connect(ops).await.map_err(|error| error.to_string())?;
            let nodes = entry.topology().await.map_err(|error| error.to_string())?;

            let mut failure = format!("the cluster at {ops} has no running provider with {wanted}");
            for module in modules {
                let mut addresses = find_providers(credentials, &nodes, *module).await;
                // In a cluster with several games, `--ops` selects the provider.
                addresses.sort_by_key(|address| address != ops);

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

    /// Connects to a provider, unless it runs another game or in another cluster. An error is a text for the user.
    pub fn connect<'a>(
        &'a self,
        credentials: &'a Credentials,
        addr: &'a str,
    ) -> Boxed<'a, Result<Client, String>> {
        Box::pin(async move {
            let mut client = credentials.connect(addr).await.map_err(|error| error.to_string())?;
            let status = client.status().await.map_err(|error| error.to_string())?;

            if let (Some(own), Some(running)) = (&self.cluster, status["cluster"].as_str())
                && running != own
            {
                return Err(format!(
                    "the cluster at {addr} is {running:?}, and node.cluster is {own:?}; correct --ops, node.ops or --profile"
                ));
            }

            // A provider of 0.1.3 reports no name.
            match status["game"].as_str() {
                Some(running) if running != self.name => Err(format!(
                    "the game at {addr} is {running:?}, and this one is {:?}; correct --ops or node.ops",
                    self.name
                )),
                _ => Ok(client),
            }
        })
    }
}

fn load(path: &str) -> Result<Security, String> {
    let cert = PathBuf::from(path);
    let pem = cert.with_file_name("ca.pem");
    let crt = cert.with_file_name("ca.crt");
    let ca = if crt.exists() && !pem.exists() { crt } else { pem };

    node::tls::operator(ca, Pair { key: cert.with_extension("key"), cert }).map_err(|bad| bad.why)
}

/// Returns the ops addresses of the nodes that may serve a module. A service's name is any prefix and the module id.
fn providers_of(nodes: &Value, module: i32) -> Vec<String> {
    let module = module.to_string();
    let is_module = |service: &Value| service["name"].as_str().is_some_and(|name| name.ends_with(&module));
    let serves = |node: &&Value| node["services"].as_array().is_some_and(|all| all.iter().any(is_module));

    let providers = nodes.as_array().into_iter().flatten().filter(serves);
    providers.filter_map(|node| node["ops"].as_str()).map(str::to_owned).collect()
}

/// Returns the ops addresses of a module's providers, beginning with one that [can serve](can_serve), if there is one.
pub fn find_providers<'a>(
    credentials: &'a Credentials,
    nodes: &Value,
    module: i32,
) -> Boxed<'a, Vec<String>> {
    let mut addresses = providers_of(nodes, module);
    Box::pin(async move {
        for (position, address) in addresses.iter().enumerate() {
            let status = async { credentials.connect(address).await?.status().await };
            let status = tokio::time::timeout(STATUS_TIMEOUT, status).await;
            if matches!(status, Ok(Ok(status)) if can_serve(&status)) {
                addresses[..=position].rotate_right(1);
                break;
            }
        }
        addresses
    })
}

/// Returns whether the provider with this status is running, has its records and is not cut off. A command prefers such a provider,
/// and still tries the others, whose errors give the cause of an outage.
pub fn can_serve(status: &Value) -> bool {
    status["records"]["unavailable"].is_null()
        && status["obstacle"].is_null()
        && status["lifecycle"]["state"] == "running"
}
