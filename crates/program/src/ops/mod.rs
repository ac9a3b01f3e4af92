//! How an operator's command finds a provider's ops port, and the certificate for one on another machine.

mod target;

use std::path::PathBuf;
use std::time::Duration;

use net::Security;
use node::admin::{AdminError, Client};
use node::task::Boxed;
use node::tls::Pair;
use serde_json::Value;

pub use target::{Target, TargetError};

/// Time that a provider has to return its status. The others are used without it.
pub const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The option that every command with `--ops` has.
#[derive(Debug, Clone, Default, clap::Args)]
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

    /// Returns the status of one of several nodes, so it waits only for a short time. An error is a text for the user.
    pub async fn quick_status(&self, addr: &str) -> Result<Value, String> {
        let status = async { self.connect(addr).await?.status().await };
        match tokio::time::timeout(STATUS_TIMEOUT, status).await {
            Ok(status) => status.map_err(|error| error.to_string()),
            Err(_) => Err(format!("timed out waiting for the node at {addr}")),
        }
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
            if credentials.quick_status(address).await.is_ok_and(|status| can_serve(&status)) {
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
