//! The set of connections to linkds, and lookup by session.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use base::{Generation, LinkSid};
use node::lock::Mutex;
use wire::code;

use super::connection::Conn;
use super::dial_plan::Key;
use super::link_ref::LinkRef;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;

/// All connections, by linkd incarnation and worker. Read on each send; written on connect and disconnect.
/// Two incarnations of a linkd may be connected for a while: the older is no longer listed, but keeps its
/// sessions until it ends.
#[derive(Default)]
pub(crate) struct ConnectionRegistry {
    map: ArcSwap<Map>,
    change: Mutex<(), { lock_order::CONNECTIONS }>,
}

type Map = BTreeMap<Key, Arc<Conn>>;
/// Sessions grouped by connection.
pub(crate) type Groups = BTreeMap<Generation, (Arc<Conn>, Vec<LinkSid>)>;

impl ConnectionRegistry {
    /// The newest connection wins.
    pub fn insert(&self, conn: Arc<Conn>) {
        let _one = self.change.lock();
        let mut map = Map::clone(&self.map.load());
        map.insert(conn.key(), conn);
        self.map.store(Arc::new(map));
    }

    /// Removes this connection, but not a newer one with the same key.
    pub fn remove(&self, conn: &Conn) {
        let (key, generation) = (conn.key(), conn.link.generation);
        let _one = self.change.lock();
        if self.map.load().get(&key).is_some_and(|conn| conn.link.generation == generation) {
            let mut map = Map::clone(&self.map.load());
            map.remove(&key);
            self.map.store(Arc::new(map));
        }
    }

    pub fn all(&self) -> Vec<Arc<Conn>> {
        self.map.load().values().cloned().collect()
    }

    /// Returns the connections that already accept messages.
    pub fn announced(&self) -> Vec<Arc<Conn>> {
        self.map.load().values().filter(|conn| conn.is_announced()).cloned().collect()
    }

    /// Returns the first of [`announced`](Self::announced) that leads to a session's linkd.
    pub fn first_announced(&self, link: &LinkRef) -> Option<Arc<Conn>> {
        let key = |worker| Key { node: link.linkd.clone(), epoch: link.epoch, worker };
        let map = self.map.load();
        map.range(key(0)..=key(u8::MAX)).map(|(_, conn)| conn).find(|conn| conn.is_announced()).cloned()
    }

    /// Counts the connections in `keys` that route requests to this provider.
    pub fn introduced(&self, keys: &BTreeSet<Key>) -> usize {
        let map = self.map.load();
        keys.iter().filter(|key| map.get(key).is_some_and(|conn| conn.is_introduced())).count()
    }

    /// Returns the connection to the linkd worker and incarnation that hold a session.
    pub fn find(&self, link: &LinkRef) -> Result<Arc<Conn>> {
        let map = self.map.load();
        let key = Key { node: link.linkd.clone(), epoch: link.epoch, worker: link.sid.worker() };
        // A linkd disconnects a provider that sends before it has announced itself.
        if let Some(conn) = map.get(&key).filter(|conn| conn.is_announced()) {
            return Ok(conn.clone());
        }
        let later = map.range(key..).take_while(|(key, _)| key.node == link.linkd);
        if later.into_iter().any(|(key, conn)| key.epoch > link.epoch && conn.is_announced()) {
            let text = format!("{} has restarted, and its sessions are gone", link.linkd);
            return Err(Error::framework(&code::UNKNOWN_SESSION, text));
        }
        Err(Error::framework(&code::UNAVAILABLE, format!("no connection to {}", link.linkd)))
    }

    /// Groups sessions by connection. Also returns the unreachable ones.
    pub fn group(&self, links: &[LinkRef]) -> (Groups, Vec<LinkRef>) {
        let (mut groups, mut lost) = (Groups::new(), Vec::new());
        for link in links {
            match self.find(link) {
                Ok(conn) => {
                    let group = groups.entry(conn.link.generation).or_insert_with(|| (conn, Vec::new()));
                    group.1.push(link.sid);
                }
                Err(_) => lost.push(link.clone()),
            }
        }
        (groups, lost)
    }
}
