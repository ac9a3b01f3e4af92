//! Chooses the agent for a call, and fails over. Healthier agents come first, and among equals the local ones. A call that
//! may have run is repeated only at the same process, which recognizes its idempotency key.

use std::sync::atomic::Ordering;
use std::time::Duration;

use agent::protocol::{Cause, Request, Risk, Scope};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::forward::Outcome;
use super::health::Health;
use super::idempotency::{Reservation, Reserved};
use super::registry::{Owner, Snapshot};
use super::{CallError, Cluster, ErrorKind, Reply, millis};

/// The delay before each further resolution. Their sum covers an agent's move to another instance.
const RESOLVE_DELAYS: [Duration; 3] =
    [Duration::from_millis(30), Duration::from_millis(250), Duration::from_secs(1)];

/// One start of an agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Process {
    pub agent: String,
    pub epoch: u64,
}

impl Process {
    fn of(owner: &Owner) -> Self {
        Self { agent: owner.agent.id.clone(), epoch: owner.generation.epoch }
    }
}

/// An agent that can take a call.
struct Candidate {
    owner: Owner,
    health: Health,
    is_remote: bool,
}

impl Candidate {
    /// The lowest is tried first.
    fn rank(&self) -> (Health, bool) {
        (self.health, self.is_remote)
    }
}

/// The progress of one call.
pub(super) struct Dispatch<'a> {
    cluster: &'a Cluster,
    scope: &'a Scope,
    request: Request,
    /// The agent that the caller has named.
    agent: Option<&'a str>,
    reservation: Option<&'a Reservation>,
    /// The process that may have run the call.
    pub pinned: Option<Process>,
    deadline: Instant,
    error: Option<CallError>,
    /// Its position in the rotation, once it has had a choice.
    turn: Option<usize>,
}

impl<'a> Dispatch<'a> {
    pub fn new(
        cluster: &'a Cluster,
        scope: &'a Scope,
        request: Request,
        agent: Option<&'a str>,
        reservation: Option<&'a Reservation>,
    ) -> Self {
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms);
        Self { cluster, scope, request, agent, reservation, pinned: None, deadline, error: None, turn: None }
    }

    pub async fn run(mut self) -> Result<Reply, CallError> {
        let mut delays = RESOLVE_DELAYS.into_iter();
        for round in 0.. {
            let mut tried = self.first_candidates();
            if let Some(result) = self.try_each(&tried).await {
                return result;
            }
            let mut remote = self.remote_candidates(&tried);
            let mut resolved = true;
            if round > 0 || remote.is_empty() {
                resolved = self.cluster.resolve(Some(self.scope)).await;
                remote = self.remote_candidates(&tried);
            }
            let mut remote = self.ordered(remote);
            if let Some(result) = self.try_each(&remote).await {
                return result;
            }
            tried.append(&mut remote);
            if tried.is_empty() && self.pinned.is_none() {
                self.error = None;
            }
            // Further queries would only add to the load of a failing store.
            match delays.next().filter(|delay| resolved && Instant::now() + *delay < self.deadline) {
                Some(delay) => tokio::time::sleep(delay).await,
                None => break,
            }
        }
        Err(self.give_up())
    }

    fn give_up(self) -> CallError {
        let (scope, function) = (self.scope, &self.request.function);
        match (self.pinned, self.error) {
            (Some(Process { agent, .. }), error) => {
                let cause = error
                    .map_or_else(|| "it has restarted or is not connected".to_owned(), |error| error.message);
                let message =
                    format!("provider {agent} may have run {function}, but sent no result: {cause}");
                CallError::new(ErrorKind::OutcomeUnknown, message)
            }
            (None, Some(error)) => error,
            (None, None) => {
                let subject =
                    self.agent.map_or_else(|| "no provider".to_owned(), |id| format!("no provider {id:?}"));
                CallError::new(
                    ErrorKind::NoLiveAgent,
                    format!("{subject} that offers {function} is connected in {scope}"),
                )
            }
        }
    }

    fn accepts(&self, owner: &Owner, snapshot: &Snapshot) -> bool {
        owner.agent.scope == *self.scope
            && self.agent.is_none_or(|id| id == owner.agent.id)
            && snapshot.function(&self.request.function).is_some()
            && self.may_receive(owner)
    }

    /// Returns the local agents, and the cached remote ones that are healthier than one of them.
    fn first_candidates(&mut self) -> Vec<Owner> {
        let sessions = self.cluster.sessions();
        let accepted = sessions.iter().filter(|session| self.accepts(&session.owner, &session.snapshot()));
        let mut candidates = Vec::from_iter(accepted.map(|session| Candidate {
            owner: session.owner.clone(),
            health: session.activity.lock().health(),
            is_remote: false,
        }));

        let worst = candidates.iter().map(|candidate| candidate.health).max().unwrap_or_default();
        if worst > Health::Normal {
            let remote = self.remote_candidates(&[]).into_iter();
            candidates.extend(remote.filter(|it| it.health < worst && !self.cluster.is_own(&it.owner)));
        }
        self.ordered(candidates)
    }

    fn remote_candidates(&self, tried: &[Owner]) -> Vec<Candidate> {
        let listings = self.cluster.0.registry.cached(Some(self.scope)).into_iter();
        let accepted = listings
            .filter_map(|listing| listing.owner.filter(|owner| self.accepts(owner, &listing.snapshot)));
        let untried = accepted.filter(|owner| self.cluster.is_live(owner) && !tried.contains(owner));

        let candidate = |owner: Owner| {
            let connection = (owner.agent.clone(), owner.generation);
            let health = self.cluster.0.reported_health.lock().get(&connection).copied().unwrap_or_default();
            Candidate { owner, health, is_remote: true }
        };
        untried.map(candidate).collect()
    }

    /// Sorts the candidates by rank, and spreads calls over those of one rank.
    fn ordered(&mut self, mut candidates: Vec<Candidate>) -> Vec<Owner> {
        candidates.sort_by_key(Candidate::rank);

        let next = &self.cluster.0.next_candidate;
        for equals in candidates.chunk_by_mut(|one, other| one.rank() == other.rank()) {
            if equals.len() > 1 {
                let turn = *self.turn.get_or_insert_with(|| next.fetch_add(1, Ordering::Relaxed));
                equals.rotate_left(turn % equals.len());
            }
        }
        candidates.into_iter().map(|candidate| candidate.owner).collect()
    }

    fn may_receive(&self, owner: &Owner) -> bool {
        self.pinned.as_ref().is_none_or(|pinned| *pinned == Process::of(owner))
    }

    /// Returns the result of the call, or `None` if no candidate gave one.
    async fn try_each(&mut self, candidates: &[Owner]) -> Option<Result<Reply, CallError>> {
        for owner in candidates {
            if let Some(reservation) = self.reservation.filter(|_| self.pinned.is_none()) {
                match reservation.reserve(&self.cluster.0.store, Some(Process::of(owner))).await {
                    Ok(Reserved::Granted) => {}
                    Ok(Reserved::Pinned(process)) => self.pinned = Some(process),
                    Ok(Reserved::Finished(result)) => return Some(result),
                    Err(error) => return Some(Err(error)),
                }
            }
            self.request.timeout_ms = millis(self.deadline.saturating_duration_since(Instant::now()));
            if !self.may_receive(owner) || self.request.timeout_ms == 0 {
                continue;
            }
            self.error = Some(match self.cluster.deliver(owner, &self.request).await {
                Outcome::Replied(Ok(result)) => {
                    let (agent, instance) = (owner.agent.id.clone(), owner.instance.clone());
                    let forwarded = !self.cluster.is_own(owner);
                    return Some(Ok(Reply { agent, owner: instance, forwarded, replayed: false, result }));
                }
                Outcome::Replied(Err(failure)) if failure.cause == Cause::Busy => failure.into(),
                Outcome::Replied(Err(failure)) => return Some(Err(failure.into())),
                Outcome::NotDelivered(error) => error,
                Outcome::NoReply(why) if self.request.risk == Risk::Read && self.request.task.is_none() => {
                    let message = format!("provider {} sent no result: {why}", owner.agent.id);
                    CallError::new(ErrorKind::AgentUnreachable, message)
                }
                Outcome::NoReply(why) => {
                    self.pinned = Some(Process::of(owner));
                    CallError::new(ErrorKind::OutcomeUnknown, why)
                }
            });
        }
        None
    }
}
