//! Operator queries. They run on the server thread between reads, and their results are bounded.

use base::NodeId;
use tokio::sync::oneshot;

use super::groups::{MoveRequest, NotMoved};
use super::hub::Hub;
use crate::lock_manager::{Arbiter, Key, Mode, Seq};

/// Maximum queued queries; more are rejected.
pub(super) const QUERIES_MAX: usize = 64;

/// Why a query failed. It had no effect and can be retried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoAnswer {
    #[error("{QUERIES_MAX} operator queries are already queued")]
    Full,
    #[error("the global cache is shutting down")]
    Stopping,
}

#[derive(Debug)]
pub(super) enum Query {
    Locks { most: usize, answer: oneshot::Sender<Vec<Lock>> },
    Record { key: Vec<u8>, answer: oneshot::Sender<Record> },
    Move(MoveRequest),
}

impl Query {
    pub fn answer(self, hub: &Hub) {
        // The caller may be gone.
        match self {
            Query::Locks { most, answer } => drop(answer.send(hub.locks(most))),
            Query::Record { key, answer } => drop(answer.send(hub.record(&key))),
            Query::Move(order) => hub.ask_to_move(order),
        }
    }
}

impl Query {
    /// Responds as a follower, which knows no records. `leader` is the leader's address.
    pub fn answer_nothing(self, leader: &str) {
        match self {
            Query::Locks { answer, .. } => drop(answer.send(Vec::new())),
            Query::Record { answer, .. } => drop(answer.send(Record::default())),
            Query::Move(order) => drop(order.answer.send(Err(NotMoved::NotLeader(leader.to_owned())))),
        }
    }
}

/// A contended record.
#[derive(Debug, Clone, PartialEq)]
pub struct Lock {
    pub key: Box<[u8]>,
    /// Acquires per second that had to wait.
    pub per_second: f64,
    pub record: Record,
}

/// A record's holders and waiters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    pub holders: Vec<(NodeId, Mode, Seq)>,
    /// The total, of which `holders` lists the first.
    pub holders_count: usize,
    pub waiting: Vec<(NodeId, Mode)>,
    pub waiting_count: usize,
}

impl Lock {
    /// Maximum holders and waiters listed per record.
    pub const NAMES_MAX: usize = 8;
    /// Maximum records per response.
    pub const COUNT_MAX: usize = 100;
}

impl Record {
    /// Maximum holders and waiters listed for a single record.
    pub const NAMES_MAX: usize = 1_000;

    pub(super) fn of(core: &Arbiter, key: Key, most: usize) -> Self {
        let (holders, waiting) = (core.lookup(key), core.waiting(key));
        let (holders_count, waiting_count) = (holders.len(), waiting.len());
        let holders = holders.into_iter().take(most).map(|(node, mode, seq)| (node.clone(), mode, seq));
        let waiting = waiting.into_iter().take(most).map(|(node, mode)| (node.clone(), mode));
        Self { holders: holders.collect(), holders_count, waiting: waiting.collect(), waiting_count }
    }
}
