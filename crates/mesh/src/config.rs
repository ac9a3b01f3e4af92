//! The configuration and environment of a mesh.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use base::{Epoch, NodeId, Span};
use net::Security;
use net::hello::Role;
use node::Directory;
use node::config::{BadSetting, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Direct connections to other nodes of the same role.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Config {
    /// Address for other nodes' connections, such as `127.0.0.1:7740`. Not set: the mesh is off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The other nodes as `host:port`. Empty: they are discovered through the service manager.
    #[schemars(extend("format" = "peers"))]
    pub peers: Vec<String>,
    /// When to connect to another node: `eager` (as soon as it is known) or `lazy` (when it is called).
    pub dial: Dial,
    /// Heartbeat interval, at most 10s. Two intervals without an acknowledgement make a node suspect, three
    /// offline.
    pub heartbeat: Time,
    /// Maximum concurrent calls from one other node. Further ones are rejected with BUSY.
    pub proxied_max: usize,
}

/// When to connect to another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Dial {
    #[default]
    Eager,
    Lazy,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            listen: None,
            peers: Vec::new(),
            dial: Dial::Eager,
            heartbeat: Time::secs(1),
            proxied_max: 4_096,
        }
    }
}

impl Config {
    /// Validates the settings. `section` prefixes the key in errors, such as `provider.mesh`.
    pub fn check(&self, section: &str) -> Result<(), BadSetting> {
        let bad = |key: &str, why: String| Err(BadSetting::new(section, key, why));
        if !(Span::millis(10)..=Span::secs(10)).contains(&self.heartbeat.span()) {
            return bad("heartbeat", "must be 10ms to 10s".into());
        }
        if self.proxied_max == 0 {
            return bad("proxied_max", "0 would reject every call".into());
        }
        let mut seen = BTreeSet::new();
        for peer in &self.peers {
            if !peer
                .rsplit_once(':')
                .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
            {
                return bad("peers", format!("{peer:?} is not host:port"));
            }
            if !seen.insert(peer) {
                return bad("peers", format!("{peer} is listed twice"));
            }
        }
        Ok(())
    }
}

/// The environment of a mesh.
#[derive(Debug, Clone)]
pub struct Env {
    /// Must match the other nodes' cluster name.
    pub cluster: String,
    /// This node's name, unique in the cluster.
    pub node: NodeId,
    /// This node's role. Nodes of other roles are rejected.
    pub role: Role,
    /// This node's epoch.
    pub epoch: Epoch,
    /// How nodes authenticate each other.
    pub security: Security,
    /// The service manager that lists the other nodes, unless the configuration does.
    pub directory: Option<Directory>,
    /// Metadata that is registered with this node's address.
    pub extra: BTreeMap<String, String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: C-03.
    #[test]
    fn invalid_settings_are_rejected_by_key() {
        let refused = |change: fn(&mut Config)| {
            let mut config = Config::default();
            change(&mut config);
            config.check("provider.mesh").unwrap_err().to_string()
        };
        assert_eq!(Config::default().check("provider.mesh"), Ok(()));
        assert!(refused(|c| c.heartbeat = Time::secs(11)).starts_with("provider.mesh.heartbeat: "));
        assert!(refused(|c| c.proxied_max = 0).starts_with("provider.mesh.proxied_max: "));
        assert!(refused(|c| c.peers = vec!["host".into()]).contains("\"host\" is not host:port"));
        let twice = refused(|c| c.peers = vec!["a:1".into(), "b:1".into(), "a:1".into()]);
        assert_eq!(twice, "provider.mesh.peers: a:1 is listed twice");
        assert!(NodeId::new("").is_err(), "a mesh without a node id can't be asked for");
    }
}
