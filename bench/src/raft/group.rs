//! Three members of a group, each a process of its own with a disk of its own.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::{Context, Result};
use node::config::RaftConfig;
use tempfile::TempDir;

use super::super::process::{self, Part};

const MEMBERS: usize = 3;

/// A member's command-line options.
#[derive(Debug, Clone, clap::Args)]
pub struct Member {
    #[arg(long)]
    pub node: String,
    /// Its Raft listen address.
    #[arg(long)]
    pub raft_listen: SocketAddr,
    #[arg(long)]
    pub data_dir: PathBuf,
    #[arg(long, value_delimiter = ',')]
    pub members: Vec<String>,
}

impl Member {
    pub fn config(&self) -> RaftConfig {
        RaftConfig {
            listen: Some(self.raft_listen),
            data_dir: self.data_dir.clone(),
            members: self.members.clone(),
        }
    }

    /// Three of them, below one folder.
    pub fn three(dir: &std::path::Path) -> Result<Vec<Self>> {
        let mut addresses = Vec::new();
        for number in 1..=MEMBERS {
            addresses.push((format!("member-{number}"), process::free_port()?));
        }
        let members: Vec<String> =
            addresses.iter().map(|(node, port)| format!("{node}=127.0.0.1:{port}")).collect();
        let member = |(node, port): (String, u16)| Self {
            raft_listen: ([127, 0, 0, 1], port).into(),
            data_dir: dir.join(&node),
            members: members.clone(),
            node,
        };
        Ok(addresses.into_iter().map(member).collect())
    }

    fn args(&self) -> [String; 8] {
        let Self { node, raft_listen, data_dir, members } = self;
        let data_dir = data_dir.display().to_string();
        [
            "--node".to_owned(),
            node.clone(),
            "--raft-listen".to_owned(),
            raft_listen.to_string(),
            "--data-dir".to_owned(),
            data_dir,
            "--members".to_owned(),
            members.join(","),
        ]
    }
}

/// A running three-member group.
pub struct ThreeNodes {
    parts: Vec<Part>,
    _dir: TempDir,
}

impl ThreeNodes {
    /// Starts three members, each with the arguments `part` followed by its own options.
    pub fn start(part: &[&str], pinned: bool) -> Result<Self> {
        let dir = tempfile::tempdir().context("failed to create a directory for the members")?;
        let mut parts = Vec::new();
        for member in Member::three(dir.path())? {
            let member = member.args();
            let mut args = vec!["bench-part"];
            args.extend(part.iter().copied().chain(member.iter().map(String::as_str)));
            parts.push(process::start(process::ourselves(&args, pinned)?)?);
        }
        Ok(Self { parts, _dir: dir })
    }

    /// Where they serve, with commas between.
    pub fn addrs(&self) -> String {
        addrs(&self.parts)
    }
}

/// Where all of them serve, with commas between.
pub fn addrs(parts: &[Part]) -> String {
    parts.iter().map(|part| part.addr.as_str()).collect::<Vec<_>>().join(",")
}
