//! The choice among agents by the health in their heartbeats.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use agent::protocol::Sample;
use tokio::time::Instant;

use super::advance;
use super::world::{Instance, World, heartbeat, invocation};
use crate::cluster::Invocation;
use crate::cluster::sessions::Session;

type Condition = fn(&mut Sample);

const NORMAL: Condition = |_| {};
const NEAR_LIMIT: Condition = |sample| sample.overload = 1;
const DRAINING: Condition = |sample| sample.draining = true;
const OVERLOADED: Condition = |sample| sample.overload = 2;

/// The instances `a`, which makes the calls, and `b`.
struct Pair {
    world: Arc<World>,
    instances: [Instance; 2],
    sessions: Vec<(Instance, Arc<Session>)>,
    began: Instant,
}

impl Pair {
    /// The first letter of an agent's name is its instance.
    async fn with(agents: &[&str]) -> Self {
        let world = World::new(0);
        let instances = [world.start("a").await, world.start("b").await];

        let mut sessions = Vec::new();
        for agent in agents {
            let instance = &instances[usize::from(agent.starts_with('b'))];
            sessions.push((instance.clone(), world.connect(agent, instance).await));
        }
        Self { world, instances, sessions, began: Instant::now() }
    }

    /// Lets the first agents, one for each condition, send a heartbeat in each of six seconds.
    async fn report(&self, conditions: &[Condition]) {
        for _ in 0..6 {
            for ((instance, session), condition) in self.sessions.iter().zip(conditions) {
                let mut heartbeat = heartbeat(instance.cluster.instance());
                heartbeat.sample.uptime_ms = self.began.elapsed().as_millis() as u64;
                condition(&mut heartbeat.sample);
                assert!(instance.cluster.heartbeat(session, heartbeat).await);
            }
            advance(Duration::from_secs(1)).await;
        }
    }

    /// Makes six calls, and returns how many each agent has run.
    async fn shares(&self) -> String {
        let mut shares = BTreeMap::<_, u32>::new();
        for number in 0..6 {
            let reply = self.instances[0].cluster.invoke(invocation(number)).await.unwrap();
            *shares.entry(reply.agent).or_default() += 1;
        }
        Vec::from_iter(shares.iter().map(|(agent, calls)| format!("{agent}={calls}"))).join(" ")
    }
}

#[tokio::test(start_paused = true)]
async fn healthiest_agents_share_the_calls() {
    for agents in [["a1", "a2", "a3"], ["b1", "b2", "b3"]] {
        let pair = Pair::with(&agents).await;
        let [first, second, third] = agents;

        pair.report(&[NORMAL, NEAR_LIMIT, NORMAL]).await;
        assert_eq!(pair.shares().await, format!("{first}=3 {third}=3"));

        pair.report(&[DRAINING, NEAR_LIMIT, OVERLOADED]).await;
        assert_eq!(pair.shares().await, format!("{second}=6"));

        pair.report(&[DRAINING, OVERLOADED, OVERLOADED]).await;
        assert_eq!(pair.shares().await, format!("{first}=6"));

        pair.report(&[OVERLOADED; 3]).await;
        assert_eq!(pair.shares().await, format!("{first}=2 {second}=2 {third}=2"));
    }
}

#[tokio::test(start_paused = true)]
async fn call_is_forwarded_only_to_a_healthier_agent() {
    let pair = Pair::with(&["a1", "b1", "b2"]).await;
    pair.report(&[NEAR_LIMIT, NEAR_LIMIT, OVERLOADED]).await;
    assert_eq!(pair.shares().await, "a1=6");

    pair.report(&[OVERLOADED, NORMAL, NORMAL]).await;
    assert_eq!(pair.shares().await, "b1=3 b2=3");

    pair.report(&[NORMAL; 3]).await;
    assert_eq!(pair.shares().await, "a1=6");
}

#[tokio::test(start_paused = true)]
async fn silent_agent_comes_last() {
    for silent in ["a2", "b2"] {
        let pair = Pair::with(&["a1", silent]).await;
        pair.report(&[OVERLOADED, NORMAL]).await;
        assert_eq!(pair.shares().await, format!("{silent}=6"));

        pair.report(&[OVERLOADED]).await;
        assert_eq!(pair.shares().await, "a1=6");
    }
}

#[tokio::test(start_paused = true)]
async fn unhealthy_agent_serves_if_named_or_alone() {
    let pair = Pair::with(&["a1", "b1"]).await;
    pair.report(&[OVERLOADED, NORMAL]).await;
    let [caller, other] = &pair.instances;
    let named = Invocation { agent: Some("a1".to_owned()), ..invocation(9) };
    assert_eq!(caller.cluster.invoke(named).await.unwrap().agent, "a1");

    // The caller's cache still lists the healthy agent.
    other.cluster.disconnect(&pair.sessions[1].1).await;
    assert_eq!(pair.shares().await, "a1=6");
    assert_eq!(pair.world.runs_of(0), 1);
}
