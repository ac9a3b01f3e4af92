//! Measures the messages per node in a cluster of a given size: at rest, for a restart of each role, and under
//! a fixed load per node. It measures no CPU time, and injects no other faults.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail, ensure};
use base::{AppVersion, Span};

use super::cluster::Cluster;
use super::frames::{HALL, ROOM, SHOP};
use super::plan::{Offer, Plan, Who};
use super::provider::Stage;
use super::queue::Item;
use super::trace::Keep;
pub use super::traffic::Kind;
use super::traffic::Traffic;

const PROVIDERS_PER_LINKD: u8 = 4;
const CLIENTS_PER_PROVIDER: u16 = 5;
/// Time for the service manager to warm up, and for load reports to reach their longest interval.
const START: Span = Span::secs(20);
/// Rates are measured over that longest interval.
const WINDOW_SECONDS: u32 = 10;
const DOWNTIME: Span = Span::secs(1);
/// Time from a crash until all connections are back.
const RECOVERY: Span = Span::secs(6);
const LOGINS: Span = Span::secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    ServiceManager,
    Linkd,
    Provider,
    /// The node that has restarted, which is not counted with the others of its role.
    Restarted,
}

impl Role {
    fn of(who: Who, restarted: Option<Who>) -> Option<Self> {
        match who {
            _ if Some(who) == restarted => Some(Role::Restarted),
            Who::ServiceManager => Some(Role::ServiceManager),
            Who::Linkd(_) => Some(Role::Linkd),
            Who::Provider(_) => Some(Role::Provider),
            Who::Client(_) => None,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Role::ServiceManager => "service manager",
            Role::Linkd => "linkd",
            Role::Provider => "provider",
            Role::Restarted => "restarted node",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    Rest,
    Load,
    Restart(Role),
}

/// The mean that one node of a role receives: per second, or in all for a restart.
pub type Counts = BTreeMap<(Phase, Role, Kind), f64>;

/// Runs a cluster with this many providers, and a quarter as many linkds.
///
/// # Errors
///
/// Fails if an invariant is violated, or a provider lacks a connection at the end of a phase.
pub fn measure(providers: u8) -> Result<Counts> {
    let mut cluster = Cluster::new(plan(providers), Keep::Nothing);
    let clients = cluster.slot(Who::Client(0))..cluster.slots.len();
    cluster.slots[clients.clone()].iter_mut().for_each(|slot| slot.retired = true);
    let mut counts = Counts::new();
    run(&mut cluster, START, None)?;
    rates(&mut cluster, Phase::Rest, &mut counts)?;
    restart(&mut cluster, Who::Provider(0), Role::Provider, &mut counts)?;
    restart(&mut cluster, Who::Linkd(0), Role::Linkd, &mut counts)?;
    restart(&mut cluster, Who::ServiceManager, Role::ServiceManager, &mut counts)?;
    for slot in clients {
        cluster.slots[slot].retired = false;
        cluster.start(slot);
    }
    run(&mut cluster, LOGINS, None)?;
    rates(&mut cluster, Phase::Load, &mut counts)?;
    Ok(counts)
}

/// Formats the counts of two clusters as a Markdown table.
pub fn table(small: &Counts, large: &Counts) -> String {
    let mut text =
        "| phase | receiver | kind | small | large | ratio |\n|---|---|---|--:|--:|--:|\n".to_owned();
    for key @ (phase, role, kind) in small.keys().chain(large.keys()).collect::<BTreeSet<_>>() {
        let phase = match phase {
            Phase::Rest => "a second at rest".to_owned(),
            Phase::Load => "a second under load".to_owned(),
            Phase::Restart(role) => format!("a {} restarts", role.name()),
        };
        let [small, large] = [small, large].map(|counts| counts.get(key).copied().unwrap_or(0.0));
        let ratio = large / small;
        text += &format!(
            "| {phase} | {} | {} | {small:.1} | {large:.1} | {ratio:.1} |\n",
            role.name(),
            kind.name()
        );
    }
    text
}

fn plan(providers: u8) -> Plan {
    let offer = Offer { version: AppVersion::new(1, 0, 0, 0), modules: vec![HALL, SHOP, ROOM] };
    Plan {
        seed: 0,
        linkds: providers / PROVIDERS_PER_LINKD,
        workers: 1,
        clients: u16::from(providers) * CLIENTS_PER_PROVIDER,
        offers: vec![offer; providers.into()],
        brisk: false,
        store: true,
        faults: Vec::new(),
    }
}

fn rates(cluster: &mut Cluster, phase: Phase, counts: &mut Counts) -> Result<()> {
    for ((role, kind), mean) in run(cluster, Span::secs(WINDOW_SECONDS.into()), None)? {
        counts.insert((phase, role, kind), mean / f64::from(WINDOW_SECONDS));
    }
    Ok(())
}

/// Restarts a node, and counts the kinds of messages that a cluster at rest does not have.
fn restart(cluster: &mut Cluster, who: Who, role: Role, counts: &mut Counts) -> Result<()> {
    let slot = cluster.slot(who);
    cluster.stop(slot, false);
    cluster.env.after(DOWNTIME, Item::Start(slot));
    let span = if role == Role::ServiceManager { START } else { RECOVERY };
    for ((receiver, kind), mean) in run(cluster, span, Some(who))? {
        if matches!(kind, Kind::Handshakes | Kind::Lists | Kind::ListBytes) {
            counts.insert((Phase::Restart(role), receiver, kind), mean);
        }
    }
    Ok(())
}

/// Runs one phase, and returns the mean counts of each role.
fn run(cluster: &mut Cluster, span: Span, restarted: Option<Who>) -> Result<BTreeMap<(Role, Kind), f64>> {
    cluster.env.traffic = Some(Traffic::default());
    cluster.run_for(span);
    if let Some(violation) = &cluster.env.watch.violation {
        bail!("the run violates {} at {}: {}", violation.invariant, violation.at, violation.why);
    }
    let links = cluster.providers().flat_map(|provider| provider.links.values());
    let ready = links.filter(|link| link.stage == Stage::Introduced).count();
    let wanted = cluster.plan.offers.len() * usize::from(cluster.plan.linkds);
    ensure!(ready == wanted, "{ready} of {wanted} connections to linkds are ready at {}", cluster.env.now);
    let mut means = BTreeMap::new();
    for (&(who, kind), &count) in cluster.env.traffic.iter().flat_map(|traffic| &traffic.received) {
        let Some(role) = Role::of(who, restarted) else { continue };
        *means.entry((role, kind)).or_default() += count as f64;
    }
    for ((role, _), mean) in &mut means {
        *mean /=
            cluster.slots.iter().filter(|slot| Role::of(slot.who, restarted) == Some(*role)).count() as f64;
    }
    Ok(means)
}
