//! How a mesh is configured, and the surroundings that it starts in.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use base::{Epoch, NodeId, Span};
use net::Security;
use net::hello::Role;
use node::Directory;
use node::config::{BadSetting, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Links to other nodes of the same kind.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Config {
    /// Where this node takes other nodes' connections, such as `127.0.0.1:7740`. Nothing: there is no mesh.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The other nodes as `host:port`. None: the directory lists them.
    pub peers: Vec<String>,
    /// When to connect to another node: `eager` (as soon as it is known) or `lazy` (when it is called).
    pub dial: Dial,
    /// How often each node is asked whether it is there. Twice as long without an answer makes it suspect, three times
    /// offline. At most 10s.
    pub heartbeat: Time,
    /// Calls of one other node that may run here at once; the next one is answered Busy.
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
    /// Refuses what can't work, naming the key. `section` is where these settings stand: `provider.mesh`.
    pub fn check(&self, section: &str) -> Result<(), BadSetting> {
        let bad = |key: &str, why: String| Err(BadSetting::new(section, key, why));
        if !(Span::millis(10)..=Span::secs(10)).contains(&self.heartbeat.span()) {
            return bad("heartbeat", "must be 10ms to 10s".into());
        }
        if self.proxied_max == 0 {
            return bad("proxied_max", "0 would refuse every call".into());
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

/// The surroundings of a mesh.
#[derive(Debug, Clone)]
pub struct Env {
    /// Must be the others' too.
    pub cluster: String,
    /// This node's name, unique in the cluster.
    pub node: NodeId,
    /// What this node is; nodes of other roles are refused.
    pub role: Role,
    /// This start of the node.
    pub epoch: Epoch,
    /// How nodes prove to each other who they are.
    pub security: Security,
    /// Where the other nodes are listed, unless the configuration does.
    pub directory: Option<Directory>,
    /// What the directory tells the others about this node beside its address.
    pub extra: BTreeMap<String, String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: C-03.
    #[test]
    fn settings_that_cannot_work_are_refused_by_name() {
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
