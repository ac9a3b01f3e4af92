//! Core: one peer, its connection and its services.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use base::{Epoch, Generation, Mono, NodeId, Span};
use wire::mesh::HeartbeatAck;

use super::{Action, Ignored, OFFLINE_BEATS, SUSPECT_BEATS, Slot, State};

/// Maximum number of unacknowledged heartbeats that are tracked.
const BEATS_KEPT: usize = 8;

/// A node.
#[derive(Debug)]
pub struct Peer {
    pub state: State,
    /// The epoch of the last connection to it; [`Epoch::NONE`] before the first.
    pub epoch: Epoch,
    pub conn: Option<Conn>,
    /// The version of its table; 0 until one arrives on the current connection.
    pub version: u64,
    pub names: Arc<BTreeSet<String>>,
    pub stats: Stats,
}

/// A node's counters over all connections to it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stats {
    pub connections: u64,
    pub beats: u64,
    pub echoes: u64,
    /// The heartbeat round-trip time: the last, and smoothed.
    pub rtt: Option<(Span, Span)>,
    /// The time of the last acknowledgement.
    pub echo_at: Option<Mono>,
}

/// The connection to a node.
#[derive(Debug)]
pub struct Conn {
    pub slot: Slot,
    pub generation: Generation,
    pub epoch: Epoch,
    /// The send time of the last acknowledged heartbeat; initially the start of the connection.
    pub answered: Mono,
    pub beat_at: Mono,
    last: u64,
    /// Unacknowledged heartbeats and their send times.
    waiting: VecDeque<(u64, Mono)>,
}

impl Conn {
    pub fn new(slot: Slot, generation: Generation, epoch: Epoch, now: Mono) -> Self {
        Self { slot, generation, epoch, answered: now, beat_at: now, last: 0, waiting: VecDeque::new() }
    }

    /// Records a heartbeat that is sent now, and returns its number.
    pub fn beat(&mut self, now: Mono, heartbeat: Span) -> u64 {
        self.last += 1;
        self.beat_at = now + heartbeat;
        if self.waiting.len() >= BEATS_KEPT {
            self.waiting.pop_front();
        }
        self.waiting.push_back((self.last, now));
        self.last
    }
}

impl Default for Peer {
    fn default() -> Self {
        Self {
            state: State::Connecting,
            epoch: Epoch::NONE,
            conn: None,
            version: 0,
            names: Arc::default(),
            stats: Stats::default(),
        }
    }
}

impl Peer {
    /// Adopts a new connection and discards the previous one's table.
    pub fn adopt(&mut self, conn: Conn) {
        self.epoch = conn.epoch;
        self.conn = Some(conn);
        self.forget();
        self.stats.connections += 1;
    }

    fn forget(&mut self) {
        self.version = 0;
        self.names = Arc::default();
    }

    pub fn generation(&self) -> Option<Generation> {
        self.conn.as_ref().map(|conn| conn.generation)
    }

    pub fn enter(&mut self, node: &NodeId, to: State, actions: &mut Vec<Action>) {
        let from = std::mem::replace(&mut self.state, to);
        if from != to {
            actions.push(Action::Changed { node: node.clone(), from, to });
        }
    }

    /// Marks the connection as ended or abandoned.
    pub fn lose(&mut self, node: &NodeId, actions: &mut Vec<Action>) {
        self.conn = None;
        self.forget();
        self.enter(node, State::Offline, actions);
    }

    /// Returns the time without an acknowledgement. It counts from the send time, so a late acknowledgement
    /// cannot extend a node's apparent life.
    pub fn silence(&self, now: Mono) -> Span {
        self.conn.as_ref().map_or(Span::ZERO, |conn| now.since(conn.answered))
    }

    /// Returns the time of its next heartbeat or state change.
    pub fn due(&self, conn: &Conn, heartbeat: Span) -> Mono {
        let beats = if self.state == State::Online { SUSPECT_BEATS } else { OFFLINE_BEATS };
        conn.beat_at.min(conn.answered + heartbeat.times(beats))
    }

    /// Handles a heartbeat acknowledgement.
    pub fn echoed(&mut self, now: Mono, echo: HeartbeatAck) -> Result<(), Ignored> {
        let conn = self.conn.as_mut().ok_or(Ignored::Connection)?;
        if echo.epoch != conn.epoch.0 {
            return Err(Ignored::Epoch);
        }
        let at = conn.waiting.iter().position(|(seq, _)| *seq == echo.seq).ok_or(Ignored::Echo)?;
        let (_, sent) = conn.waiting.remove(at).ok_or(Ignored::Echo)?;
        conn.answered = conn.answered.max(sent);
        let rtt = now.since(sent);
        let smoothed = self.stats.rtt.map_or(rtt, |(_, smoothed)| Span((smoothed.0 * 7 + rtt.0) / 8));
        self.stats.rtt = Some((rtt, smoothed));
        self.stats.echoes += 1;
        self.stats.echo_at = Some(now);
        Ok(())
    }
}
