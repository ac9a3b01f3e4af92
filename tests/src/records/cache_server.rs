//! A simulated global cache process: the production core, and connection handling that mirrors its server.

use std::collections::BTreeMap;

use base::{Epoch, Generation, Mono, NodeId, Span};
use bytes::Bytes;
use global_cache::lock_manager::{Action, Arbiter, Event, Key, Mode, Seq, SessionId, Settings};
use global_cache::server::takes_value;
use tables::global_cache_client::convert::{event, heard};
use wire::code;

use super::messages::{ConnId, Down, Up};
use super::raft_log::RaftLog;

/// One step of the core: the event, the resulting actions and the record's holders.
#[derive(Debug)]
pub struct CoreStep {
    pub event: Event,
    pub actions: Vec<Action>,
    /// The holders of the event's record before the step.
    pub before: Vec<(NodeId, Mode, Seq)>,
    /// The holders after the step.
    pub after: Vec<(NodeId, Mode, Seq)>,
}

/// One global cache process.
#[derive(Debug)]
pub struct CacheServer {
    pub core: Arbiter,
    pub epoch: Epoch,
    /// Which session each connection has.
    open: BTreeMap<ConnId, Option<SessionId>>,
    /// The connection of each session.
    conns: BTreeMap<SessionId, ConnId>,
    /// The value of the Reduced that is being handled.
    value: Option<(Key, Bytes)>,
}

/// Messages to send, and connections to close afterwards.
#[derive(Debug, Default)]
pub struct Sends {
    /// The epoch of the sending process.
    pub epoch: Epoch,
    /// The time on its clock.
    pub at: Mono,
    /// The process starts granting records.
    pub opens: bool,
    pub down: Vec<(ConnId, Down)>,
    pub closed: Vec<ConnId>,
    pub core_step: Vec<CoreStep>,
}

pub fn node(who: usize) -> NodeId {
    NodeId::new(&format!("p{who}")).unwrap_or_else(|_| panic!("p{who} is a node's name"))
}

impl CacheServer {
    pub fn new(epoch: u64, now: Mono, follows: bool, log: &RaftLog) -> Self {
        let mut settings = Settings { saves: log.saves, follows, ..Settings::new(Epoch(epoch)) };
        if epoch == 1 {
            settings.grace = Span::ZERO;
        }
        let mut core = Arbiter::new(settings, now);
        core.restore(now, log.left());
        Self { core, epoch: Epoch(epoch), open: BTreeMap::new(), conns: BTreeMap::new(), value: None }
    }

    /// Returns whether the connection belongs to this process.
    pub fn has(&self, conn: ConnId) -> bool {
        self.open.contains_key(&conn)
    }

    pub fn opened(&mut self, conn: ConnId) {
        self.open.insert(conn, None);
    }

    pub fn closed(&mut self, conn: ConnId) {
        if let Some(Some(session)) = self.open.remove(&conn)
            && self.conns.get(&session) == Some(&conn)
        {
            self.conns.remove(&session);
        }
    }

    /// Handles an event that does not come from a provider.
    pub fn on_command(&mut self, now: Mono, event: Event, sends: &mut Sends) {
        self.step(now, event, None, sends);
    }

    pub fn receive(&mut self, now: Mono, conn: ConnId, up: Up, sends: &mut Sends) {
        let Some(session) = self.open.get(&conn).copied() else { return };
        let event = match (up, session) {
            (Up::Login { pid, sent }, _) => {
                let (conn_name, epoch) = (Generation(conn), Epoch(pid.life));
                let event =
                    Event::Login { conn: conn_name, node: node(pid.who), epoch, storages: Vec::new() };
                return self.step(now, event, Some((conn, Down::Renewed { sent })), sends);
            }
            (Up::Join { place: pid, fence }, _) => {
                let event = Event::Join {
                    conn: Generation(conn),
                    node: node(pid.who),
                    epoch: Epoch(pid.life),
                    fence,
                };
                return self.step(now, event, Some((conn, Down::Renewed { sent: Mono::ZERO })), sends);
            }
            (_, None) => return self.end(conn, code::NOT_LOGGED_IN.number, sends),
            (Up::Renew { sent }, Some(session)) => {
                let answer = Some((conn, Down::Renewed { sent }));
                return self.step(now, Event::Renew { session }, answer, sends);
            }
            (Up::Bye, Some(session)) => {
                return self.step(now, Event::Bye { session }, Some((conn, Down::Done)), sends);
            }
            (Up::Settled, Some(session)) => Event::Settled { session },
            (Up::Word(word, value), Some(session)) => {
                let event = event(session, word);
                self.value = key_of(&event).zip(value);
                event
            }
        };
        self.step(now, event, None, sends);
        self.value = None;
    }

    /// Steps the core. `answer` is the response to send if the core accepts the request.
    fn step(&mut self, now: Mono, event: Event, answer: Option<(ConnId, Down)>, sends: &mut Sends) {
        let key = key_of(&event);
        let before = self.holders(key);
        let mut actions = Vec::new();
        self.core.step(now, event.clone(), &mut actions);
        for action in &actions {
            self.perform(action, &answer, sends);
        }
        let after = self.holders(key);
        sends.core_step.push(CoreStep { event, actions, before, after });
    }

    fn holders(&self, key: Option<Key>) -> Vec<(NodeId, Mode, Seq)> {
        let Some(key) = key else { return Vec::new() };
        let held = self.core.lookup(key).into_iter();
        held.map(|(node, mode, seq)| (node.clone(), mode, seq)).collect()
    }

    fn perform(&mut self, action: &Action, answer: &Option<(ConnId, Down)>, sends: &mut Sends) {
        let asking = answer.as_ref().map(|(conn, _)| *conn);
        match action {
            Action::Welcome { conn, session, fence, .. } => {
                self.conns.insert(*session, conn.0);
                self.open.insert(conn.0, Some(*session));
                if let Some((conn, Down::Renewed { sent })) = answer {
                    sends.down.push((*conn, Down::Welcome { sent: *sent, fence: *fence }));
                }
            }
            Action::Refuse { conn, why } => self.end(conn.0, why.code().number, sends),
            Action::Renewed { .. } => sends.down.extend(answer.clone()),
            Action::Lost { session } => {
                if let Some(conn) = self.conns.get(session).copied() {
                    self.end(conn, code::NOT_LOGGED_IN.number, sends);
                }
            }
            Action::Close { conn } => {
                if asking == Some(conn.0) {
                    sends.down.extend(answer.clone());
                }
                self.end(conn.0, code::SUPERSEDED.number, sends);
            }
            other => {
                let Some((session, received)) = heard(other) else { return };
                if let Some(conn) = self.conns.get(&session) {
                    let value = self.value.clone().filter(|(key, _)| takes_value(other, *key));
                    sends.down.push((*conn, Down::Received(received, value.map(|(_, value)| value))));
                }
            }
        }
    }

    fn end(&mut self, conn: ConnId, code: i32, sends: &mut Sends) {
        if self.open.contains_key(&conn) {
            sends.down.push((conn, Down::Goodbye(code)));
            sends.closed.push(conn);
        }
    }
}

fn key_of(event: &Event) -> Option<Key> {
    match event {
        Event::Acquire { ask, .. } => Some(ask.key),
        Event::Reduced { key, .. } | Event::Refused { key, .. } | Event::Reassert { key, .. } => Some(*key),
        _ => None,
    }
}
