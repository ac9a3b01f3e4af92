//! The section of a service that several nodes hold as one.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use base::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A group of nodes that outlives the loss of any minority of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RaftConfig {
    /// Where this member takes the others' messages. Not set: the service's own port on loopback.
    pub listen: Option<SocketAddr>,
    /// The folder of this member's log and snapshots, for this process alone. Needed.
    pub data_dir: PathBuf,
    /// The members that the group begins with, the same list at each of them: `NODE=HOST:PORT`, where HOST:PORT is what the
    /// others dial. Empty: this one is added later, with `linkstead raft add`.
    pub members: Vec<String>,
}

impl RaftConfig {
    /// Where it listens; `port` is the service's own.
    pub fn listen_or(&self, port: u16) -> SocketAddr {
        self.listen.unwrap_or_else(|| SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
    }

    /// The members by their nodes' names. Errors: the key and what is wrong with its value.
    pub fn founders(&self) -> Result<Vec<(NodeId, String)>, (&'static str, String)> {
        let mut founders = Vec::new();
        for text in &self.members {
            let (node, address) = member(text).map_err(|why| ("raft.members", format!("{text:?}: {why}")))?;
            if founders.iter().any(|(other, _)| *other == node) {
                return Err(("raft.members", format!("{node} is there twice")));
            }
            founders.push((node, address));
        }
        Ok(founders)
    }

    /// All that can be known to be wrong before the node's name is.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        if self.data_dir.as_os_str().is_empty() {
            return Err(("raft.data_dir", "a member needs a folder of its own".to_owned()));
        }
        self.founders().map(drop)
    }
}

/// Reads `NODE=HOST:PORT`. Errors: what is wrong with it.
pub fn member(text: &str) -> Result<(NodeId, String), String> {
    let (node, address) = text.split_once('=').ok_or("it is not NODE=HOST:PORT")?;
    let port = address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    port.filter(|port| *port > 0).ok_or(format!("{address:?} has no port that can be dialled"))?;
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
    fn members_are_read_and_odd_ones_are_named() {
        let founders = of(&["a=10.0.0.1:7731", "b=[::1]:7731"]).founders().unwrap();
        assert_eq!(founders[1], (NodeId::new("b").unwrap(), "[::1]:7731".to_owned()));
        for (odd, why) in [
            (&["a"][..], "\"a\": it is not NODE=HOST:PORT"),
            (&["a=here"], "\"a=here\": \"here\" has no port that can be dialled"),
            (&["a=h:0"], "\"a=h:0\": \"h:0\" has no port that can be dialled"),
            (&["a=h:1", "a=h:2"], "a is there twice"),
        ] {
            assert_eq!(of(odd).check(), Err(("raft.members", why.to_owned())));
        }
        assert!(of(&["a b=h:1"]).check().is_err() && RaftConfig::default().check().is_err());
    }
}
