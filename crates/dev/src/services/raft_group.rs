//! Raft settings for replicated services.

use std::net::SocketAddr;
use std::path::Path;

use node::config::RaftConfig;

use super::{Services, listen};
use crate::Error;

impl Services {
    /// Returns each member's settings, in order; empty for a single node. `members` has names and addresses;
    /// port 0 picks a free port.
    pub(super) fn raft_group(
        &mut self,
        members: Vec<(String, SocketAddr)>,
    ) -> Result<Vec<RaftConfig>, Error> {
        if members.len() == 1 {
            return Ok(Vec::new());
        }
        let mut addresses = Vec::new();
        for (node, at) in members {
            let at = match at.port() {
                0 => net::port::reserve().map_err(Error::failed_to("reserve a port for a Raft member"))?,
                // Report a port in use before any member starts.
                _ => listen(at)?.1,
            };
            addresses.push((node, at));
        }
        let members: Vec<String> = addresses.iter().map(|(node, at)| format!("{node}={at}")).collect();
        let raft_dir = self.raft_dir()?;
        let member = |(node, at): (String, SocketAddr)| RaftConfig {
            listen: Some(at),
            data_dir: raft_dir.join(node),
            members: members.clone(),
        };
        Ok(addresses.into_iter().map(member).collect())
    }

    /// A temporary directory that lives as long as the cluster.
    fn raft_dir(&mut self) -> Result<&Path, Error> {
        let raft_dir = match self.raft_dir.take() {
            Some(raft_dir) => raft_dir,
            None => {
                tempfile::tempdir().map_err(Error::failed_to("create a temporary directory for Raft data"))?
            }
        };
        Ok(self.raft_dir.insert(raft_dir).path())
    }
}
