//! A stale leader: a global cache leader that is partitioned from its Raft group and has not noticed.
//! Providers on its side of the partition still send it requests. It serves those that need no quorum, and
//! blocks on any other until it learns of the new leader.

use global_cache::lock_manager::Action;
use global_cache::server::needs_the_lead;

use super::cache_server::{CacheServer, Sends};
use super::messages::{ConnId, Up};
use super::shard::Event;
use super::world::World;

/// A partitioned former leader.
#[derive(Debug)]
pub struct StaleLeader {
    server: CacheServer,
    /// It is blocked waiting for a quorum and sends nothing more.
    waits: bool,
}

impl World {
    /// Keeps the old leader running with some of the providers. The others are disconnected at once.
    pub(super) fn isolate_leader(&mut self, group: usize, server: CacheServer) {
        self.say(|| "the global cache leader is partitioned from its group".to_owned());
        for who in 0..self.providers.len() {
            if self.rng.one_in(2) {
                self.disconnect(who, group);
            }
        }
        self.shards[group].stale_leader = Some(StaleLeader { server, waits: false });
        // A proposal times out after two seconds. Until the leader makes one, it does not notice the
        // partition.
        let span = self.rng.millis(300, 9_000);
        self.after(span, Event::StaleLeaderEnds.at(group));
    }

    /// Handles a message if its connection belongs to the stale leader. Returns false otherwise.
    pub(super) fn send_to_stale_leader(&mut self, group: usize, conn: ConnId, up: &Up) -> bool {
        let Some(mut stale_leader) = self.shards[group].stale_leader.take() else { return false };
        let connected = stale_leader.server.has(conn);
        if connected && !stale_leader.waits {
            let here = self.shards[group].clock.here(self.now);
            let mut sends = Sends { epoch: stale_leader.server.epoch, at: here, ..Sends::default() };
            stale_leader.server.receive(here, conn, up.clone(), &mut sends);
            let actions = || sends.core_step.iter().flat_map(|core_step| &core_step.actions);
            stale_leader.waits =
                actions().any(|action| matches!(action, Action::Save(_)) || needs_the_lead(action));
            if !stale_leader.waits {
                self.say(|| format!("the stale leader sends {} messages", sends.down.len()));
                self.watch.tally.stale_leader += sends.down.len() as u64;
                for (conn, down) in sends.down {
                    self.send_down(conn, down);
                }
            }
        }
        self.shards[group].stale_leader = Some(stale_leader);
        connected
    }

    /// The stale leader learns of the new one and closes all its connections.
    pub(super) fn end_stale_leader(&mut self, group: usize) {
        let Some(stale_leader) = self.shards[group].stale_leader.take() else { return };
        for who in 0..self.providers.len() {
            if self.conn(who, group).is_some_and(|conn| stale_leader.server.has(conn)) {
                self.disconnect(who, group);
            }
        }
    }
}
