//! A provider's connection to the second global cache shard. As in the `tables` client, it depends on the
//! session with the first shard and ends with it.

use bytes::Bytes;
use tables::{ArbiterListener, ToArbiter};

use super::messages::{ConnId, Down, Up};
use super::provider::Process;
use super::shard::{FIRST, FURTHER, NAMES};
use super::world::World;

/// The state of the connection.
#[derive(Debug, Default)]
pub struct SecondShard {
    pub conn: Option<ConnId>,
    /// The join was accepted, so messages can be sent.
    joined: bool,
}

impl World {
    /// Occasionally refreshes the routing table, and dials if there is a session but no connection.
    pub fn poll_second_shard(&mut self, process: &mut Process) {
        if self.shards.len() == 1 {
            return;
        }
        if self.rng.one_in(3) {
            process.routing.listed(&self.routes);
        }
        if process.further.conn.is_none()
            && let Some(fence) = process.session.fence()
            && let Some(conn) = self.connect(process.pid, FURTHER)
        {
            process.further.conn = Some(conn);
            self.send_up(conn, Up::Join { place: process.pid, fence });
        }
    }

    pub fn receive_from_second_shard(&mut self, process: &mut Process, down: Down) {
        match down {
            Down::Welcome { .. } => {
                process.further.joined = true;
                process.cache.resumed();
            }
            Down::Received(received, value) => {
                process.routing.heard(NAMES[FURTHER], &received);
                process.cache.receive(&mut vec![received], value.into_iter().enumerate().collect());
            }
            Down::Goodbye(_) => self.leave_second_shard(process),
            Down::Renewed { .. } | Down::Done => {}
        }
    }

    pub fn leave_second_shard(&mut self, process: &mut Process) {
        if let Some(conn) = std::mem::take(&mut process.further).conn {
            self.hang_up(conn);
        }
    }

    /// Sends a message to the shard that the routing table names. Drops it if there is no session.
    pub fn route(&mut self, process: &Process, word: ToArbiter, value: Option<Bytes>) {
        // Some values are missing, as with a full buffer or a node of an earlier release.
        let value = value.filter(|_| !self.steps.is_multiple_of(4));
        let conn = match process.routing.group(&word) == NAMES[FIRST] {
            true => process.conn.filter(|_| process.inside),
            false => process.further.conn.filter(|_| process.further.joined),
        };
        if let Some(conn) = conn {
            self.send_up(conn, Up::Word(word, value));
        }
    }
}
