//! What an operator asks of a node over tonic: status, topology, kick, drain, lookup, stop,
//! locks, record, call, group. It is served on the ops port and taken from loopback only, since nobody proves who they are yet.

use std::future::Future;
use std::time::Duration;

use base::{Account, LinkSid, NodeId};
use serde_json::Value;

use crate::directory::{self, NodeInfo};

pub use client::{AdminError, Client};
pub(crate) use server::service;

mod client;
mod server;

/// Which sessions a kick ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// Every session of an account.
    Account(Account),
    /// One session of this linkd.
    LinkSid(LinkSid),
}

/// A kick.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kick {
    pub target: Target,
    pub code: wire::Code,
    /// For the client; may be empty.
    pub text: String,
}

/// Who knows that a provider is closed to new players, or open again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drained {
    /// Workers of linkds.
    pub acknowledged: u32,
    /// The linkds that have not said so in time, each with the reason.
    pub failed: Vec<(String, String)>,
}

/// A call of an operable method of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// As this provider offers it, without the node's name.
    pub service: String,
    pub method: String,
    /// The arguments.
    pub json: String,
    pub timeout: Duration,
}

/// What a method answered instead of a result, or why it did not run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallFailure {
    /// Of the registry, or the method's own.
    pub code: i32,
    pub text: String,
}

/// A change of the group of several directories or arbiters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Takes a node in, whose process runs already and lists no members.
    Add {
        node: NodeId,
        /// `host:port` where it takes the others' messages.
        address: String,
    },
    Remove(NodeId),
    /// Lets another member lead.
    Transfer(NodeId),
    /// Has the member write down what it knows.
    Snapshot,
}

impl Change {
    /// How long a member that is added has to learn what the others know.
    pub const LEARNING_MAX: Duration = Duration::from_secs(600);
}

/// Why a node could not do what it was asked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OperateError {
    /// The operator asked the wrong node.
    #[error("this role has no client sessions; ask a linkd")]
    NotThisRole,
    /// The operator asked the wrong node.
    #[error("only a provider is closed to new players; this is none")]
    NoProvider,
    /// The operator asked the wrong node.
    #[error("only an arbiter knows who holds records; this is none")]
    NoArbiter,
    /// The operator asked the wrong node.
    #[error("only a provider offers services; this is none")]
    NoServices,
    /// The operator asked the wrong node.
    #[error("only one of several directories or arbiters is in a group; this node is in none")]
    NoGroup,
    /// Nothing was done; try again.
    #[error("it can't be done now: {0}; try again")]
    Busy(String),
    /// It is not done, or can't be known to be.
    #[error("{0}")]
    Refused(String),
}

/// What a role does for operators. `status` must not wait for anything.
pub trait Operate: Send + Sync + 'static {
    /// What `/status` shows.
    fn status(&self) -> Value;

    /// Every node this node knows of; see [`topology_json`].
    fn topology(&self) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Ok(Value::Array(Vec::new())))
    }

    /// Ends sessions and says how many.
    fn kick(&self, _kick: Kick) -> impl Future<Output = Result<u32, OperateError>> + Send {
        std::future::ready(Err(OperateError::NotThisRole))
    }

    /// Closes a provider to new players, or opens it again, and says which linkds know.
    fn drain(&self, _closed: bool) -> impl Future<Output = Result<Drained, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoProvider))
    }

    /// The sessions that are meant, an array of objects.
    fn lookup(&self, _target: Target) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NotThisRole))
    }

    /// The records that are waited for most, an array of objects, at most `count`.
    fn locks(&self, _count: usize) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoArbiter))
    }

    /// Who holds the record with this table and key, and who waits for it.
    fn record(&self, _key: Vec<u8>) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoArbiter))
    }

    /// Calls a method that this provider offers to operators. The result is JSON.
    fn call(
        &self,
        _call: Call,
    ) -> impl Future<Output = Result<Result<String, CallFailure>, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoServices))
    }

    /// Gives slots of the records to another group of arbiters; returns when it has them. `slots`: such as `0-127,200`.
    fn move_slots(
        &self,
        _slots: &str,
        _group: &str,
    ) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoArbiter))
    }

    /// Changes the group that this node is a member of, and says what it then knows of it.
    fn group(&self, _change: Change) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoGroup))
    }

    /// Begins the stop, with `now` without its waits; says whether it had begun already.
    fn stop(&self, now: bool) -> bool;
}

/// The list of nodes in the form that [`Operate::topology`] promises.
pub fn topology_json(nodes: &[NodeInfo]) -> Value {
    let service = |service: &directory::Service| {
        serde_json::json!({
            "name": service.name,
            "version": service.version.to_string(),
            "address": service.address,
            "region": service.region,
            "extra": service.extra,
        })
    };
    let node = |node: &NodeInfo| {
        serde_json::json!({
            "node": node.node.as_str(),
            "role": node.role,
            "epoch": node.epoch.to_string(),
            "host": node.host,
            "ops": node.ops_address,
            "services": node.services.iter().map(service).collect::<Vec<_>>(),
        })
    };
    nodes.iter().map(node).collect()
}

#[cfg(test)]
mod tests {
    use base::Epoch;

    use super::*;

    /// Readers of JSON round numbers beyond 2^53, so these are texts.
    ///
    /// Holds: C-08.
    #[test]
    fn numbers_of_64_bits_are_listed_exactly() {
        for number in [1, (1 << 53) + 1, u64::MAX] {
            let service = directory::Service { name: "m/7".into(), version: number, ..Default::default() };
            let node = NodeInfo {
                node: NodeId::new("game-1").unwrap(),
                role: "provider".into(),
                epoch: Epoch(number),
                host: String::new(),
                ops_address: String::new(),
                services: vec![service],
            };
            let text = topology_json(&[node]).to_string();
            assert!(text.contains(&format!("\"epoch\":\"{number}\"")), "{text}");
            assert!(text.contains(&format!("\"version\":\"{number}\"")), "{text}");
        }
    }
}
