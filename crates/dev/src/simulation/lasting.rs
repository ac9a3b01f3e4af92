//! The fault of one provider that stays while the rest of the cluster is healthy.

use std::fmt;
use std::time::Duration;

use base::hash;

use super::dice::Dice;
use super::plan::Nodes;
use super::{Simulation, StorageFault};
use crate::Error;

/// The time within which the other providers must have taken over.
const BOUND: Duration = Duration::from_secs(15);
/// A gateway and a provider take up to 12 s to notice that their connection is dead.
const GATEWAY_CUT_BOUND: Duration = Duration::from_secs(25);

#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LastingFault {
    pub provider: String,
    pub bound: Duration,
    kind: Kind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Storage(StorageFault),
    /// From these machines.
    Partition(Vec<String>),
    /// The packets from the first machine to the second are lost.
    OneWay(String, String),
}

impl LastingFault {
    /// Returns the fault of a seed. Each five consecutive seeds have all kinds.
    pub fn draw(seed: u64, nodes: &Nodes) -> Self {
        let mut dice = Dice::new(seed ^ hash::bytes(b"lasting fault"));
        let provider = dice.pick(&nodes.providers);
        let others: Vec<_> = nodes.providers.iter().filter(|other| **other != provider).cloned().collect();

        let mut bound = BOUND;
        let kind = match seed % 5 {
            0 => Kind::Storage(StorageFault::Failing),
            1 => Kind::Storage(StorageFault::Stalled),
            2 => Kind::Partition(nodes.global_caches.clone()),
            3 => Kind::Partition(others),
            _ => {
                let machines =
                    dice.pick(&[&others, &nodes.linkds, &nodes.global_caches, &nodes.service_managers]);
                let other = dice.pick(machines);
                if nodes.linkds.contains(&other) {
                    bound = GATEWAY_CUT_BOUND;
                }
                match dice.below(2) {
                    0 => Kind::OneWay(provider.clone(), other),
                    _ => Kind::OneWay(other, provider.clone()),
                }
            }
        };
        Self { provider, bound, kind }
    }

    pub fn is_of_storage(&self) -> bool {
        matches!(self.kind, Kind::Storage(_))
    }

    /// # Errors
    ///
    /// Fails if one of its machines does not exist.
    pub fn begin(&self, simulation: &Simulation) -> Result<(), Error> {
        tracing::warn!("the lasting fault begins: {self}");
        match &self.kind {
            Kind::Storage(fault) => simulation.set_storage_fault(&self.provider, Some(*fault)),
            Kind::Partition(others) => {
                others.iter().try_for_each(|it| simulation.partition(&self.provider, it))
            }
            Kind::OneWay(from, to) => simulation.cut_one_way(from, to),
        }
    }

    /// # Errors
    ///
    /// As [`begin`](Self::begin).
    pub fn end(&self, simulation: &Simulation) -> Result<(), Error> {
        tracing::warn!("the lasting fault ends");
        match &self.kind {
            Kind::Storage(_) => simulation.set_storage_fault(&self.provider, None),
            Kind::Partition(others) => others.iter().try_for_each(|it| simulation.heal(&self.provider, it)),
            Kind::OneWay(from, to) => simulation.repair_one_way(from, to),
        }
    }
}

impl fmt::Display for LastingFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let provider = &self.provider;
        match &self.kind {
            Kind::Storage(StorageFault::Stalled) => write!(f, "for {provider} the storage stalls"),
            Kind::Storage(_) => write!(f, "for {provider} the storage fails"),
            Kind::Partition(others) => write!(f, "partition between {provider} and {}", others.join(", ")),
            Kind::OneWay(from, to) => write!(f, "packets from {from} to {to} are lost"),
        }
    }
}
