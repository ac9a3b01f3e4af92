//! Starts instances on one store, and agents of a small game.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use agent::{Agent, Call, Caller, Cause, Failure, Function, Host, Risk, Sample, Scope, Settings};
use base::{Epoch, NodeId};
use control::Config;
use control::cluster::{Cluster, Delivery, Env, Invocation};
use control_store::Store;
use net::Security;
use parking_lot::Mutex;
use serde_json::{Value, json};
use servers::Poll;
use tokio::sync::Semaphore;

pub struct Plane {
    pub store: Store,
    pub config: Config,
    pub deliveries: Arc<Mutex<Vec<Delivery>>>,
}

impl Plane {
    pub fn new() -> Self {
        let cluster = json!({"enabled": true, "listen": "127.0.0.1:0", "advertise": "127.0.0.1:0", "heartbeat": "500ms"});
        let config = serde_json::from_value(json!({"agents": "127.0.0.1:0", "cluster": cluster})).unwrap();
        Self { store: Store::memory().unwrap(), config, deliveries: Arc::default() }
    }

    pub async fn start(&self, id: &str) -> Cluster {
        self.start_with(Some(id), Security::Insecure).await
    }

    pub async fn start_with(&self, id: Option<&str>, security: Security) -> Cluster {
        let env = Env { cluster: "dev".to_owned(), node: id.map(|id| NodeId::new(id).unwrap()), security };
        let deliveries = self.deliveries.clone();
        let on_delivery = Arc::new(move |delivery| deliveries.lock().push(delivery));
        Cluster::start(&self.config, env, self.store.clone(), on_delivery).await.unwrap()
    }
}

pub fn scope() -> Scope {
    Scope::new("game", "test").unwrap()
}

pub struct Game {
    /// The function and the arguments of each call that has begun.
    pub runs: Mutex<Vec<(String, Value)>>,
    /// `slow` and each step of `export` wait for a permit.
    pub permits: Semaphore,
    /// Further functions, as a release adds them.
    pub released: Mutex<Vec<Function>>,
}

struct GameHost(Arc<Game>);

impl Host for GameHost {
    fn functions(&self) -> Vec<Function> {
        let task = |id, retries| {
            let mut function = Function::new(id, Risk::Write);
            (function.task, function.retries) = (true, retries);
            function
        };
        let calls = ["grant", "slow", "refuse", "panic"].map(|id| Function::new(id, Risk::Write));
        [calls.to_vec(), vec![task("export", 0), task("flaky", 1)], self.0.released.lock().clone()].concat()
    }

    fn sample(&self) -> Sample {
        Sample::default()
    }

    fn run(&self, call: Call) -> Pin<Box<dyn Future<Output = Result<Value, Failure>> + Send>> {
        let game = self.0.clone();
        Box::pin(async move {
            game.runs.lock().push((call.function.clone(), call.arguments.clone()));
            match (call.function.as_str(), call.task) {
                ("slow", _) => game.permits.acquire().await.unwrap().forget(),
                ("refuse", _) => return Err(Failure::new(Cause::Failed, "no such player").with_code(10_001)),
                ("panic", _) => panic!("a bug in the game"),
                ("flaky", Some(task)) if json!(task.attempt()) != call.arguments => {
                    return Err(Failure::new(Cause::Failed, "try later"));
                }
                ("export", Some(task)) => {
                    for step in 1..=3 {
                        tokio::select! {
                            permit = game.permits.acquire() => permit.unwrap().forget(),
                            () = task.cancelled() => break,
                        }
                        task.log(&format!("step {step}"));
                        task.progress(step, 3, "exporting");
                    }
                }
                _ => {}
            }
            Ok(json!({"by": call.caller.name, "arguments": call.arguments}))
        })
    }
}

pub fn settings(id: &str, port: u16) -> Settings {
    Settings {
        address: format!("127.0.0.1:{port}"),
        scope: scope(),
        version: "1".to_owned(),
        heartbeat: Duration::from_secs(2),
        cluster: "dev".to_owned(),
        node: NodeId::new(id).unwrap(),
        epoch: Epoch(1),
        security: Security::Insecure,
    }
}

pub fn start_agent(settings: Settings) -> (Agent, Arc<Game>) {
    let game =
        Arc::new(Game { runs: Mutex::default(), permits: Semaphore::new(0), released: Mutex::default() });
    (Agent::start(settings, Arc::new(GameHost(game.clone()))), game)
}

pub async fn connect(id: &str, port: u16) -> (Agent, Arc<Game>) {
    let (agent, game) = start_agent(settings(id, port));
    until("the registration", async || agent.owner().is_some()).await;
    (agent, game)
}

pub fn port(cluster: &Cluster) -> u16 {
    cluster.agent_addr().port()
}

pub async fn call(cluster: &Cluster, id: &str, arguments: Value) -> Invocation {
    let function = cluster.function(&scope(), id).await.unwrap();
    Invocation {
        scope: scope(),
        function,
        arguments,
        caller: Caller::new("gm"),
        agent: None,
        idempotency_key: None,
    }
}

pub async fn until(what: &str, condition: impl AsyncFnMut() -> bool) {
    Poll::every_ms(10).until(what, condition).await;
}
