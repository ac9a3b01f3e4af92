//! Two instances on one store, an administrator, and an agent that the first instance owns.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use agent::{Agent, Call, Caller, Cause, Failure, Function, Host, Risk, Sample, Scope, Settings};
use base::{Epoch, NodeId};
use control::cluster::Env;
use control::{Config, Instance, Store};
use net::Security;
use parking_lot::Mutex;
use serde_json::{Value, json};
use servers::Poll;
use tokio::sync::Semaphore;

use crate::http::client::Client;

pub const PASSWORD: &str = "correct horse battery";
/// The path of the agent's scope.
pub const S: &str = "/scopes/isles/live";
/// The account in the result of a call with a `name`.
pub const FOUND_BY_NAME: &str = "4wc36zhvqekeczqa26g1";

pub struct World {
    pub store: Store,
    pub instances: [Instance; 2],
    pub game: Arc<Game>,
    pub agent: Agent,
    /// The session of `root`, at the first instance.
    pub admin: Client,
}

/// Records its calls. A call with `"wait": true` takes a permit of `gate` before it returns.
pub struct Game {
    calls: Mutex<Vec<(String, Value, Caller)>>,
    pub gate: Arc<Semaphore>,
    pub nodes: Mutex<Value>,
    pub erased: Mutex<Vec<Value>>,
    lists_erasures: bool,
}

impl Host for Game {
    fn functions(&self) -> Vec<Function> {
        let function = |(id, risk): (&str, Risk)| {
            let mut function = Function::new(id, risk);
            function.task = id.starts_with("job.");
            function.polled = ["cluster.nodes", "provider.status"].contains(&id);
            function
        };
        let reads = ["mail.list", "cluster.nodes", "provider.status", "support.erasure.list"]
            .map(|id| (id, Risk::Read));
        let writes = ["mail.send", "coins.grant", "job.run"].map(|id| (id, Risk::Write));
        let dangers = ["server.wipe", "job.purge"].map(|id| (id, Risk::Danger));
        let reads = reads.into_iter().filter(|(id, _)| self.lists_erasures || *id != "support.erasure.list");
        reads.chain(writes).chain(dangers).map(function).collect()
    }

    fn sample(&self) -> Sample {
        Sample::default()
    }

    fn run(&self, call: Call) -> Pin<Box<dyn Future<Output = Result<Value, Failure>> + Send>> {
        self.calls.lock().push((call.function.clone(), call.arguments.clone(), call.caller.clone()));
        let result = match call.function.as_str() {
            "cluster.nodes" => Ok(self.nodes.lock().clone()),
            "provider.status" => Ok(json!({ "app_version": "1.2.0", "drain": { "sessions": 3 } })),
            "support.erasure.list" => {
                let at = call.arguments["after"].as_str().map_or(0, |after| after.parse().unwrap());
                let erasure = self.erased.lock().get(at).cloned();
                Ok(
                    json!({ "erasures": erasure.as_slice(), "next": erasure.is_some().then(|| (at + 1).to_string()) }),
                )
            }
            _ if call.arguments["name"].is_string() => Ok(json!({ "account": FOUND_BY_NAME })),
            _ if call.arguments["fail"] == true => {
                Err(Failure::new(Cause::Failed, "no such player").with_code(7))
            }
            _ => Ok(call.arguments.clone()),
        };
        let gate = self.gate.clone();
        Box::pin(async move {
            if let Some(task) = &call.task {
                (0..call.arguments["lines"].as_u64().unwrap_or(0))
                    .for_each(|n| task.log(&format!("line\n{n}")));
            }
            let cancelled = async {
                match &call.task {
                    Some(task) => task.cancelled().await,
                    None => std::future::pending().await,
                }
            };
            if call.arguments["wait"] == true {
                tokio::select! {
                    biased;
                    permit = gate.acquire() => permit.unwrap().forget(),
                    () = cancelled => return Err(Failure::new(Cause::Failed, "cancelled")),
                }
            }
            result
        })
    }
}

impl Game {
    /// Returns the arguments and the caller of each call of a function.
    pub fn calls(&self, function: &str) -> Vec<(Value, Caller)> {
        let calls = self.calls.lock();
        calls.iter().filter(|call| call.0 == function).map(|call| (call.1.clone(), call.2.clone())).collect()
    }
}

pub fn config() -> Config {
    let (mut config, any) = (Config::default(), SocketAddr::from(([127, 0, 0, 1], 0)));
    (config.http.listen, config.agents, config.cluster.listen) = (any, any, any);
    (config.cluster.enabled, config.cluster.advertise) = (true, any.to_string());
    config.access.calls_per_second = 0;
    config
}

pub async fn instance(config: &Config, name: &str, store: &Store) -> Instance {
    let env = Env { cluster: "test".into(), node: NodeId::new(name).ok(), security: Security::Insecure };
    Box::pin(Instance::start_on(config, env, store.clone())).await.unwrap()
}

impl World {
    pub async fn start() -> Self {
        Self::with(|_| {}).await
    }

    pub async fn with(edit: impl FnOnce(&mut Config)) -> Self {
        Self::on(Store::memory().unwrap(), edit).await
    }

    pub async fn on(store: Store, edit: impl FnOnce(&mut Config)) -> Self {
        Self::launch(store, edit, true).await
    }

    pub async fn without_erasures() -> Self {
        Self::launch(Store::memory().unwrap(), |_| {}, false).await
    }

    async fn launch(store: Store, edit: impl FnOnce(&mut Config), lists_erasures: bool) -> Self {
        let mut config = config();
        edit(&mut config);
        let instances = [instance(&config, "a", &store).await, instance(&config, "b", &store).await];
        let game = Game {
            calls: Mutex::default(),
            gate: Arc::new(Semaphore::new(0)),
            nodes: json!([]).into(),
            erased: Mutex::default(),
            lists_erasures,
        };
        let game = Arc::new(game);
        let settings = Settings {
            address: instances[0].agent_addr().to_string(),
            scope: Scope::new("isles", "live").unwrap(),
            version: "1".into(),
            heartbeat: Duration::from_secs(2),
            cluster: "test".into(),
            node: NodeId::new("game-1").unwrap(),
            epoch: Epoch(1),
            security: Security::Insecure,
        };
        let agent = Agent::start(settings, game.clone());
        let guest = Client::new(instances[0].http_addr());
        // The second instance's link works at the first.
        let admin =
            guest.in_session(guest.use_link(&instances[1].setup_link().unwrap(), "root", PASSWORD).await);
        agent.registered().await;
        Self { store, instances, game, agent, admin }
    }

    pub fn guest(&self) -> Client {
        Client::new(self.instances[0].http_addr())
    }

    /// Returns the same client at the instance that does not own the agent.
    pub fn other(&self, client: &Client) -> Client {
        client.at(self.instances[1].http_addr())
    }

    /// Creates an operator with one role everywhere, and returns its session.
    pub async fn operator(&self, name: &str, role: &str) -> Client {
        self.operator_with(name, json!([{ "role": role }])).await
    }

    pub async fn operator_with(&self, name: &str, roles: Value) -> Client {
        let invited = self.admin.post("/operators", json!({ "name": name, "roles": roles })).await.ok();
        let link = invited["setup_link"].as_str().unwrap();
        self.guest().in_session(self.guest().use_link(link, name, PASSWORD).await)
    }

    /// Returns the selected audit entries of both instances, oldest first.
    pub async fn audit(&self, query: &str) -> Vec<Value> {
        self.other(&self.admin).get("/audit?count=1").await.ok();
        let page = self.admin.get(&format!("/audit?count=200&{query}")).await.ok();
        page["entries"].as_array().unwrap().iter().rev().cloned().collect()
    }

    /// Waits until a task has ended, and returns it.
    pub async fn ended(&self, task: &Value) -> Value {
        let path = format!("{S}/tasks/{}", id(task));
        let has_ended = |task: &Value| task["state"] != "queued" && task["state"] != "running";
        eventually(async || Some(self.admin.get(&path).await.ok()).filter(has_ended)).await
    }
}

pub fn id(object: &Value) -> &str {
    object["id"].as_str().unwrap()
}

pub fn call_path(function: &str, action: &str) -> String {
    format!("{S}/functions/{function}/{action}")
}

/// Returns one field of each object.
pub fn column(objects: &[Value], field: &str) -> Value {
    objects.iter().map(|object| object[field].clone()).collect()
}

pub async fn eventually<T>(check: impl AsyncFnMut() -> Option<T>) -> T {
    Poll::every_ms(20).until("the check succeeds", check).await
}
