//! The functions of a scope, and calling them on one agent or on all.

use std::collections::{BTreeMap, BTreeSet};

use agent::protocol::{Caller, Function, Kind, PAYLOAD_BYTES_MAX, Request, Risk, Scope};
use futures_util::{StreamExt, stream};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::dispatch::Dispatch;
use super::idempotency::{self, Reservation, Reserved};
use super::registry::Snapshot;
use super::{CallError, Cluster, ErrorKind, millis, tasks};
use crate::accounts::Accounts;
use crate::secret::random_hex;

/// The mesh allows no longer call.
const CALL_TIMEOUT_MAX_MS: u64 = 300_000;
const CONCURRENT_BROADCAST_CALLS_MAX: usize = 64;

/// An authorized call.
#[derive(Debug, Clone)]
pub struct Invocation {
    pub scope: Scope,
    /// The result of [`Cluster::function`] for which the caller was authorized.
    pub function: Function,
    pub arguments: Value,
    pub caller: Caller,
    /// The agent that must run it. `None`: any that offers the function.
    pub agent: Option<String>,
    /// The calls of one caller with one key run once, on whichever instances they arrive within 24 hours.
    pub idempotency_key: Option<String>,
}

/// The result of a function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Reply {
    pub agent: String,
    /// The instance that had the agent's connection.
    pub owner: String,
    pub forwarded: bool,
    /// Whether it is the stored result of an earlier call with the same idempotency key.
    pub replayed: bool,
    pub result: Value,
}

/// The results of a function on every agent that offers it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Broadcast {
    pub replies: Vec<Reply>,
    pub failures: Vec<AgentFailure>,
    /// Present if a function that writes was sent to more than one agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct AgentFailure {
    pub agent: String,
    /// The name of the error, such as `agent_unreachable`.
    pub error: String,
    pub message: String,
}

/// A function and the connected agents that offer it.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Offered {
    #[serde(flatten)]
    pub function: Function,
    pub agents: Vec<String>,
}

impl Cluster {
    /// Returns the scopes that have agents, or had them recently.
    ///
    /// # Errors
    ///
    /// The store is unavailable and no scope is cached.
    pub async fn scopes(&self) -> Result<Vec<Scope>, CallError> {
        let resolved = self.resolve(None).await;
        let mut scopes = BTreeSet::new();
        self.each_agent(None, |snapshot, _| {
            scopes.insert(snapshot.agent.scope.clone());
        });
        if scopes.is_empty() && !resolved { Err(unresolved()) } else { Ok(scopes.into_iter().collect()) }
    }

    /// Returns the functions of a scope in the order of their ids.
    ///
    /// # Errors
    ///
    /// The store is unavailable and no function is cached.
    pub async fn functions(&self, scope: &Scope) -> Result<Vec<Offered>, CallError> {
        let resolved = self.resolve(Some(scope)).await;
        let offered = self.offered(scope, None);
        if offered.is_empty() && !resolved { Err(unresolved()) } else { Ok(offered) }
    }

    /// Returns a function. If its agents declare different risks, it has the highest.
    ///
    /// # Errors
    ///
    /// No agent of the scope has offered it.
    pub async fn function(&self, scope: &Scope, id: &str) -> Result<Function, CallError> {
        if let Some(offered) =
            self.offered(scope, Some(id)).pop().filter(|offered| !offered.agents.is_empty())
        {
            return Ok(offered.function);
        }
        let resolved = self.resolve(Some(scope)).await;
        match self.offered(scope, Some(id)).pop() {
            Some(offered) => Ok(offered.function),
            None if resolved => {
                Err(CallError::new(ErrorKind::NotFound, format!("{scope} has no function {id:?}")))
            }
            None => Err(unresolved()),
        }
    }

    /// Runs a function on one agent.
    ///
    /// # Errors
    ///
    /// See [`ErrorKind`].
    pub async fn invoke(&self, call: Invocation) -> Result<Reply, CallError> {
        self.invoke_part(&call, "").await
    }

    /// Runs a function once on every agent that offers it.
    ///
    /// # Errors
    ///
    /// The call is invalid, or no agent offers the function. The errors of single agents are part of the result.
    pub async fn broadcast(&self, call: Invocation) -> Result<Broadcast, CallError> {
        check_call(&call, false)?;
        self.resolve(Some(&call.scope)).await;
        let mut agents =
            self.offered(&call.scope, Some(&call.function.id)).pop().map_or(Vec::new(), |found| found.agents);
        // An agent whose owner has died is reported as failed, since it probably still serves players.
        let listings = self.0.registry.cached(Some(&call.scope)).into_iter();
        let claimed = listings.filter(|listing| listing.snapshot.function(&call.function.id).is_some());
        agents.extend(claimed.filter_map(|listing| Some(listing.owner?.agent.id)));
        let agents = BTreeSet::from_iter(agents);
        if agents.is_empty() {
            let message =
                format!("no provider that offers {} is connected in {}", call.function.id, call.scope);
            return Err(CallError::new(ErrorKind::NoLiveAgent, message));
        }
        let warning = (call.function.risk > Risk::Read && agents.len() > 1).then(|| {
            format!(
                "{} writes, and was sent to each of {} providers, so a change of shared records is repeated; use \
                 /invoke to run it once",
                call.function.id,
                agents.len()
            )
        });
        let mut results = stream::iter(agents)
            .map(|agent| {
                let call = Invocation { agent: Some(agent.clone()), ..call.clone() };
                async move { (self.invoke_part(&call, &agent).await, agent) }
            })
            .buffered(CONCURRENT_BROADCAST_CALLS_MAX);
        let mut broadcast = Broadcast { warning, ..Broadcast::default() };
        while let Some((result, agent)) = results.next().await {
            match result {
                Ok(reply) => broadcast.replies.push(reply),
                Err(error) => {
                    broadcast.failures.push(AgentFailure {
                        agent,
                        error: error.name().to_owned(),
                        message: error.message,
                    });
                }
            }
        }
        Ok(broadcast)
    }

    /// Returns whether a known agent of the scope has a function, even if it is not connected.
    pub(crate) fn has_function(&self, scope: &Scope, id: &str) -> bool {
        !self.offered(scope, Some(id)).is_empty()
    }

    /// Returns each scope's first agent that offers a function, if this instance owns it. This assigns a scope's
    /// background work to one instance, except while an agent moves.
    pub(crate) fn first_agents(&self, id: &str) -> Vec<(Scope, String, Function)> {
        let local = self.sessions().into_iter().filter_map(|session| {
            let function = session.snapshot().function(id)?.clone();
            let agent = session.owner.agent.clone();
            let offered = self.offered(&agent.scope, Some(id)).pop()?;
            (offered.agents.first() == Some(&agent.id)).then_some((agent.scope, agent.id, function))
        });
        local.collect()
    }

    /// Removes the text of the tasks and stored results that mention the accounts. Returns the accounts for which it
    /// must be repeated.
    pub(crate) async fn erase_calls<'a>(
        &self,
        scope: &Scope,
        accounts: &'a Accounts,
    ) -> Result<BTreeSet<&'a str>, control_store::Error> {
        let mut in_use = tasks::erase(&self.0.store, scope, accounts).await?;
        in_use.extend(idempotency::erase(&self.0.store, scope, accounts).await?);
        Ok(in_use)
    }

    async fn invoke_part(&self, call: &Invocation, part: &str) -> Result<Reply, CallError> {
        check_call(call, false)?;
        let (function, store) = (&call.function, &self.0.store);
        let reservation = Reservation::new(call, part)?.filter(|_| function.risk > Risk::Read);
        let request = Request {
            kind: if function.polled && function.risk == Risk::Read { Kind::Inspect } else { Kind::Invoke },
            function: function.id.clone(),
            risk: function.risk,
            arguments: call.arguments.clone(),
            caller: call.caller.clone(),
            idempotency_key: match &reservation {
                Some(reservation) => reservation.key.clone(),
                None if function.risk == Risk::Read => String::new(),
                None => random_hex(16),
            },
            task: None,
            timeout_ms: match function.timeout_ms {
                0 => millis(self.0.config.call_timeout.0),
                declared => declared.min(CALL_TIMEOUT_MAX_MS),
            },
        };
        let mut dispatch =
            Dispatch::new(self, &call.scope, request, call.agent.as_deref(), reservation.as_ref());
        if let Some(reservation) = &reservation {
            match reservation.reserve(store, None).await? {
                Reserved::Granted => {}
                Reserved::Pinned(process) => dispatch.pinned = Some(process),
                Reserved::Finished(result) => return result,
            }
        }
        let result = Box::pin(dispatch.run()).await;
        if let Some(reservation) = &reservation
            && let Err(error) = reservation.finish(store, &result).await
        {
            tracing::debug!(%error, "failed to store the result of a call; a repetition gets it from the provider");
        }
        let outcome = result.as_ref().map_or_else(CallError::name, |_| "ok");
        metrics::counter!("linkstead_control_calls_total", "outcome" => outcome).increment(1);
        result
    }

    /// Merges the cached and the local agents' functions. The declarations of connected agents take precedence.
    fn offered(&self, scope: &Scope, only: Option<&str>) -> Vec<Offered> {
        let mut all: BTreeMap<String, Offered> = BTreeMap::new();
        self.each_agent(Some(scope), |snapshot, live| {
            for function in
                snapshot.functions.iter().filter(|function| only.is_none_or(|id| id == function.id))
            {
                let entry = all.entry(function.id.clone());
                let offered =
                    entry.or_insert_with(|| Offered { function: function.clone(), agents: Vec::new() });
                if (live, function.risk) > (!offered.agents.is_empty(), offered.function.risk) {
                    offered.function = function.clone();
                }
                if live && let Err(at) = offered.agents.binary_search(&snapshot.agent.id) {
                    offered.agents.insert(at, snapshot.agent.id.clone());
                }
            }
        });
        all.into_values().collect()
    }

    /// Calls `each` for the local and the cached agents, with whether the agent is connected.
    fn each_agent(&self, scope: Option<&Scope>, mut each: impl FnMut(&Snapshot, bool)) {
        let mut sessions = self.sessions();
        sessions.retain(|session| scope.is_none_or(|scope| session.owner.agent.scope == *scope));
        sessions.iter().for_each(|session| each(&session.snapshot(), true));
        for listing in self.0.registry.cached(scope) {
            if self.local(&listing.snapshot.agent).is_none() {
                each(&listing.snapshot, listing.owner.is_some_and(|owner| self.is_live(&owner)));
            }
        }
    }
}

pub(super) fn check_call(call: &Invocation, as_task: bool) -> Result<(), CallError> {
    let (id, bytes) = (&call.function.id, call.arguments.to_string().len());
    let problem = match (call.function.task, as_task) {
        (true, false) => format!("{id} is a task; start it as a task"),
        (false, true) => format!("{id} is not a task; invoke it"),
        _ if bytes > PAYLOAD_BYTES_MAX => {
            format!("the arguments have {bytes} bytes; the limit is {PAYLOAD_BYTES_MAX}")
        }
        _ => return Ok(()),
    };
    Err(CallError::new(ErrorKind::Invalid, problem))
}

fn unresolved() -> CallError {
    CallError::new(
        ErrorKind::StoreUnavailable,
        "failed to read the registry: the control store is unavailable",
    )
}
