//! The operator API of a node, over tonic: status, topology, kick, drain, lookup, stop, locks, record, table,
//! call, functions, group and backup. It is served on the ops port. A caller needs the secret that only the node's
//! user can read, or a certificate with the role `control`.

use std::future::Future;
use std::time::Duration;

use base::{Account, LinkSid, NodeId};
use serde_json::Value;

use crate::discovery::{self, NodeInfo};

pub use backup::Backup;
pub use client::{AdminError, Client};
pub use records::{RecordFailure, RecordOperation, RecordRequest};
pub(crate) use server::service;

mod backup;
mod client;
mod records;
mod secret;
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

/// The result of draining or undraining a provider.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drained {
    /// The number of linkd workers that acknowledged.
    pub acknowledged: u32,
    /// The linkds that did not acknowledge in time, each with the reason.
    pub failed: Vec<(String, String)>,
}

/// A call of an operable method of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The service name, without the node's name.
    pub service: String,
    pub method: String,
    /// The arguments.
    pub json: String,
    pub timeout: Duration,
}

/// A call of a game-master function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionCall {
    pub id: String,
    /// The arguments.
    pub json: String,
    pub timeout: Duration,
    /// The operator's reason; may be empty.
    pub reason: String,
    /// Identifies the call to a function that applies each change once; may be empty.
    pub key: String,
    /// Selects Linkstead's function, even if the game has one with this id.
    pub is_builtin: bool,
    /// The name that the command's user claims; may be empty. It is not verified, and only the versions of data
    /// store it.
    pub user: String,
}

impl FunctionCall {
    /// Returns a call without a reason or a key.
    pub fn new(id: &str, arguments: &Value, timeout: Duration) -> Self {
        Self {
            id: id.to_owned(),
            json: arguments.to_string(),
            timeout,
            reason: String::new(),
            key: String::new(),
            is_builtin: false,
            user: String::new(),
        }
    }

    /// Returns a call of Linkstead's own function, for a command that depends on the form of its result.
    pub fn builtin(id: &str, arguments: &Value, timeout: Duration) -> Self {
        Self { is_builtin: true, ..Self::new(id, arguments, timeout) }
    }
}

/// The error of a method or a function, or the reason it did not run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallFailure {
    /// A code of the registry, or the method's own.
    pub code: i32,
    pub text: String,
}

/// An operation on the Raft group of service managers or global caches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Adds a node whose process is already running with an empty member list.
    Add {
        node: NodeId,
        /// `host:port` of its Raft listener.
        address: String,
    },
    Remove(NodeId),
    /// Transfers leadership to another member.
    Transfer(NodeId),
    /// Takes a snapshot.
    Snapshot,
}

impl Change {
    /// Time limit for a new member to catch up.
    pub const LEARNING_MAX: Duration = Duration::from_secs(600);
}

/// The reason an operator request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OperateError {
    /// The node is not a linkd.
    #[error("this node has no client sessions; send the request to a linkd")]
    NotThisRole,
    /// The node is neither a provider nor a linkd.
    #[error("this node is neither a provider nor a linkd, so it cannot be drained")]
    NoProvider,
    /// The node is not a global cache.
    #[error("this node is not a global cache; only a global cache tracks the holders of records")]
    NoArbiter,
    /// The node is not a provider.
    #[error("this node is not a provider; only a provider offers services")]
    NoServices,
    /// The node is not a provider. Its caller gets the same status as from a release without the request.
    #[error("this node has no game-master functions; send the request to a provider")]
    NoFunctions,
    /// The node is not replicated.
    #[error(
        "this node is not a member of a Raft group; send the request to a replicated service manager or \
         global cache"
    )]
    NoGroup,
    /// Nothing was done, and a retry may succeed.
    #[error("temporarily unavailable: {0}")]
    Busy(String),
    /// The operation failed, or its outcome is unknown.
    #[error("{0}")]
    Refused(String),
}

/// The operator requests that a role handles. `status` must not block.
pub trait Operate: Send + Sync + 'static {
    /// Returns the document that `/status` shows.
    fn status(&self) -> Value;

    /// Every node this node knows of; see [`topology_json`].
    fn topology(&self) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Ok(Value::Array(Vec::new())))
    }

    /// Ends sessions and returns how many.
    fn kick(&self, _kick: Kick) -> impl Future<Output = Result<u32, OperateError>> + Send {
        std::future::ready(Err(OperateError::NotThisRole))
    }

    /// Drains or undrains a provider, and returns which linkds acknowledged.
    fn drain(&self, _closed: bool) -> impl Future<Output = Result<Drained, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoProvider))
    }

    /// Begins to move this node's sessions to other nodes. A linkd closes those that remain within `deadline`.
    /// [`drain(false)`](Self::drain) ends it.
    fn evacuate(&self, _deadline: Duration) -> impl Future<Output = Result<(), OperateError>> + Send {
        let why = "this node has no sessions to move; only a linkd or a provider can be drained";
        std::future::ready(Err(OperateError::Refused(why.to_owned())))
    }

    /// Prepares for a stop of the whole cluster, in which no session can move.
    fn announce_stop(&self) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// Returns the matching sessions as an array of objects.
    fn lookup(&self, _target: Target) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NotThisRole))
    }

    /// Returns up to `count` of the most contended records as an array of objects.
    fn locks(&self, _count: usize) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoArbiter))
    }

    /// Returns the holders and waiters of the record with this table and key.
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

    /// Returns the descriptions of this provider's game-master functions as an array of objects.
    fn functions(&self) -> Result<Value, OperateError> {
        Err(OperateError::NoFunctions)
    }

    /// Calls a game-master function of this provider for the named operator. The result is JSON.
    fn call_function(
        &self,
        _call: FunctionCall,
        _operator: String,
    ) -> impl Future<Output = Result<Result<String, CallFailure>, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoFunctions))
    }

    /// Reads or writes the records of a table at this provider.
    fn table(&self, _request: RecordRequest) -> impl Future<Output = Result<Value, RecordFailure>> + Send {
        let why = "this node is not a provider; only a provider reads and writes records";
        std::future::ready(Err(RecordFailure::Invalid(why.to_owned())))
    }

    /// Moves slots, such as `0-127,200`, to another global cache shard. Returns once that shard has them.
    fn move_slots(
        &self,
        _slots: &str,
        _group: &str,
    ) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoArbiter))
    }

    /// Changes this node's Raft group and returns the group's status afterwards.
    fn group(&self, _change: Change) -> impl Future<Output = Result<Value, OperateError>> + Send {
        std::future::ready(Err(OperateError::NoGroup))
    }

    /// Returns a backup of this node's embedded store. Must not block.
    fn backup(&self) -> Result<Backup, OperateError> {
        let why = "only a provider or a control instance has a store that can be backed up online";
        Err(OperateError::Refused(why.to_owned()))
    }

    /// Begins the stop, skipping its waits if `now` is set. Returns whether it had already begun.
    fn stop(&self, now: bool) -> bool;
}

/// Returns the part of an ops port's status that describes the node with this role. Under `serve`, the gateway shares
/// the provider's port.
pub fn status_of_role(mut status: Value, role: &str) -> Value {
    match status.get_mut("gateway") {
        Some(gateway) if role == "linkd" => gateway.take(),
        _ => status,
    }
}

/// Formats the nodes as [`Operate::topology`] returns them.
pub fn topology_json(nodes: &[NodeInfo]) -> Value {
    let service = |service: &discovery::Service| {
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

    /// JSON readers round numbers beyond 2^53, so these are strings.
    ///
    /// Holds: C-08.
    #[test]
    fn numbers_of_64_bits_are_listed_exactly() {
        for number in [1, (1 << 53) + 1, u64::MAX] {
            let service = discovery::Service { name: "m/7".into(), version: number, ..Default::default() };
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
