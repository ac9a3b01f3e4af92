//! The simulated instances, the mesh between them, and their agents.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use agent::connection;
use agent::protocol::{
    Caller, Failure, Function, Generation, Heartbeat, Registration, Request, Risk, Sample, Scope,
};
use base::NodeId;
use control_store::Store;
use futures_util::future::BoxFuture;
use mesh::Interconnect;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::advance;
use super::store::{Database, Faults, Path, Random};
use crate::cluster::forward::{HAS_STORE, Peers};
use crate::cluster::membership::{Member, next_epoch};
use crate::cluster::sessions::{AgentLink, Session};
use crate::cluster::{Cluster, Delivery, Invocation, Ports, maintenance};
use crate::config::Config;

#[derive(Default)]
pub struct World {
    pub random: Arc<Random>,
    pub database: Arc<Database>,
    /// The longest delay of a message between instances or to an agent.
    pub slow_ms: Mutex<u64>,
    pub instances: Mutex<BTreeMap<String, Instance>>,
    pub agents: Mutex<BTreeMap<String, Agent>>,
    /// How often the call with each argument has run.
    pub runs: Mutex<BTreeMap<u64, u32>>,
    /// The forwarded frames that have arrived, as sender and receiver.
    pub frames: Mutex<Vec<(String, String)>>,
    pub deliveries: Mutex<Vec<Delivery>>,
}

#[derive(Clone)]
pub struct Instance {
    pub cluster: Cluster,
    pub store: Arc<Mutex<Faults>>,
    pub crashed: CancellationToken,
}

#[derive(Default)]
pub struct Agent {
    pub generation: Generation,
    keys: BTreeSet<String>,
    /// The requests that were sent to its earlier connections.
    pub stale_requests: u32,
}

pub fn scope() -> Scope {
    Scope::new("game", "test").unwrap()
}

pub fn invocation(number: u64) -> Invocation {
    let (function, caller) = (Function::new("grant", Risk::Write), Caller::new("operator"));
    Invocation {
        scope: scope(),
        function,
        arguments: json!(number),
        caller,
        agent: None,
        idempotency_key: None,
    }
}

pub fn heartbeat(owner: &str) -> Heartbeat {
    Heartbeat { owner: owner.to_owned(), sample: Sample::default() }
}

impl World {
    pub fn new(seed: u64) -> Arc<Self> {
        Arc::new(Self { random: Arc::new(Random::new(seed)), ..Self::default() })
    }

    /// Starts an instance without its periodic jobs.
    pub async fn join(self: &Arc<Self>, id: &str) -> Instance {
        let faults = Arc::<Mutex<Faults>>::default();
        let path =
            Path { database: self.database.clone(), random: self.random.clone(), faults: faults.clone() };
        let (store, config, world) = (Store::over(Arc::new(path)), Config::default(), self.clone());
        let member =
            Member::new(id, next_epoch(&store).await.unwrap(), format!("{id}:7750"), config.cluster.lease.0);
        let peers = Peers::over(Mesh { world: self.clone(), from: id.to_owned() }, Box::new(|_| {}));
        let ports = Ports { agents: config.agents, mesh: None, security: net::Security::Simulated };
        let on_delivery = Arc::new(move |delivery| world.deliveries.lock().push(delivery));
        let cluster = Cluster::new(&config, member, store, peers, on_delivery, ports);
        cluster.renew_lease().await.unwrap();
        let instance = Instance { cluster, store: faults, crashed: CancellationToken::new() };
        self.instances.lock().insert(id.to_owned(), instance.clone());
        instance
    }

    pub async fn start(self: &Arc<Self>, id: &str) -> Instance {
        let instance = self.join(id).await;
        let cluster = instance.cluster.clone();
        instance.spawn(async move { maintenance::run(&cluster).await });
        instance
    }

    /// Opens a new connection of an agent, which abandons its previous one without notice.
    pub fn dial(self: &Arc<Self>, agent: &str, instance: &Instance) -> Arc<Session> {
        self.dial_with(agent, instance, Vec::new())
    }

    pub fn set_epoch(&self, agent: &str, epoch: u64) {
        self.agents.lock().entry(agent.to_owned()).or_default().generation.epoch = epoch;
    }

    /// Like [`dial`](Self::dial), with the result of the storage check.
    pub fn dial_with(
        self: &Arc<Self>,
        agent: &str,
        instance: &Instance,
        storages: Vec<String>,
    ) -> Arc<Session> {
        let generation = {
            let mut agents = self.agents.lock();
            let generation = &mut agents.entry(agent.to_owned()).or_default().generation;
            generation.connection += 1;
            *generation
        };
        let functions = vec![invocation(0).function];
        let registration = Registration { scope: scope(), generation, version: "1".to_owned(), functions };
        let link = Link {
            world: self.clone(),
            agent: agent.to_owned(),
            generation,
            crashed: instance.crashed.clone(),
        };
        instance
            .cluster
            .session(agent, registration, storages, Arc::new(link), instance.crashed.child_token())
            .unwrap()
    }

    pub async fn connect(self: &Arc<Self>, agent: &str, instance: &Instance) -> Arc<Session> {
        let session = self.dial(agent, instance);
        instance.cluster.register(&session).await.unwrap();
        session
    }

    /// Restarts an agent's process, which forgets its idempotency keys.
    pub fn restart_agent(&self, agent: &str) {
        let mut agents = self.agents.lock();
        let agent = agents.entry(agent.to_owned()).or_default();
        agent.generation = Generation { epoch: agent.generation.epoch + 1, connection: 0 };
        agent.keys.clear();
    }

    pub fn is_current(&self, session: &Session) -> bool {
        self.agents.lock()[&session.owner.agent.id].generation == session.owner.generation
    }

    pub fn runs_of(&self, number: u64) -> u32 {
        self.runs.lock().get(&number).copied().unwrap_or(0)
    }

    pub async fn travel(&self) {
        let slow_ms = *self.slow_ms.lock();
        advance(self.random.delay(slow_ms)).await;
    }
}

impl Instance {
    /// Runs a future until the instance crashes.
    pub fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(self.crashed.clone().run_until_cancelled_owned(Box::pin(future)));
    }

    pub fn crash(&self) {
        self.crashed.cancel();
        self.store.lock().down = true;
    }
}

struct Mesh {
    world: Arc<World>,
    from: String,
}

impl Interconnect for Mesh {
    async fn forward(
        &self,
        node: &NodeId,
        _: &str,
        method: &str,
        json: &str,
        limit: Duration,
    ) -> Result<String, mesh::Error> {
        let target = self.world.instances.lock()[node.as_str()].clone();
        if target.crashed.is_cancelled() {
            return Err(mesh::Unreachable::Offline(node.clone()).into());
        }
        if method == HAS_STORE {
            return Ok(target.cluster.has_store().to_string());
        }
        let (world, frame) = (self.world.clone(), serde_json::from_str(json).unwrap());
        let hop = (self.from.clone(), node.to_string());
        let serving = tokio::spawn(target.crashed.run_until_cancelled_owned(async move {
            world.travel().await;
            world.frames.lock().push(hop);
            let outcome = target.cluster.serve_forwarded(frame).await;
            world.travel().await;
            json!(outcome).to_string()
        }));
        let reply = timeout(limit, serving).await.map_err(|_| mesh::Error::Timeout)?;
        reply.unwrap().ok_or_else(|| mesh::Error::Lost(node.clone()))
    }

    fn peers(&self) -> Vec<mesh::Node> {
        Vec::new()
    }
}

struct Link {
    world: Arc<World>,
    agent: String,
    generation: Generation,
    crashed: CancellationToken,
}

impl Link {
    /// Runs a request that arrives on the agent's current connection, unless its key is known.
    fn execute(&self, request: &Request) -> bool {
        let mut agents = self.world.agents.lock();
        let agent = agents.get_mut(&self.agent).unwrap();
        if agent.generation != self.generation {
            agent.stale_requests += 1;
            return false;
        }
        if agent.keys.insert(request.idempotency_key.clone()) {
            *self.world.runs.lock().entry(request.arguments.as_u64().unwrap()).or_default() += 1;
        }
        true
    }
}

impl AgentLink for Link {
    fn call<'a>(
        &'a self,
        request: &'a Request,
    ) -> BoxFuture<'a, Result<Result<Value, Failure>, connection::Error>> {
        Box::pin(async move {
            self.world.travel().await;
            let executed = !self.crashed.is_cancelled() && self.execute(request);
            self.world.travel().await;
            match executed && self.world.agents.lock()[&self.agent].generation == self.generation {
                true => Ok(Ok(request.arguments.clone())),
                false => Err(connection::Error::NoReply("the connection was lost".to_owned())),
            }
        })
    }
}
