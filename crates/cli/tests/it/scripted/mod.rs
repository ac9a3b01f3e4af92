//! Operator commands against ops ports in this process, whose replies a test scripts. They produce the states that
//! real nodes reach only by chance, or only in another release.

mod choice;
mod rollout;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use net::hello::Role;
use node::admin::{Call, CallFailure, Change, Drained, FunctionCall, Operate, OperateError};
use node::clock::Clock;
use node::lifecycle::Budgets;
use node::ops::{Ops, Readiness};
use node::shutdown::Shutdown;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;
use wire::code;

const MODULE: i32 = 33;
/// The most unloaded matches that the function `match.list` returns.
const PAGE: usize = 256;

/// The program of a provider with one zone type.
#[derive(Clone, Copy, Default)]
struct Release {
    build: &'static str,
    continues: &'static [&'static str],
}

#[derive(Default)]
struct Node {
    ops: String,
    release: Release,
    is_drained: bool,
    lacks_records: bool,
    /// It runs 1859de7, whose ops port has a service in place of the functions.
    lacks_functions: bool,
}

#[derive(Default)]
struct State {
    nodes: BTreeMap<&'static str, Node>,
    leader: &'static str,
    /// The leader after each further transfer.
    elections: VecDeque<&'static str>,
    /// The targets of the transfers so far.
    transfers: Vec<String>,
    /// The build of each zone that has players. It runs on a host of that build, and never moves.
    loaded: Vec<&'static str>,
    /// The build of each sleeping zone.
    sleeping: Vec<&'static str>,
}

impl State {
    fn node(&mut self, name: &str) -> &mut Node {
        self.nodes.get_mut(name).unwrap()
    }

    fn list(&self, loaded: &[&str], sleeping: &[&str]) -> Value {
        let has_host = |build: &str| self.nodes.values().any(|node| node.release.build == build);
        let state = |build: &str| if has_host(build) { "running" } else { "released" };
        let loaded = loaded.iter().map(|build| json!({ "build": build, "state": state(build) }));
        let sleeping = sleeping.iter().map(|build| json!({ "build": build, "state": "unloaded" }));
        json!([{ "type": "Meadow", "module": MODULE, "matches": Vec::from_iter(loaded.chain(sleeping)) }])
    }
}

struct Cluster {
    role: Role,
    state: Arc<Mutex<State>>,
    /// The first ops address of the first node, which keeps serving the node list.
    ops: String,
    dir: tempfile::TempDir,
    runtime: Runtime,
}

impl Cluster {
    /// Starts providers, or the members of a Raft group of which the first leads.
    fn start(role: Role, names: &[&'static str]) -> Self {
        let mut cluster = Self {
            role,
            state: Arc::new(Mutex::new(State { leader: names[0], ..State::default() })),
            ops: String::new(),
            dir: tempfile::tempdir().unwrap(),
            runtime: Runtime::new().unwrap(),
        };
        names.iter().for_each(|name| cluster.launch(name, Release::default()));
        cluster.ops = cluster.state.lock().node(names[0]).ops.clone();
        cluster
    }

    /// Starts a node, or starts it again. The node list then has a new port, since a port reports its own start time.
    fn launch(&self, name: &'static str, release: Release) {
        let _entered = self.runtime.enter();
        let addr = net::port::reserve().unwrap();
        let listener = net::Tcp::listen(addr).unwrap();
        self.state.lock().nodes.insert(name, Node { ops: addr.to_string(), release, ..Node::default() });

        let shutdown = Shutdown::new(Budgets::NONE, Clock::start()).unwrap();
        let ops = Ops { shutdown, readiness: Readiness::new(&[]), metrics: None };
        let port = Arc::new(Port { name, role: self.role, state: self.state.clone() });
        self.runtime.spawn(node::ops::serve(listener, ops, port, CancellationToken::new()));
    }

    /// Starts game-1 and game-2.
    fn of_providers(release: Release) -> Self {
        let cluster = Self::start(Role::Provider, &["game-1", "game-2"]);
        cluster.state.lock().nodes.values_mut().for_each(|node| node.release = release);
        cluster
    }

    /// Starts game-1 and game-2 with Linkstead's last release. A restart upgrades each.
    fn of_last_release(release: Release) -> Self {
        let cluster = Self::of_providers(release);
        for node in cluster.state.lock().nodes.values_mut() {
            node.lacks_functions = true;
        }
        cluster
    }
}

/// The ops port of one node.
struct Port {
    name: &'static str,
    role: Role,
    state: Arc<Mutex<State>>,
}

impl Port {
    fn serve(&self, function: &str) -> Result<String, CallFailure> {
        let state = self.state.lock();
        let node = &state.nodes[self.name];
        let failure = |code: i32| Err(CallFailure { code, text: format!("{function} has failed") });
        let result = match function {
            // These read only the storage, so they succeed without the global cache.
            "zone.list" => json!([{ "type": "Meadow", "module": MODULE, "zones": [] }]),
            "match.show" => json!({ "type": "Meadow" }),
            _ if node.lacks_records => return failure(code::UNAVAILABLE.number),
            "zone.open" | "match.handover" => json!({ "served_by": self.name }),
            "match.list" => state.list(&state.loaded, &state.sleeping[..state.sleeping.len().min(PAGE)]),
            "match.unloaded_builds" => state.list(&[], &state.sleeping),
            _ => return failure(code::METHOD_NOT_FOUND.number),
        };
        Ok(result.to_string())
    }
}

impl Operate for Port {
    fn status(&self) -> Value {
        let state = self.state.lock();
        let node = &state.nodes[self.name];
        let mut status = json!({
            "node": self.name, "role": self.role.as_str(),
            "lifecycle": { "state": "running" },
        });
        if self.role != Role::Provider {
            let part = if state.leader == self.name { "leader" } else { "follower" };
            status["raft"] = json!({ "group": "arbiter", "part": part, "leader": state.leader });
            return status;
        }

        let Release { build, continues, .. } = node.release;
        status["records"] = json!({ "unavailable": node.lacks_records.then_some("no lease") });
        status["matches"] = json!([{
            "type": "Meadow", "module": MODULE, "zones": true, "build": build, "continues": continues,
            "matches": state.loaded.iter().filter(|zone| **zone == build).count(), "capacity": 9,
            "available": !node.is_drained,
        }]);
        status
    }

    async fn topology(&self) -> Result<Value, OperateError> {
        let state = self.state.lock();
        let services = json!([{ "name": format!("module/{MODULE}") }]);
        let listed = state.nodes.iter().map(
            |(name, node)| json!({ "node": name, "role": self.role.as_str(), "ops": node.ops, "services": services }),
        );
        Ok(listed.collect())
    }

    async fn drain(&self, closed: bool) -> Result<Drained, OperateError> {
        self.state.lock().node(self.name).is_drained = closed;
        Ok(Drained::default())
    }

    async fn evacuate(&self, _deadline: Duration) -> Result<(), OperateError> {
        self.drain(true).await.map(drop)
    }

    async fn call(&self, call: Call) -> Result<Result<String, CallFailure>, OperateError> {
        assert!(self.state.lock().node(self.name).lacks_functions, "{call:?}");
        assert_eq!(call.service, "_matches");
        Ok(self.serve(match call.method.as_str() {
            "zones" => "zone.list",
            "zone_open" => "zone.open",
            "show" => "match.show",
            "handover" => "match.handover",
            "list" => "match.list",
            "unloaded_builds" => "match.unloaded_builds",
            _ => "unknown",
        }))
    }

    async fn call_function(
        &self,
        call: FunctionCall,
        _operator: String,
    ) -> Result<Result<String, CallFailure>, OperateError> {
        if self.state.lock().node(self.name).lacks_functions {
            return Err(OperateError::NoFunctions);
        }
        assert!(call.is_builtin, "{call:?}");
        Ok(self.serve(&call.id))
    }

    async fn group(&self, change: Change) -> Result<Value, OperateError> {
        let Change::Transfer(target) = change else { return Err(OperateError::NoGroup) };
        let mut state = self.state.lock();
        state.transfers.push(target.to_string());
        state.leader = state.elections.pop_front().unwrap_or(self.name);
        match state.leader == target.as_str() {
            true => Ok(json!({})),
            false => Err(OperateError::Refused(consensus::Error::Unknown.to_string())),
        }
    }

    fn stop(&self, _now: bool) -> bool {
        false
    }
}
