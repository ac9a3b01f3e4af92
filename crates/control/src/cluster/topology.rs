//! The instances and their agents. Each instance publishes its real connections in the store, so any instance can
//! compare them with the claims and with the agents' own view, without calling another one.

use agent::protocol::{Generation, Heartbeat, Sample, Scope, truncated};
use control_store::{Error, Update};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::health::Health;
use super::membership::report_key;
use super::registry::{AgentKey, Listing};
use super::{CallError, Cluster};

/// The live instances, and the agents that are connected or were recently.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Topology {
    pub instances: Vec<InstanceInfo>,
    pub agents: Vec<AgentInfo>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct InstanceInfo {
    pub id: String,
    /// Text, because JSON readers round large numbers.
    pub epoch: String,
    /// The advertised mesh address. Empty without a mesh.
    pub address: String,
    pub version: String,
    /// The number of its connected agents.
    pub agents: usize,
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct AgentInfo {
    pub scope: Scope,
    pub id: String,
    pub version: String,
    /// Whether a live instance has claimed it.
    pub live: bool,
    /// The owner according to the registry.
    pub owner: Option<String>,
    /// The instances that have a connection of it.
    pub connected_to: Vec<String>,
    /// The owner according to the agent.
    pub reported_owner: Option<String>,
    /// Whether these three views differ.
    pub drift: bool,
    pub sample: Option<Sample>,
}

/// The row in which an instance publishes its state.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct InstanceReport {
    instance: String,
    epoch: u64,
    warnings: Vec<String>,
    connections: Vec<ConnectionReport>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct ConnectionReport {
    agent: AgentKey,
    generation: Generation,
    heartbeat: Option<Heartbeat>,
    /// Earlier releases neither write nor read it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_silent: bool,
}

impl Cluster {
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn topology(&self) -> Result<Topology, CallError> {
        Ok(self.read_topology().await?)
    }

    pub(super) async fn read_topology(&self) -> Result<Topology, Error> {
        self.refresh_members().await?;
        self.0.registry.refresh(None).await?;
        let rows = self.0.store.scan_all::<InstanceReport>(&report_key("")).await?;
        let mut reports: Vec<_> = rows.into_iter().map(|row| row.value).collect();
        reports.retain(|report| {
            report.instance != self.instance() && self.is_member(&report.instance, report.epoch)
        });
        self.remember_health(&reports);
        reports.push(self.report());
        let members = self.0.members.lock().clone();
        let instances = members.into_values().map(|member| {
            let report = reports.iter().find(|report| report.instance == member.id);
            InstanceInfo {
                id: member.id,
                epoch: member.epoch.to_string(),
                address: member.address,
                version: member.version,
                agents: report.map_or(0, |report| report.connections.len()),
                warnings: report.map_or(Vec::new(), |report| report.warnings.clone()),
            }
        });
        let agents = self.0.registry.cached(None).into_iter().map(|listing| self.describe(listing, &reports));
        Ok(Topology { instances: instances.collect(), agents: agents.collect() })
    }

    /// Writes this instance's report if it has changed.
    pub(super) async fn publish_report(&self) -> Result<(), Error> {
        let report = self.report();
        metrics::gauge!("linkstead_control_agents").set(report.connections.len() as f64);
        let publish = |found: Option<InstanceReport>| match found {
            Some(found) if found == report || found.epoch > report.epoch => (Update::Keep, ()),
            _ => (Update::Put(report.clone()), ()),
        };
        self.0.store.update(&report_key(self.instance()), publish).await
    }

    fn remember_health(&self, reports: &[InstanceReport]) {
        let connections = reports.iter().flat_map(|report| &report.connections);
        let health = connections
            .map(|it| ((it.agent.clone(), it.generation), Health::of(it.heartbeat.as_ref(), it.is_silent)));
        *self.0.reported_health.lock() = health.collect();
    }

    fn report(&self) -> InstanceReport {
        let connections = self.sessions().into_iter().map(|session| {
            let activity = session.activity.lock().clone();
            let is_silent = activity.is_silent();
            let bounded =
                |Heartbeat { owner, sample }| Heartbeat { owner: truncated(&owner, 128).to_owned(), sample };
            let (agent, generation) = (session.owner.agent.clone(), session.owner.generation);
            ConnectionReport { agent, generation, heartbeat: activity.heartbeat.map(bounded), is_silent }
        });
        let (instance, epoch) = (self.instance().to_owned(), self.0.member.epoch);
        InstanceReport { instance, epoch, warnings: self.warnings(), connections: connections.collect() }
    }

    fn describe(&self, Listing { owner, snapshot, .. }: Listing, reports: &[InstanceReport]) -> AgentInfo {
        let find = |report: &InstanceReport| {
            let connection =
                report.connections.iter().find(|connection| connection.agent == snapshot.agent)?;
            Some((report.instance.clone(), connection.clone()))
        };
        let mut connections: Vec<_> = reports.iter().filter_map(find).collect();
        connections.sort_by_key(|(_, connection)| connection.generation);
        let heartbeat = connections.last().and_then(|(_, connection)| connection.heartbeat.clone());
        let connected_to: Vec<String> = connections.into_iter().map(|(instance, _)| instance).collect();
        let live_owner =
            owner.as_ref().filter(|owner| self.is_live(owner)).map(|owner| owner.instance.clone());
        let reported_owner = heartbeat.as_ref().map(|heartbeat| heartbeat.owner.clone());
        AgentInfo {
            scope: snapshot.agent.scope.clone(),
            id: snapshot.agent.id.clone(),
            version: snapshot.version.clone(),
            live: live_owner.is_some(),
            owner: owner.map(|owner| owner.instance),
            drift: connected_to != live_owner.as_slice()
                || reported_owner.is_some() && reported_owner != live_owner,
            connected_to,
            reported_owner,
            sample: heartbeat.map(|heartbeat| heartbeat.sample),
        }
    }
}
