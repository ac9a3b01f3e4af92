//! Certificate files: validated at start-up and reloaded when they change. An invalid new file only sets a
//! warning, and existing connections are never affected.

mod files;
mod reloader;

use base::NodeId;
use net::hello::Role;
use net::tls::{Identity, Material, NodeTls, Security, ServerTls};
use tokio::task::JoinHandle;

use crate::config::{BadSetting, NodeConfig, Time};
use crate::ops::Readiness;
use files::Files;
use reloader::{Labels, Reloader};

pub use files::Pair;

/// A node's security settings and the files to reload them from.
#[derive(Debug)]
pub struct NodeSecurity {
    pub security: Security,
    files: Option<(Files, u64, (i64, i64), Time)>,
}

/// The certificate of a players' port and the files to reload it from.
#[derive(Debug, Clone)]
pub struct Players {
    pub tls: ServerTls,
    files: (Files, u64, (i64, i64), Time),
}

/// Loads the node's security settings from `[node]`. Its certificate must match this cluster, role and id and
/// be currently valid. Without `[node.tls]` or `insecure` it fails with both remedies.
pub fn secure(config: &NodeConfig, role: Role, node: &NodeId) -> Result<NodeSecurity, BadSetting> {
    let tls = &config.tls;
    if !tls.is_set() {
        return insecure(config, role, node);
    }
    if config.insecure {
        let why = "node.tls is also set; a node uses either mutual TLS or plaintext, so remove one of them";
        return Err(BadSetting::new("node", "insecure", why));
    }
    if tls.reload_interval.0.is_zero() {
        return Err(BadSetting::new("node.tls", "reload_interval", "must be greater than 0s"));
    }
    let identity = Identity::new(&config.cluster, role, node.clone())
        .map_err(|why| BadSetting::new("node", "cluster", why))?;
    let [ca, cert, key] = tls.files(node.as_str())?;
    let files = Files::new("node.tls", Some(ca), Pair { cert, key });
    let (material, digest) = files.read()?;
    let found = files.identity(&material)?;
    if found != identity {
        let why = format!("{} is {found}, and this node is {identity}", files.pair.cert.display());
        return Err(BadSetting::new("node.tls", "cert", why));
    }
    let nodes = NodeTls::new(&material).map_err(|error| files.bad("cert", error))?;
    let files = Some((files, digest, material.validity(), tls.reload_interval));
    Ok(NodeSecurity { security: Security::Tls(nodes), files })
}

fn insecure(config: &NodeConfig, role: Role, node: &NodeId) -> Result<NodeSecurity, BadSetting> {
    if !config.insecure {
        let (role, cluster) = (role.service_name(), &config.cluster);
        let why = format!(
            "nodes must authenticate each other. Create certificates: linkstead cert init --dir certs \
                 --cluster {cluster}; linkstead cert issue --dir certs --role {role} --node {node}; and \
                 set node.tls.dir = \"certs\". Or, if all nodes run on this machine, set node.insecure = \
                 true"
        );
        return Err(BadSetting::new("node", "insecure", why));
    }
    match config.service_manager.iter().find(|addr| !net::tls::is_loopback(addr)) {
        Some(addr) => {
            let why = format!(
                "{addr} is not a loopback address, and node.insecure is true; set node.tls.dir instead"
            );
            Err(BadSetting::new("node", "service_manager", why))
        }
        None => Ok(NodeSecurity { security: Security::Insecure, files: None }),
    }
}

/// Validates `[node.tls]` without knowing the role, for `check-config`: the files of node `config.id`, if it
/// is set.
pub fn check(config: &NodeConfig) -> Result<(), BadSetting> {
    let named = !config.id.is_empty() || !config.tls.cert.as_os_str().is_empty();
    if !config.tls.is_set() || !named {
        return Ok(());
    }
    let [ca, cert, key] = config.tls.files(&config.id)?;
    let files = Files::new("node.tls", Some(ca), Pair { cert, key });
    let (material, _) = files.read()?;
    let identity = files.identity(&material)?;
    let bad = |why: String| Err(BadSetting::new("node.tls", "cert", why));
    if identity.cluster != config.cluster {
        return bad(format!("the certificate is for {identity}, but node.cluster is {:?}", config.cluster));
    }
    if !config.id.is_empty() && identity.node.as_str() != config.id {
        return bad(format!("the certificate is for {identity}, but node.id is {:?}", config.id));
    }
    NodeTls::new(&material).map(|_| ()).map_err(|error| files.bad("cert", error))
}

/// Loads an operator's certificate, for calls to ops ports on other machines.
pub fn operator(ca: std::path::PathBuf, pair: Pair) -> Result<Security, BadSetting> {
    let files = Files::new("tls", Some(ca), pair);
    let (material, _) = files.read()?;
    NodeTls::new(&material).map(Security::Tls).map_err(|error| files.bad("cert", error))
}

/// A players' port's certificate from files. `section` is for the messages, such as `linkd.tls`.
pub fn players(section: &'static str, pair: Pair, reload_interval: Time) -> Result<Players, BadSetting> {
    if reload_interval.0.is_zero() {
        return Err(BadSetting::new(section, "reload_interval", "must be greater than 0s"));
    }
    let files = Files::new(section, None, pair);
    let (material, digest) = files.read()?;
    let tls = ServerTls::players(&material).map_err(|error| files.bad("cert", error))?;
    Ok(Players { tls, files: (files, digest, material.validity(), reload_interval) })
}

impl NodeSecurity {
    /// Reads the files again whenever they change or SIGHUP comes, until the task is aborted or the process ends. `None`:
    /// there are no files.
    pub fn keep(self, readiness: Readiness) -> Option<JoinHandle<()>> {
        let (Security::Tls(tls), Some(files)) = (self.security, self.files) else { return None };
        Some(keep(Labels { name: "node", alarm: "node_tls" }, files, move |new| tls.replace(new), readiness))
    }
}

impl Players {
    /// As [`NodeSecurity::keep`].
    pub fn keep(self, readiness: Readiness) -> JoinHandle<()> {
        let tls = self.tls;
        let labels = Labels { name: "players", alarm: "linkd_tls" };
        keep(labels, self.files, move |new| tls.replace_players(new), readiness)
    }
}

fn keep(
    labels: Labels,
    (files, digest, validity, look): (Files, u64, (i64, i64), Time),
    replace: impl Fn(&Material) -> Result<(), net::tls::MaterialError> + Send + 'static,
    readiness: Readiness,
) -> JoinHandle<()> {
    let reloader = Reloader::new(labels, files, digest, validity, Box::new(replace), readiness);
    tokio::spawn(reloader.run(look.0))
}

#[cfg(test)]
mod tests;
