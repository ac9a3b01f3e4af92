//! How an operator's command finds a provider's ops port, and the certificate for one on another machine.

use std::path::PathBuf;

use net::Security;
use node::admin::{AdminError, Client};
use node::task::Boxed;
use node::tls::Pair;
use serde_json::Value;

/// The option that every command with `--ops` has.
#[derive(Debug, Clone, clap::Args)]
pub struct Credentials {
    /// A certificate with the role `control`, for ops ports beyond loopback. Its key (the same name with
    /// `.key`) and `ca.pem` or `ca.crt` must be in the same directory.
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

fn load(path: &str) -> Result<Security, String> {
    let cert = PathBuf::from(path);
    let pem = cert.with_file_name("ca.pem");
    let crt = cert.with_file_name("ca.crt");
    let ca = if crt.exists() && !pem.exists() { crt } else { pem };

    node::tls::operator(ca, Pair { key: cert.with_extension("key"), cert }).map_err(|bad| bad.why)
}

/// Returns the ops addresses of the nodes that may serve a module. A service's name is any prefix and the module id.
pub fn providers_of(nodes: &Value, module: i32) -> Vec<String> {
    let module = module.to_string();
    let is_module = |service: &Value| service["name"].as_str().is_some_and(|name| name.ends_with(&module));
    let serves = |node: &&Value| node["services"].as_array().is_some_and(|all| all.iter().any(is_module));

    let providers = nodes.as_array().into_iter().flatten().filter(serves);
    providers.filter_map(|node| node["ops"].as_str()).map(str::to_owned).collect()
}
