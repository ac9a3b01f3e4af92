//! One delivery to one agent: directly, or over one hop through the instance that owns it. The owner checks the
//! fence and reports the delivery for the audit log. It checks no permission and counts no limit, because the calling
//! instance has.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use agent::connection;
use agent::protocol::{Caller, Failure, Kind, Request, Scope};
use base::NodeId;
use futures_util::future::{BoxFuture, join_all};
use mesh::Interconnect;
use node::trace::{self, Span};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::Instant;
use wire::code;

use super::membership::Member;
use super::registry::Owner;
use super::{CallError, Cluster, ErrorKind, millis};

pub(super) const SERVICE: &str = "control";
pub(super) const METHOD: &str = "forward";
/// The method that returns whether the callee reaches the store.
pub(super) const HAS_STORE: &str = "has_store";
const HAS_STORE_TIMEOUT: Duration = Duration::from_secs(3);

/// The frame of every forwarded call.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Forwarded {
    pub from: String,
    /// The claim that the calling instance resolved. It is the fencing token.
    pub owner: Owner,
    pub request: Request,
}

/// The result of one delivery.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    Replied(Result<Value, Failure>),
    /// The agent has certainly not received the request.
    NotDelivered(CallError),
    /// The agent may have received the request.
    NoReply(String),
}

impl Outcome {
    /// Ends the span of the step that had this outcome.
    fn ending(self, mut span: Span) -> Self {
        match &self {
            Self::Replied(Ok(_)) => {}
            Self::Replied(Err(failure)) => span.fail(failure),
            Self::NotDelivered(error) => span.fail(&error.message),
            Self::NoReply(why) => span.fail(why),
        }
        self
    }
}

/// A forwarded call that this instance received as the owner.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Delivery {
    /// The calling instance.
    pub from: String,
    pub scope: Scope,
    pub agent: String,
    pub kind: Kind,
    pub function: String,
    pub task_id: Option<String>,
    pub caller: Caller,
    pub error: Option<CallError>,
}

type Forward = dyn Fn(NodeId, &'static str, String, Duration) -> BoxFuture<'static, Result<String, mesh::Error>>
    + Send
    + Sync;
type Assign = dyn Fn(&BTreeMap<String, Member>) + Send + Sync;

/// The connections to other instances.
pub(super) struct Peers {
    send: Option<Box<Forward>>,
    /// Receives each change of the membership.
    pub assign: Box<Assign>,
}

impl Peers {
    pub fn none() -> Self {
        Self { send: None, assign: Box::new(|_| {}) }
    }

    pub fn over(interconnect: impl Interconnect, assign: Box<Assign>) -> Self {
        let interconnect = Arc::new(interconnect);
        let send = move |node: NodeId, method, json: String, timeout: Duration| -> BoxFuture<'static, _> {
            let interconnect = interconnect.clone();
            Box::pin(async move { interconnect.forward(&node, SERVICE, method, &json, timeout).await })
        };
        Self { send: Some(Box::new(send)), assign }
    }
}

impl Cluster {
    /// Sends a request to the agent of `owner`.
    pub(super) async fn deliver(&self, owner: &Owner, request: &Request) -> Outcome {
        let mut request = request.clone();
        if self.is_own(owner) {
            return self.deliver_here(owner, request).await;
        }
        let span = self.span("control forward", &mut request);
        self.forward(owner, request).await.ending(span)
    }

    /// Starts the span of one step of a call, and makes it the parent of the next.
    fn span(&self, name: &str, request: &mut Request) -> Span {
        let mut span = Span::under(request.caller.trace(), name, trace::Kind::Client);
        span.set("linkstead.node", &self.instance());
        request.caller.set_trace(span.context());
        span
    }

    async fn forward(&self, owner: &Owner, request: Request) -> Outcome {
        let unreachable = |why: &dyn std::fmt::Display| {
            let message =
                format!("failed to reach provider {} through {}: {why}", owner.agent.id, owner.instance);
            Outcome::NotDelivered(CallError::new(ErrorKind::AgentUnreachable, message))
        };
        let (Some(send), Ok(node)) = (&self.0.peers.send, NodeId::new(&owner.instance)) else {
            return unreachable(&"control.cluster.enabled is false");
        };
        let frame = Forwarded { from: self.instance().to_owned(), owner: owner.clone(), request };
        let json = serde_json::to_string(&frame).unwrap_or_default();
        metrics::counter!("linkstead_control_forwards_total").increment(1);
        match send(node, METHOD, json, Duration::from_millis(frame.request.timeout_ms)).await {
            Ok(reply) => {
                serde_json::from_str(&reply).unwrap_or_else(|error| Outcome::NoReply(error.to_string()))
            }
            Err(mesh::Error::Failed(failure)) if failure.code != code::BUSY.number => {
                Outcome::NoReply(failure.text)
            }
            Err(error) if error.outcome_unknown() => Outcome::NoReply(error.to_string()),
            Err(error) => unreachable(&error),
        }
    }

    /// Returns whether the store is down for this instance alone: it has peers, and none reports the same.
    pub(super) async fn is_isolated(&self) -> bool {
        let Some(send) = &self.0.peers.send else { return false };
        let members = self.0.members.lock().clone();
        let peers = members.keys().filter(|id| *id != self.instance()).filter_map(|id| NodeId::new(id).ok());
        let replies =
            join_all(peers.map(|peer| send(peer, HAS_STORE, "null".to_owned(), HAS_STORE_TIMEOUT))).await;
        !replies.is_empty() && !replies.iter().any(|reply| reply.as_deref() == Ok("false"))
    }

    pub(super) fn has_store(&self) -> bool {
        !self.0.store_down.load(Ordering::Relaxed)
    }

    /// Serves a forwarded call. It never forwards it again.
    pub(super) async fn serve_forwarded(&self, Forwarded { from, owner, request }: Forwarded) -> Outcome {
        let cluster = self.clone();
        // The mesh drops this future if the caller gives up, and the delivery must be audited regardless.
        let delivering = self.0.connections.spawn(async move {
            let (kind, function, caller) = (request.kind, request.function.clone(), request.caller.clone());
            let task_id = request.task.as_ref().map(|attempt| attempt.task_id.clone());
            let outcome = cluster.deliver_here(&owner, request).await;
            let error = match &outcome {
                Outcome::Replied(result) => result.as_ref().err().cloned().map(CallError::from),
                Outcome::NotDelivered(error) => Some(error.clone()),
                Outcome::NoReply(why) => Some(CallError::new(ErrorKind::OutcomeUnknown, why)),
            };
            if kind != Kind::Inspect {
                let (scope, agent) = (owner.agent.scope, owner.agent.id);
                (cluster.0.on_delivery)(Delivery {
                    from,
                    scope,
                    agent,
                    kind,
                    function,
                    task_id,
                    caller,
                    error,
                });
            }
            outcome
        });
        delivering.await.unwrap_or_else(|error| Outcome::NoReply(error.to_string()))
    }

    async fn deliver_here(&self, owner: &Owner, mut request: Request) -> Outcome {
        let span = self.span("control delivery", &mut request);
        self.call_agent(owner, request).await.ending(span)
    }

    async fn call_agent(&self, owner: &Owner, mut request: Request) -> Outcome {
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms);
        let rejected = |kind, why: &str| {
            let message = format!("failed to reach provider {}: {} {why}", owner.agent.id, self.instance());
            Outcome::NotDelivered(CallError::new(kind, message))
        };
        if request.kind == Kind::Unknown {
            return rejected(ErrorKind::Invalid, "does not support this kind of call; upgrade it");
        }
        if !self.is_own(owner) || self.0.superseded.is_cancelled() {
            return fenced(rejected(ErrorKind::NotOwner, "has another epoch than the claim"));
        }
        // Without the store the call proceeds: an agent accepts calls only on its newest connection.
        let claim = self.within_budget(self.0.registry.owner(&owner.agent)).await.flatten();
        let session = self.local(&owner.agent).filter(|session| session.owner == *owner);
        if claim.is_some_and(|claim| claim.generation > owner.generation) {
            session.inspect(|session| self.remove(session));
            return fenced(rejected(ErrorKind::NotOwner, "is no longer its owner"));
        }
        let Some(session) = session else {
            return rejected(ErrorKind::AgentUnreachable, "has lost its connection");
        };
        request.timeout_ms = millis(deadline.saturating_duration_since(Instant::now()));
        if request.timeout_ms == 0 {
            return rejected(ErrorKind::Busy, "did not send the call before its deadline");
        }
        match session.calls.track_future(session.link.call(&request)).await {
            Ok(result) => Outcome::Replied(result),
            Err(connection::Error::NotSent(why)) => {
                rejected(ErrorKind::AgentUnreachable, &format!("did not deliver the call: {why}"))
            }
            Err(connection::Error::NoReply(why)) => Outcome::NoReply(why),
        }
    }
}

fn fenced(outcome: Outcome) -> Outcome {
    metrics::counter!("linkstead_control_fenced_total").increment(1);
    outcome
}
