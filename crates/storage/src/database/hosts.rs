//! Tries the hosts of a URL in order, and each address of a host, until one accepts writes.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::driver::{Fault, within};
use super::url::Host;
use crate::BackendError;
use crate::error::FailureKind;

/// For this long after a timeout a host is tried last, so that only one connection waits for a frozen host.
const DEMOTED_FOR: Duration = Duration::from_secs(30);
/// Maximum number of addresses tried per host name.
const ADDRESSES_MAX: usize = 8;

/// The servers of a URL. Clones share the record of timeouts.
#[derive(Clone)]
pub(super) struct Hosts {
    hosts: Vec<Host>,
    timed_out: Arc<Mutex<Vec<Option<Instant>>>>,
    /// Time limit for resolving one name, and for logging in at one address.
    pub deadline: Duration,
    /// Whether each connection starts at a random host.
    pub random: bool,
}

impl Hosts {
    pub fn new(hosts: Vec<Host>, statement_timeout: Duration) -> Self {
        // A sole host gets longer, since there is no other to try and a serverless one may have to wake up.
        let deadline = if hosts.len() == 1 { statement_timeout * 2 } else { statement_timeout };
        Self { timed_out: Arc::new(Mutex::new(vec![None; hosts.len()])), hosts, deadline, random: false }
    }

    /// Returns the first session that `dial` opens. The address is `None` for a Unix socket.
    pub async fn connect<S>(
        &self,
        dial: impl AsyncFn(&Host, Option<IpAddr>) -> Result<S, Fault>,
    ) -> Result<S, Fault> {
        let mut failures = Vec::new();
        for index in self.order() {
            let (host, before) = (&self.hosts[index], failures.len());
            let addresses = self.resolve(host).await.unwrap_or_else(|fault| {
                failures.push((host, fault));
                Vec::new()
            });
            for address in addresses {
                match dial(host, address).await {
                    Ok(session) => return Ok(session),
                    Err(fault) => failures.push((host, fault)),
                }
            }
            if failures[before..].iter().any(|(_, fault)| kind(fault) == Some(FailureKind::Slow)) {
                self.timed_out.lock()[index] = Some(Instant::now());
            }
        }
        Err(summary(failures))
    }

    fn order(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.hosts.len()).collect();
        if self.random {
            let random = super::fresh_id().map_or(0, |id| id.0 % self.hosts.len() as u128);
            order.rotate_left(random as usize);
        }
        let timed_out = self.timed_out.lock();
        order.sort_by_key(|index| timed_out[*index].is_some_and(|at| at.elapsed() < DEMOTED_FOR));
        order
    }

    async fn resolve(&self, host: &Host) -> Result<Vec<Option<IpAddr>>, Fault> {
        if host.address.is_some() || host.is_socket() {
            return Ok(vec![host.address]);
        }
        let lookup = async {
            let found = tokio::net::lookup_host((host.name.as_str(), host.port)).await;
            found.map_err(|error| Fault::new(FailureKind::Away, error, true))
        };
        let found = within(self.deadline, lookup).await?;
        Ok(found.take(ADDRESSES_MAX).map(|address| Some(address.ip())).collect())
    }
}

fn kind(fault: &Fault) -> Option<FailureKind> {
    match &fault.error {
        BackendError::Database { trouble, .. } => Some(*trouble),
        _ => None,
    }
}

/// Lists every host's failure. Replicas share their users, so one rejected login is permanent; an invalid
/// setting is permanent only if no other host may recover.
fn summary(failures: Vec<(&Host, Fault)>) -> Fault {
    let (mut kinds, mut texts) = (Vec::new(), Vec::new());
    for (host, fault) in failures {
        let BackendError::Database { trouble, text } = fault.error else { return fault };
        kinds.push(trouble);
        texts.push(format!("{} port {}: {text}", host.name, host.port));
    }
    texts.dedup();
    let rank = |kind: &FailureKind| match kind {
        FailureKind::Denied => 0,
        FailureKind::Setting => 2,
        _ => 1,
    };
    match kinds.into_iter().min_by_key(rank) {
        Some(kind) => Fault::new(kind, texts.join("; "), true),
        None => Fault::new(FailureKind::Away, "no host name has an address", true),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    fn two_hosts() -> Hosts {
        let host = |port| Host { name: "db".to_owned(), port, address: Some([127, 0, 0, 1].into()) };
        Hosts::new(vec![host(1), host(2)], Duration::from_secs(5))
    }

    #[tokio::test(start_paused = true)]
    async fn host_that_timed_out_is_tried_last_for_a_while() {
        let (hosts, dialled) = (two_hosts(), RefCell::new(Vec::new()));
        let dial = async |host: &Host, _| {
            dialled.borrow_mut().push(host.port);
            if host.port == 1 { Err(Fault::new(FailureKind::Slow, "frozen", true)) } else { Ok(()) }
        };
        hosts.connect(&dial).await.unwrap();
        hosts.clone().connect(&dial).await.unwrap();
        tokio::time::advance(DEMOTED_FOR).await;
        hosts.connect(&dial).await.unwrap();
        assert_eq!(*dialled.borrow(), [1, 2, 2, 1, 2]);
    }

    #[tokio::test]
    async fn failure_names_each_host_and_ranks_the_causes() {
        use FailureKind::{Away, Denied, Setting};
        for (kinds, wanted) in [([Away, Denied], Denied), ([Setting, Away], Away), ([Setting; 2], Setting)] {
            let dial = async |host: &Host, _| {
                Err::<(), _>(Fault::new(kinds[usize::from(host.port) - 1], "no", true))
            };
            let text = "db port 1: no; db port 2: no".to_owned();
            let fault = two_hosts().connect(dial).await.unwrap_err();
            assert_eq!(fault.error, BackendError::Database { trouble: wanted, text });
        }
    }
}
