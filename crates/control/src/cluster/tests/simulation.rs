//! Seeded runs in which agents move, instances crash and every message may be late. `LINKSTEAD_TEST_SEED=7`
//! replays one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::advance;
use super::world::{Instance, World, heartbeat, invocation};
use crate::cluster::sessions::Session;
use crate::cluster::{ErrorKind, Invocation};

const INSTANCES: [&str; 3] = ["a", "b", "c"];
const AGENTS: [&str; 2] = ["game-1", "game-2"];

const VIOLATION: &str = "the newest connection of an agent was rejected";

/// How often each situation has occurred.
type Coverage = BTreeMap<&'static str, u32>;

/// A connection, and whether its registration was confirmed.
type Connection = (Instance, Arc<Session>, bool);

struct Run {
    world: Arc<World>,
    seen: Mutex<Coverage>,
    /// The newest connection of each agent.
    connections: Mutex<BTreeMap<&'static str, Connection>>,
    /// The results of the requests for each call; `None` is a success.
    results: Mutex<BTreeMap<u64, Vec<Option<ErrorKind>>>>,
}

impl Run {
    fn count(&self, situation: &'static str) {
        *self.seen.lock().entry(situation).or_default() += 1;
    }

    fn pick<T: Copy>(&self, items: &[T]) -> T {
        items[self.world.random.below(items.len() as u64) as usize]
    }

    fn instance(&self) -> Instance {
        self.world.instances.lock()[self.pick(&INSTANCES)].clone()
    }

    /// Connects an agent to a random instance. Its previous owner notices that at once, or much later.
    fn reconnect(self: &Arc<Self>, agent: &'static str) {
        let (run, instance) = (self.clone(), self.instance());
        let session = self.world.dial(agent, &instance);
        self.connections.lock().insert(agent, (instance.clone(), session.clone(), false));
        let (cluster, unnoticed) = (instance.cluster.clone(), self.pick(&[0, 0, 40, 900, 9_000]));
        instance.spawn(async move {
            run.world.travel().await;
            let registered = cluster.register(&session).await;
            if registered.as_ref().is_err_and(|why| why.contains("a newer connection")) {
                run.count(if run.world.is_current(&session) { VIOLATION } else { "delayed claim rejected" });
            }
            if registered.is_ok() && run.world.is_current(&session) {
                run.connections.lock().get_mut(agent).unwrap().2 = true;
            }
            while registered.is_ok() && run.world.is_current(&session) && !session.close.is_cancelled() {
                if !cluster.heartbeat(&session, heartbeat(cluster.instance())).await {
                    run.count(VIOLATION);
                }
                advance(Duration::from_millis(200)).await;
            }
            advance(Duration::from_millis(unnoticed)).await;
            match cluster.local(&session.owner.agent) {
                Some(entry) if entry.owner != session.owner => {
                    run.count("cleanup after a reconnect to the same instance")
                }
                _ if run.world.database.claims().iter().any(|claim| {
                    claim.agent == session.owner.agent && claim.instance != session.owner.instance
                }) =>
                {
                    run.count("cleanup after another instance's claim")
                }
                _ => {}
            }
            session.close.cancel();
            cluster.disconnect(&session).await;
        });
    }

    /// Sends a call, and sends it to further instances if it has an idempotency key.
    fn call(self: &Arc<Self>, number: u64, calls: &mut JoinSet<()>) {
        let copies = self.pick(&[1, 1, 2, 3]);
        for _ in 0..copies {
            let call = Invocation {
                idempotency_key: (copies > 1).then(|| number.to_string()),
                ..invocation(number)
            };
            let (run, instance, delay) = (self.clone(), self.instance(), self.pick(&[0, 0, 5, 2_000]));
            calls.spawn(async move {
                advance(Duration::from_millis(delay)).await;
                let result = instance.crashed.run_until_cancelled(instance.cluster.invoke(call)).await;
                let error = result
                    .map_or(Some(ErrorKind::OutcomeUnknown), |result| result.err().map(|error| error.kind));
                run.results.lock().entry(number).or_default().push(error);
            });
        }
    }

    async fn inject_fault(self: &Arc<Self>) {
        match self.world.random.below(40) {
            0..=7 => self.reconnect(self.pick(&AGENTS)),
            8 => {
                let agent = self.pick(&AGENTS);
                self.world.restart_agent(agent);
                self.reconnect(agent);
            }
            9 => {
                let instance = self.instance();
                instance.crash();
                self.world.start(instance.cluster.instance()).await.store.lock().slow_ms = 1_500;
            }
            10 => self.instance().store.lock().down = true,
            11..=15 => self.instance().store.lock().down = false,
            _ => {}
        }
    }

    /// Checks that no cleanup has removed a confirmed connection, and reconnects the agents that have none.
    fn check_connections(self: &Arc<Self>) {
        let connections = self.connections.lock().clone();
        for (agent, (instance, session, confirmed)) in connections {
            let is_released = session.close.is_cancelled() && instance.store.lock().has_failed;
            if confirmed && !instance.crashed.is_cancelled() && !is_released {
                let entry = instance.cluster.local(&session.owner.agent);
                assert_eq!(
                    entry.map(|entry| entry.owner.clone()).as_ref(),
                    Some(&session.owner),
                    "the entry is lost"
                );
                assert!(self.world.database.claims().contains(&session.owner), "the claim is lost");
            } else if session.close.is_cancelled() {
                self.reconnect(agent);
            }
        }
    }

    fn check_history(&self) {
        assert!(!self.seen.lock().contains_key(VIOLATION), "{VIOLATION}");
        for (old, new) in self.world.database.claim_changes.lock().iter() {
            if let (Some(old), Some(new)) = (old, new) {
                assert!(old.generation <= new.generation, "{new:?} has replaced {old:?}");
            }
        }
        for (number, results) in self.results.lock().iter() {
            let runs = self.world.runs_of(*number);
            let (allowed, situation) =
                match (results.contains(&None), results.contains(&Some(ErrorKind::OutcomeUnknown))) {
                    (true, _) => (1..=1, "call succeeded"),
                    (false, true) => (0..=1, "outcome unknown"),
                    (false, false) => (0..=0, "call rejected"),
                };
            assert!(allowed.contains(&runs), "call {number} ran {runs} times and returned {results:?}");
            self.count(situation);
        }
        let deliveries = self.world.deliveries.lock();
        assert_eq!(deliveries.len(), self.world.frames.lock().len(), "each frame is audited once");
        let fenced = |error: &crate::cluster::CallError| error.message.contains("no longer its owner");
        let fenced = deliveries.iter().filter(|delivery| delivery.error.as_ref().is_some_and(fenced));
        fenced.for_each(|_| self.count("zombie owner fenced"));
    }

    /// Without faults, all views agree and every instance reaches every agent.
    async fn check_convergence(self: &Arc<Self>) {
        *self.world.slow_ms.lock() = 0;
        let instances = self.world.instances.lock().clone();
        instances.values().for_each(|instance| {
            let mut faults = instance.store.lock();
            (faults.slow_ms, faults.down) = (0, false);
        });
        for _ in 0..45 {
            advance(Duration::from_secs(1)).await;
            self.check_connections();
        }
        for (instance, number) in instances.values().zip(1_000..) {
            let topology = instance.cluster.topology().await.unwrap();
            assert_eq!(topology.instances.len(), INSTANCES.len());
            assert!(topology.agents.iter().all(|agent| agent.live && !agent.drift), "{topology:#?}");
            let broadcast = instance.cluster.broadcast(invocation(number)).await.unwrap();
            assert_eq!((broadcast.failures, self.world.runs_of(number)), (Vec::new(), 2));
        }
    }
}

async fn simulate(seed: u64) -> Coverage {
    let (seen, connections, results) = Default::default();
    let run = Arc::new(Run { world: World::new(seed), seen, connections, results });
    for id in INSTANCES {
        run.world.start(id).await.store.lock().slow_ms = 1_500;
    }
    *run.world.slow_ms.lock() = 2_500;
    AGENTS.into_iter().for_each(|agent| run.reconnect(agent));
    let mut calls = JoinSet::new();
    for number in 0..150 {
        run.inject_fault().await;
        run.call(number, &mut calls);
        advance(run.world.random.delay(2_000) * run.pick(&[1, 60])).await;
        run.check_connections();
    }
    calls.join_all().await;
    run.check_convergence().await;
    run.check_history();
    run.seen.lock().clone()
}

fn run(seed: u64) -> Coverage {
    println!("seed {seed}");
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(Box::pin(simulate(seed)))
}

/// Holds: H-04, H-06, H-23, H-25, H-33, H-43, H-44, H-45.
#[test]
fn seeded_calls_run_once_and_ownership_converges() {
    let seeds = servers::rng::seeds(0..24);
    let mut total = Coverage::new();
    for seed in seeds.clone() {
        run(seed).into_iter().for_each(|(situation, count)| *total.entry(situation).or_default() += count);
        // Every situation has occurred. The seeds lane runs more seeds.
        if total.len() == 7 {
            return;
        }
    }
    assert!(seeds.count() == 1, "the runs have missed a situation: {total:#?}");
}

#[test]
fn seed_determines_the_run() {
    assert_eq!(run(1), run(1));
}
