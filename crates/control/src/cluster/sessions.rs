//! The agents that are connected to this instance, and their claims in the registry. An entry is added before its
//! claim and removed before its release, and each step names the session generation. The late cleanup of an old
//! connection therefore never affects a newer one, here or on another instance.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use agent::connection;
use agent::protocol::{FUNCTIONS_MAX, Failure, Heartbeat, Registration, Request, Scope, check_name};
use control_store::Error;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::Cluster;
use super::health::Health;
use super::registry::{AgentKey, Owner, Snapshot};

/// Maximum number of agents of one instance.
pub(super) const AGENTS_MAX: usize = 1_024;
/// The number of renewals of a claim per `owner_ttl`.
pub(super) const TOUCHES_PER_TTL: u32 = 6;
const CONCURRENT_TOUCHES_MAX: usize = 16;

/// The sending side of an agent's connection.
pub(super) trait AgentLink: Send + Sync {
    fn call<'a>(
        &'a self,
        request: &'a Request,
    ) -> BoxFuture<'a, Result<Result<Value, Failure>, connection::Error>>;
}

/// A registered connection.
pub(super) struct Session {
    pub owner: Owner,
    /// A release of scripts replaces it.
    snapshot: Mutex<Arc<Snapshot>>,
    pub link: Arc<dyn AgentLink>,
    /// Cancelling it closes the connection.
    pub close: CancellationToken,
    /// The calls in flight, for which a drain waits.
    pub calls: TaskTracker,
    pub activity: Mutex<Activity>,
}

impl Session {
    pub fn snapshot(&self) -> Arc<Snapshot> {
        self.snapshot.lock().clone()
    }

    /// Takes the functions of a later registration on the same connection.
    pub fn update(&self, later: &Self) {
        let functions = later.snapshot().functions.clone();
        Arc::make_mut(&mut self.snapshot.lock()).functions = functions;
    }
}

#[derive(Debug, Clone)]
pub(super) struct Activity {
    pub seen: Instant,
    /// `None` if the claim must be renewed at once.
    pub touched: Option<Instant>,
    pub heartbeat: Option<Heartbeat>,
    /// The time between the last two heartbeats, on the agent's clock. Each agent configures its own.
    interval: Option<Duration>,
}

impl Activity {
    /// Returns whether the agent has missed a heartbeat.
    pub fn is_silent(&self) -> bool {
        self.interval.is_some_and(|interval| self.seen.elapsed() / 2 > interval)
    }

    pub fn health(&self) -> Health {
        Health::of(self.heartbeat.as_ref(), self.is_silent())
    }
}

impl Cluster {
    /// Refuses a provider whose namesake is connected with another storage. It belongs to another cluster, so their
    /// epochs do not compare. Returns [`Snapshot::storages`].
    pub(super) async fn check_storage(
        &self,
        scope: &Scope,
        id: &str,
        storage: &str,
    ) -> Result<Vec<String>, String> {
        if storage.is_empty() {
            return Ok(Vec::new());
        }

        let registry = &self.0.registry;
        let agent = AgentKey { scope: Scope::new(&scope.game, &scope.env)?, id: id.to_owned() };
        let snapshot = registry.snapshot(&agent).await.map_err(|error| error.to_string())?;
        let known = snapshot.map(|snapshot| snapshot.storages).unwrap_or_default();
        let is_other = !known.is_empty() && !known.iter().any(|known| known == storage);
        if is_other && let Some(holder) = registry.owner(&agent).await.map_err(|error| error.to_string())? {
            self.refresh_members().await.map_err(|error| error.to_string())?;
            if self.is_live(&holder) {
                return Err(format!(
                    "a provider {id} with another storage is registered in {scope}; give each cluster its own node.cluster"
                ));
            }
            // A restored backup has the claims of instances that are gone, and its storage has a new ID.
            registry.release(&holder).await.map_err(|error| error.to_string())?;
        }

        // Once the previous storage is back, the other one is forgotten, so the two never take turns.
        let is_back = known.get(1).is_some_and(|previous| previous == storage);
        let previous = known.into_iter().find(|known| known != storage && !is_back);
        Ok(std::iter::once(storage.to_owned()).chain(previous).collect())
    }

    /// Validates a registration.
    pub(super) fn session(
        &self,
        id: &str,
        registration: Registration,
        storages: Vec<String>,
        link: Arc<dyn AgentLink>,
        close: CancellationToken,
    ) -> Result<Arc<Session>, String> {
        let Registration { scope, generation, version, functions, .. } = registration;
        let agent = AgentKey { scope: Scope::new(&scope.game, &scope.env)?, id: id.to_owned() };
        if functions.len() > FUNCTIONS_MAX || version.len() > 64 {
            return Err(format!("a provider may have {FUNCTIONS_MAX} functions and a version of 64 bytes"));
        }
        let mut ids = BTreeSet::new();
        for function in &functions {
            check_name("function id", &function.id)?;
            if !ids.insert(&function.id) {
                return Err(format!("function {} is registered twice", function.id));
            }
        }
        let (instance, epoch) = (self.0.member.id.clone(), self.0.member.epoch);
        let owner = Owner { agent: agent.clone(), generation, instance, epoch };
        let snapshot = Snapshot { agent, agent_epoch: generation.epoch, version, functions, storages };
        Ok(Arc::new(Session {
            owner,
            snapshot: Mutex::new(Arc::new(snapshot)),
            link,
            close,
            calls: TaskTracker::new(),
            activity: Mutex::new(Activity {
                seen: Instant::now(),
                touched: Some(Instant::now()),
                heartbeat: None,
                interval: None,
            }),
        }))
    }

    /// Makes this instance the owner. Repeating it changes nothing. After an error the caller closes the connection.
    pub(super) async fn register(&self, session: &Arc<Session>) -> Result<(), String> {
        self.insert(session)?;
        match self.0.registry.claim(&session.owner, &session.snapshot()).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(superseded(session)),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Records a heartbeat, and returns whether the session is registered. A lost entry is restored only if the claim
    /// in the registry is this session's own.
    pub(super) async fn heartbeat(&self, session: &Arc<Session>, heartbeat: Heartbeat) -> bool {
        {
            let mut activity = session.activity.lock();
            activity.seen = Instant::now();
            let uptime_ms = heartbeat.sample.uptime_ms;
            match activity.heartbeat.replace(heartbeat) {
                None => self.0.sessions_changed.notify_one(),
                Some(previous) if uptime_ms > previous.sample.uptime_ms => {
                    activity.interval = Some(Duration::from_millis(uptime_ms - previous.sample.uptime_ms));
                }
                Some(_) => {}
            }
        }
        if self.has(session) {
            return true;
        }
        let claim = self.0.registry.owner(&session.owner.agent).await;
        claim.is_ok_and(|claim| claim.as_ref() == Some(&session.owner)) && self.insert(session).is_ok()
    }

    /// Cleans up after a closed connection.
    pub(super) async fn disconnect(&self, session: &Session) {
        self.remove(session);
        if let Err(error) = self.0.registry.release(&session.owner).await {
            tracing::debug!(%error, "failed to release a claim; the reconciler removes it");
        }
    }

    /// Renews the claims that are due, and closes the connections that were superseded.
    pub(super) async fn touch_claims(&self) -> Result<(), Error> {
        let period = self.0.config.cluster.owner_ttl.0 / TOUCHES_PER_TTL;
        let mut due = self.sessions();
        due.retain(|session| session.activity.lock().touched.is_none_or(|at| at.elapsed() >= period));
        let touches: Vec<_> = due.iter().map(|session| self.touch(session)).collect();
        let mut touches = stream::iter(touches).buffer_unordered(CONCURRENT_TOUCHES_MAX);
        while let Some(touched) = touches.next().await {
            touched?;
        }
        Ok(())
    }

    /// Repairs the differences between the entries and the claims that were read from the registry.
    pub(super) async fn reconcile_sessions(&self, claims: &[Owner], grace: Duration) -> Result<(), Error> {
        for session in self.sessions().iter().filter(|session| !claims.contains(&session.owner)) {
            let mut activity = session.activity.lock();
            activity.touched = None;
            if activity.seen.elapsed() >= grace {
                self.remove(session);
            }
        }
        for claim in claims.iter().filter(|claim| self.is_own(claim)) {
            if self.local(&claim.agent).is_none_or(|session| session.owner != *claim) {
                self.0.registry.release(claim).await?;
            }
        }
        Ok(())
    }

    pub(super) fn is_own(&self, claim: &Owner) -> bool {
        claim.instance == self.0.member.id && claim.epoch == self.0.member.epoch
    }

    pub(super) fn local(&self, agent: &AgentKey) -> Option<Arc<Session>> {
        self.0.sessions.lock().get(agent).cloned()
    }

    pub(super) fn sessions(&self) -> Vec<Arc<Session>> {
        self.0.sessions.lock().values().cloned().collect()
    }

    /// Closes the connection, and removes the entry if it is this session's.
    pub(super) fn remove(&self, session: &Session) {
        session.close.cancel();
        let mut sessions = self.0.sessions.lock();
        if sessions.get(&session.owner.agent).is_some_and(|entry| entry.owner == session.owner) {
            sessions.remove(&session.owner.agent);
            self.0.sessions_changed.notify_one();
        }
    }

    fn has(&self, session: &Session) -> bool {
        self.local(&session.owner.agent).is_some_and(|entry| entry.owner == session.owner)
    }

    fn insert(&self, session: &Arc<Session>) -> Result<(), String> {
        let replaces = |entry: &Session| {
            let takes_back = session.snapshot().takes_back_from(&entry.snapshot());
            takes_back.unwrap_or(session.owner.generation > entry.owner.generation)
        };

        let mut sessions = self.0.sessions.lock();
        match sessions.get(&session.owner.agent) {
            _ if self.0.draining.is_cancelled() => return Err(format!("{} is stopping", self.instance())),
            Some(entry) if Arc::ptr_eq(entry, session) => return Ok(()),
            Some(entry) if !replaces(entry) => {
                return Err(superseded(session));
            }
            Some(entry) => entry.close.cancel(),
            None if sessions.len() >= AGENTS_MAX => {
                return Err(format!(
                    "{} already has {AGENTS_MAX} providers; add an instance",
                    self.instance()
                ));
            }
            None => {}
        }
        sessions.insert(session.owner.agent.clone(), session.clone());
        Ok(())
    }

    async fn touch(&self, session: &Session) -> Result<(), Error> {
        let began = Instant::now();
        if !self.0.registry.touch(&session.owner, &session.snapshot()).await? {
            self.remove(session);
        } else if !self.has(session) {
            // The connection closed meanwhile, and the touch may have restored its released claim.
            self.0.registry.release(&session.owner).await?;
        }
        session.activity.lock().touched = Some(began);
        Ok(())
    }
}

fn superseded(session: &Session) -> String {
    let AgentKey { scope, id } = &session.owner.agent;
    format!(
        "a newer connection of provider {id} is registered in {scope}; give each provider its own node.id"
    )
}
