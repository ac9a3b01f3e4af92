//! Core: decides which linkds to dial. There is one connection per worker of each listed linkd. A linkd that
//! is no longer listed keeps its connection until that closes.

use std::collections::{BTreeMap, BTreeSet};

use base::{Epoch, NodeId};

/// A gateway's entry in the service list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Linkd {
    /// The gateway's node id.
    pub node: NodeId,
    /// The gateway's incarnation.
    pub epoch: Epoch,
    /// Its provider port, `host:port`.
    pub address: String,
    /// Number of workers; each needs its own connection.
    pub workers: u16,
}

/// Identifies a connection to a linkd worker.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The gateway's node id.
    pub node: NodeId,
    /// The gateway's incarnation.
    pub epoch: Epoch,
    /// The worker's index.
    pub worker: u8,
}

/// An input to [`Linkds`].
#[derive(Debug)]
pub enum Event {
    /// The current list of linkds.
    Listed(Vec<Linkd>),
    /// The last connection of a forgotten target has ended.
    Ended(Key),
}

/// An output of [`Linkds`].
#[derive(Debug, PartialEq, Eq)]
pub enum Action {
    /// Maintain a connection to this address.
    Dial {
        /// The linkd worker.
        key: Key,
        /// Its provider port.
        address: String,
    },
    /// Stop redialling. An open connection stays.
    Forget {
        /// The linkd worker.
        key: Key,
    },
}

/// The set of connections to maintain.
#[derive(Debug, Default)]
pub struct Linkds {
    listed: BTreeMap<Key, String>,
    diallers: BTreeMap<Key, Dialler>,
}

#[derive(Debug)]
struct Dialler {
    address: String,
    forgotten: bool,
}

impl Linkds {
    /// Applies an event and appends the resulting actions.
    pub fn step(&mut self, event: Event, actions: &mut Vec<Action>) {
        match event {
            Event::Listed(linkds) => {
                self.listed = linkds.into_iter().flat_map(workers).collect();
                for (key, dialler) in &mut self.diallers {
                    let gone = self.listed.get(key) != Some(&dialler.address);
                    if gone && !dialler.forgotten {
                        dialler.forgotten = true;
                        actions.push(Action::Forget { key: key.clone() });
                    }
                }
            }
            Event::Ended(key) => {
                self.diallers.remove(&key);
            }
        }
        // A linkd that is listed again while its old connection is open is dialled after that ends.
        for (key, address) in &self.listed {
            if !self.diallers.contains_key(key) {
                let dialler = Dialler { address: address.clone(), forgotten: false };
                self.diallers.insert(key.clone(), dialler);
                actions.push(Action::Dial { key: key.clone(), address: address.clone() });
            }
        }
    }

    /// Returns the connections that should exist.
    pub fn wanted(&self) -> BTreeSet<Key> {
        self.listed.keys().cloned().collect()
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        for key in self.listed.keys() {
            assert!(self.diallers.contains_key(key), "{key:?} is listed but not dialled");
        }
        for (key, dialler) in &self.diallers {
            let listed = self.listed.get(key) == Some(&dialler.address);
            assert!(listed || dialler.forgotten, "{key:?} is not listed and still dialled");
        }
    }
}

fn workers(linkd: Linkd) -> impl Iterator<Item = (Key, String)> {
    let Linkd { node, epoch, address, workers } = linkd;
    let key = move |worker| (Key { node: node.clone(), epoch, worker }, address.clone());
    (0..=u8::MAX).take(workers.max(1).into()).map(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn linkd(name: &str, epoch: u64, port: u16, workers: u16) -> Linkd {
        let address = format!("127.0.0.1:{port}");
        Linkd { node: NodeId::new(name).unwrap(), epoch: Epoch(epoch), address, workers }
    }

    fn step(linkds: &mut Linkds, event: Event) -> Vec<String> {
        let mut actions = Vec::new();
        linkds.step(event, &mut actions);
        linkds.check();
        let name = |key: &Key| format!("{}/{}/{}", key.node, key.epoch, key.worker);
        let text = |action: &Action| match action {
            Action::Dial { key, address } => format!("dial {} {address}", name(key)),
            Action::Forget { key } => format!("forget {}", name(key)),
        };
        actions.iter().map(text).collect()
    }

    /// Holds: Z-20.
    #[test]
    fn each_worker_of_each_listed_linkd_gets_one_connection() {
        let mut linkds = Linkds::default();
        let listed = || Event::Listed(vec![linkd("linkd-1", 5, 1, 2), linkd("linkd-2", 6, 2, 0)]);
        let dialled =
            ["dial linkd-1/5/0 127.0.0.1:1", "dial linkd-1/5/1 127.0.0.1:1", "dial linkd-2/6/0 127.0.0.1:2"];
        assert_eq!(step(&mut linkds, listed()), dialled);
        assert_eq!(step(&mut linkds, listed()), Vec::<String>::new());
        assert_eq!(linkds.wanted().len(), 3);
    }

    #[test]
    fn relisted_linkd_is_not_dialled_twice() {
        let mut linkds = Linkds::default();
        let one = || Event::Listed(vec![linkd("linkd-1", 5, 1, 1)]);
        step(&mut linkds, one());
        assert_eq!(step(&mut linkds, Event::Listed(Vec::new())), ["forget linkd-1/5/0"]);
        assert_eq!(step(&mut linkds, one()), Vec::<String>::new());
        let key = Key { node: NodeId::new("linkd-1").unwrap(), epoch: Epoch(5), worker: 0 };
        assert_eq!(step(&mut linkds, Event::Ended(key)), ["dial linkd-1/5/0 127.0.0.1:1"]);
    }

    #[test]
    fn restarted_linkd_gets_a_new_connection() {
        let mut linkds = Linkds::default();
        step(&mut linkds, Event::Listed(vec![linkd("linkd-1", 5, 1, 1)]));
        let restarted = step(&mut linkds, Event::Listed(vec![linkd("linkd-1", 9, 1, 1)]));
        assert_eq!(restarted, ["forget linkd-1/5/0", "dial linkd-1/9/0 127.0.0.1:1"]);
    }
}
