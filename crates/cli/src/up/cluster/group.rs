//! How several nodes of `up` find each other to agree on something.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::Context;
use node::config::RaftConfig;

use super::{Cluster, listen};
use crate::Failed;

impl Cluster {
    /// What each of them is told, in their order; nothing for one that is alone. `members`: names and ports; port 0 takes one
    /// that is free.
    pub(super) fn group(&mut self, members: Vec<(String, SocketAddr)>) -> Result<Vec<RaftConfig>, Failed> {
        if members.len() == 1 {
            return Ok(Vec::new());
        }
        let mut places = Vec::new();
        for (node, at) in members {
            let at = match at.port() {
                0 => net::port::reserve().context("a port for a member of a group")?,
                // One that is taken is named before any member starts.
                _ => listen(at)?.1,
            };
            places.push((node, at));
        }
        let members: Vec<String> = places.iter().map(|(node, at)| format!("{node}={at}")).collect();
        let kept = self.kept()?;
        let member = |(node, at): (String, SocketAddr)| RaftConfig {
            listen: Some(at),
            data_dir: kept.join(node),
            members: members.clone(),
        };
        Ok(places.into_iter().map(member).collect())
    }

    /// A folder that lives as long as the cluster.
    fn kept(&mut self) -> Result<&Path, Failed> {
        let kept = match self.kept.take() {
            Some(kept) => kept,
            None => tempfile::tempdir().context("a folder for what several nodes agree on")?,
        };
        Ok(self.kept.insert(kept).path())
    }
}
