//! Starts a member from a service's configuration.

use std::pin::Pin;

use base::NodeId;
use net::hello::Role;
use net::{Network, Security};
use node::Placement;
use node::config::RaftConfig;
use store::{Kind, Options};

use super::{Config, Env, Group, StartError, Storage};
use crate::lead::KvState;
use crate::machine::Machine;
use crate::types::Member;

/// Identity of a Raft group and of this member.
#[derive(Debug, Clone)]
pub struct Service {
    /// The group's name.
    pub group: String,
    /// The default listen port.
    pub port: u16,
    pub role: Role,
    pub cluster: String,
    pub node: NodeId,
    pub security: Security,
}

impl<M: Machine> Group<M> {
    /// Starts the member that `raft` describes, with on-disk storage.
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start). [`StartError::Setting`] names the config key.
    pub async fn join(
        home: Placement,
        raft: &RaftConfig,
        service: Service,
        machine: M,
    ) -> Result<Self, StartError> {
        let setting = |(key, why): (&str, String)| StartError::Setting(format!("{key}: {why}"));
        raft.check().map_err(setting)?;
        let founder = |(node, address): (NodeId, String)| Member { node: node.to_string(), address };
        let founders = raft.founders().map_err(setting)?.into_iter().map(founder).collect();
        let dir = raft.data_dir.clone();
        let opening =
            tokio::task::spawn_blocking(move || Storage::open(&dir, Kind::Sled, &Options::default()));
        let storage = opening.await.map_err(|error| StartError::Thread(error.to_string()))??;
        let Service { group, port, role, cluster, node, security } = service;
        let listen = raft.listen_or(port);
        let net = Network::machine();
        let env = Env { net, home, cluster, node, role, security, listen, founders, storage };
        Self::start(Config::new(&group), env, machine).await
    }
}

/// A member of a service's Raft group that is starting.
pub type Joining = Pin<Box<dyn Future<Output = Result<Group<KvState>, StartError>> + Send>>;

/// Starts a member of a service's Raft group: [`Group::join`] with an empty state. It is not generic, so
/// openraft is compiled once, here, and not in every service.
#[inline(never)]
pub fn join(home: Placement, raft: RaftConfig, service: Service) -> Joining {
    Box::pin(async move { Group::join(home, &raft, service, KvState::default()).await })
}
