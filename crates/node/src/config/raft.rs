//! The Raft section of a replicated service.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use base::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A Raft group, which survives the loss of any minority of its members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RaftConfig {
    /// Address of this member's Raft listener. Not set: the service's default Raft port on loopback.
    pub listen: Option<SocketAddr>,
    /// Directory for this member's log and snapshots. Required; no other process may use it.
    pub data_dir: PathBuf,
    /// The initial members as `NODE=HOST:PORT`, identical on each of them. HOST:PORT is the address that the
    /// others dial. Empty: this member is added later with `linkstead raft add`.
    #[schemars(extend("format" = "peers"))]
    pub members: Vec<String>,
}

impl RaftConfig {
    /// Returns the listen address; `port` is the service's default.
    pub fn listen_or(&self, port: u16) -> SocketAddr {
        self.listen.unwrap_or_else(|| SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
    }

    /// Returns the initial members' names and addresses.
    ///
    /// # Errors
    ///
    /// Returns the key and the reason its value is invalid.
    pub fn founders(&self) -> Result<Vec<(NodeId, String)>, (&'static str, String)> {
        let mut founders = Vec::new();
        for text in &self.members {
            let (node, address) = member(text).map_err(|why| ("raft.members", format!("{text:?}: {why}")))?;
            if founders.iter().any(|(other, _)| *other == node) {
                return Err(("raft.members", format!("{node} is listed twice")));
            }
            founders.push((node, address));
        }
        Ok(founders)
    }

    /// Performs the checks that do not need the node's name.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        if self.data_dir.as_os_str().is_empty() {
            return Err(("raft.data_dir", "every Raft member needs its own data directory".to_owned()));
        }
        self.founders().map(drop)
    }
}

/// Parses `NODE=HOST:PORT`, or returns the reason it is invalid.
pub fn member(text: &str) -> Result<(NodeId, String), String> {
    let (node, address) = text.split_once('=').ok_or("expected NODE=HOST:PORT")?;
    let port = address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    port.filter(|port| *port > 0).ok_or(format!("{address:?} has no valid port"))?;
    let node = NodeId::new(node).map_err(|error| error.to_string())?;
    Ok((node, address.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(members: &[&str]) -> RaftConfig {
        let members = members.iter().map(ToString::to_string).collect();
        RaftConfig { data_dir: "d".into(), members, ..RaftConfig::default() }
    }

    #[test]
    fn members_are_parsed_and_invalid_ones_named() {
        let founders = of(&["a=10.0.0.1:7731", "b=[::1]:7731"]).founders().unwrap();
        assert_eq!(founders[1], (NodeId::new("b").unwrap(), "[::1]:7731".to_owned()));
        for (odd, why) in [
            (&["a"][..], "\"a\": expected NODE=HOST:PORT"),
            (&["a=here"], "\"a=here\": \"here\" has no valid port"),
            (&["a=h:0"], "\"a=h:0\": \"h:0\" has no valid port"),
            (&["a=h:1", "a=h:2"], "a is listed twice"),
        ] {
            assert_eq!(of(odd).check(), Err(("raft.members", why.to_owned())));
        }
        assert!(of(&["a b=h:1"]).check().is_err() && RaftConfig::default().check().is_err());
    }
}
