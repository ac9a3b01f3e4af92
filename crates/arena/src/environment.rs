//! The interface between a host and the provider that it runs in.

use std::collections::BTreeMap;
use std::pin::Pin;

use base::{Epoch, LinkSid, NodeId, TypeId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tables::Tx;
use wire::arena::message::{MatchResult, Moved};
use wire::arena::packets::Delivery;
use wire::arena::timed::TimedState;

use crate::data::{DataError, MatchData};
use crate::simulation::audit::Audit;
use crate::storage::records::Admission;

/// A future of the [`Environment`].
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The cluster-wide sessions of accounts, oldest first. Each is its connection, or `None` while it may resume.
pub type Sessions = BTreeMap<String, Vec<Option<Connection>>>;

/// A client's connection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Connection {
    /// Its id at the gateway.
    pub sid: LinkSid,
    /// The gateway's incarnation.
    pub epoch: Epoch,
    /// The gateway.
    pub linkd: NodeId,
}

impl Connection {
    pub(crate) fn of(admission: &Admission) -> Option<Self> {
        let linkd = NodeId::new(&admission.linkd).ok()?;
        Some(Self { sid: LinkSid(admission.sid), epoch: Epoch(admission.linkd_epoch), linkd })
    }

    pub(crate) fn is_of(&self, admission: &Admission) -> bool {
        (self.sid.0, self.epoch.0) == (admission.sid, admission.linkd_epoch)
            && self.linkd.as_str() == admission.linkd
    }

    pub(crate) fn admission(&self, account: String, session: u64, client: u64) -> Admission {
        Admission {
            account,
            session,
            client,
            linkd: self.linkd.to_string(),
            linkd_epoch: self.epoch.0,
            sid: self.sid.0,
        }
    }
}

/// A message to a client.
#[derive(Debug, Clone, Copy)]
pub enum Push<'a> {
    /// A state.
    State(&'a TimedState),
    /// The match has a new owner.
    Moved(&'a Moved),
    /// The result.
    Ended(&'a MatchResult),
    /// An encoded push of one of the game's modules.
    Game(TypeId, &'a Bytes),
}

/// Whether the provider can and should host matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// It takes matches.
    Serving,
    /// It has no gateway, so it hands its matches to a host that has one.
    Unreachable,
    /// It cannot use its records or is cut off from other nodes, so it can resume a match but starts none.
    WithoutRecords,
    /// It finishes its matches and takes no others.
    Draining,
    /// It hands its matches over.
    Leaving,
}

/// A request from another host of the match type.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PeerRequest {
    pub(crate) match_id: u64,
    pub(crate) action: PeerAction,
    /// With `Prepare`: the encoded head of the frozen match, which the successor must restore. It is not an action of
    /// its own, because an earlier release ignores an unknown field but rejects an unknown action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) trial: Option<Vec<u8>>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum PeerAction {
    /// `admission` is an encoded [`Admission`] without a session.
    Join {
        admission: Vec<u8>,
        token: Vec<u8>,
        #[serde(default)]
        accepts_packets: bool,
    },
    External {
        id: u64,
        body: Vec<u8>,
    },
    /// To the owner. An empty successor lets it choose.
    HandOver {
        successor: String,
    },
    /// To the successor, before the owner releases the match.
    Prepare,
    /// To the successor, once the match is released.
    Adopt,
    /// Logs the cancellation of an event-driven match.
    Cancel,
    /// Aborts the match after its next tick.
    End,
    /// Returns the full state of a seat, or of the spectators.
    Inspect {
        seat: Option<u32>,
    },
    /// Returns the account of each visit in a zone, as JSON.
    Visits,
}

/// The encoded reply to a [`PeerRequest`], or the code of its refusal (0 for another error) with a text.
pub type PeerReply = Result<Vec<u8>, (i32, String)>;

/// A game's blocks between players.
pub trait Blocks: Send + Sync {
    /// Returns the accounts that `player` has blocked.
    fn blocked(&self, tx: &mut Tx, player: &str) -> Result<Vec<String>, tables::Error>;

    /// Returns whether `player` has blocked `other`.
    fn has_blocked(&self, tx: &mut Tx, player: &str, other: &str) -> Result<bool, tables::Error>;
}

/// The provider's services for one match type.
pub trait Environment: Send + Sync {
    /// Returns the provider's current condition.
    fn condition(&self) -> Condition;

    /// Returns whether the provider has been unable to serve for a while, during which another provider could.
    fn is_replaced(&self) -> bool {
        false
    }

    /// Returns whether the provider runs under `dev` or `simulate`, or in a test cluster.
    fn is_development(&self) -> bool {
        false
    }

    /// Returns the check of the rules, in a simulation that has one.
    fn audit(&self) -> Option<Audit> {
        None
    }

    /// Returns false while every gateway is drained.
    fn admits_clients(&self) -> bool {
        true
    }

    /// Sends a message, or counts it as dropped.
    fn push(&self, to: &Connection, push: Push<'_>);

    /// Sends packets or a status.
    fn push_packets(&self, to: &Connection, delivery: &Delivery, is_reliable: bool);

    /// Runs `send`, whose messages and replies may stay queued until the next [`flush`](Self::flush).
    fn queue(&self, send: &mut dyn FnMut()) {
        send();
    }

    /// Sends the queued messages.
    fn flush(&self) {}

    /// Routes the requests of these connections to this host. Fails if that fails for any.
    fn bind(&self, connections: Vec<Connection>) -> Pending<'_, Result<(), String>>;

    /// Undoes [`bind`](Self::bind) for the connections that are still routed here.
    fn unbind(&self, connections: Vec<Connection>) -> Pending<'_, ()>;

    /// The same for all connections. Returns whether it has succeeded.
    fn unbind_all(&self) -> Pending<'_, bool> {
        Box::pin(async { true })
    }

    /// Returns those of the connections that have ended, or whose gateway is unreachable.
    fn absent(&self, _connections: Vec<Connection>) -> Pending<'_, Vec<Connection>> {
        Box::pin(async { Vec::new() })
    }

    /// Returns the sessions of these accounts; `None` if the game has no cluster-wide sessions.
    fn sessions(&self, _tx: &mut Tx, _accounts: &[&str]) -> Result<Option<Sessions>, tables::Error> {
        Ok(None)
    }

    /// Returns the data tables with this hash, or else the current ones; `None` if the game has none.
    fn data<'a>(&'a self, _hash: Option<&'a str>) -> Pending<'a, Result<Option<MatchData>, DataError>> {
        Box::pin(async { Ok(None) })
    }

    /// Keeps a version stored, after a head that names it was written. The version may have been replaced meanwhile.
    fn keep_data<'a>(&'a self, _data: &'a MatchData) -> Pending<'a, Result<(), DataError>> {
        Box::pin(async { Ok(()) })
    }

    /// Calls [`Host::serve`](crate::host::Host::serve) on another provider.
    fn call<'a>(&'a self, node: &'a str, request: PeerRequest) -> Pending<'a, Result<PeerReply, String>>;
}
