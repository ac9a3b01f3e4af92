//! Core: takeover of an offline node's work. A node registers offline IDs for the work it runs, such as
//! timers. When it stays offline, the nodes with the same ID are asked in turn until one takes over.

use std::collections::{BTreeMap, BTreeSet};

use base::{Epoch, Generation, Mono, NodeId, Span};
use wire::code;
use wire::directory::{self as msg, from_directory::Kind as From};

use super::limits::Refusal;
use super::save::Save;
use super::{Action, Cause, Directory, refuse};

/// How long a candidate has to respond.
const RESPONSE_TIMEOUT: Span = Span::secs(10);
/// The delay before a new round, after all candidates were asked.
const RETRY_DELAY: Span = Span::secs(5);

/// An offline node and one of its IDs.
type Key = (NodeId, String);

#[derive(Debug, Default)]
pub(super) struct Offline {
    /// The offline IDs of live nodes.
    named: BTreeMap<NodeId, BTreeSet<String>>,
    left: BTreeMap<Key, Orphan>,
    /// Pending takeover requests by sequence number.
    requests: BTreeMap<u64, Key>,
    seq: u64,
}

#[derive(Debug)]
struct Orphan {
    epoch: Epoch,
    /// When the linger time or the pending request expires.
    due: Mono,
    /// The last candidate asked, and the request's sequence number.
    asked: Option<(NodeId, u64)>,
}

impl Offline {
    pub fn next_due(&self) -> Option<Mono> {
        self.left.values().map(|left| left.due).min()
    }

    pub fn names(&self, node: &NodeId) -> impl Iterator<Item = &String> {
        self.named.get(node).into_iter().flatten()
    }

    fn left_by<'a>(&'a self, node: &'a NodeId) -> impl Iterator<Item = (&'a String, &'a Orphan)> {
        let left = self.left.range((node.clone(), String::new())..);
        left.take_while(move |((gone, _), _)| gone == node).map(|((_, id), left)| (id, left))
    }

    fn forget(&mut self, key: &Key) {
        let asked = self.left.remove(key).and_then(|left| left.asked);
        if let Some((_, seq)) = asked {
            self.requests.remove(&seq);
        }
    }

    /// Restores a node's persisted IDs. It counts as offline until it reconnects.
    pub fn restore(&mut self, node: &NodeId, epoch: Epoch, ids: Vec<String>, due: Mono) {
        for id in ids {
            self.left.insert((node.clone(), id), Orphan { epoch, due, asked: None });
        }
    }

    pub fn check(&self, is_node: impl Fn(&NodeId) -> bool) {
        assert!(self.named.keys().all(&is_node), "a departed node has offline IDs");
        assert!(self.named.values().all(|ids| !ids.is_empty()), "a node without offline IDs is retained");
        let asked = self.left.iter().filter_map(|(key, left)| Some((left.asked.as_ref()?.1, key)));
        let asked: BTreeMap<u64, &Key> = asked.collect();
        assert!(
            asked.into_iter().eq(self.requests.iter().map(|(seq, key)| (*seq, key))),
            "the index of takeover requests is wrong"
        );
    }

    pub fn left(&self) -> usize {
        self.left.len()
    }
}

impl Directory {
    /// Replaces a node's offline IDs. It takes back the matching work of its earlier incarnation.
    pub(super) fn name_offline(
        &mut self,
        now: Mono,
        session: Generation,
        node: &NodeId,
        ids: msg::OfflineIds,
        actions: &mut Vec<Action>,
    ) {
        if self.nodes.owner(node) != Some(session) {
            return;
        }
        let limits = &self.settings.limits;
        let is_invalid =
            |id: &String| id.is_empty() || id.len() > limits.name_bytes || id.contains(char::is_control);
        if ids.ids.len() > limits.offline_ids || ids.ids.iter().any(is_invalid) {
            let (most, bytes) = (limits.offline_ids, limits.name_bytes);
            let text = format!("a node may register up to {most} offline IDs of 1 to {bytes} bytes");
            refuse(session, &Refusal::new(code::LIMIT, text), actions);
            return self.closed(now, session, actions);
        }
        let ids: BTreeSet<String> = ids.ids.into_iter().collect();
        let epoch = self.nodes.get(node).map(|node| node.epoch);
        // Cancel takeovers of this incarnation's work, and of an earlier one's that it registers again.
        let own = self.offline.left_by(node);
        let own = own.filter(|(id, left)| Some(left.epoch) == epoch || ids.contains(*id));
        let own: Vec<Key> = own.map(|(id, _)| (node.clone(), id.clone())).collect();
        own.iter().for_each(|key| self.offline.forget(key));
        let before = match ids.is_empty() {
            true => self.offline.named.remove(node),
            false => self.offline.named.insert(node.clone(), ids),
        };
        if before.as_ref() != self.offline.named.get(node) || !own.is_empty() {
            self.save_offline(node, actions);
        }
    }

    /// Persists a node's current and orphaned IDs.
    fn save_offline(&self, node: &NodeId, actions: &mut Vec<Action>) {
        let left = self.offline.left_by(node).map(|(id, _)| id);
        let ids: BTreeSet<String> = self.offline.names(node).chain(left).cloned().collect();
        actions.push(Action::save(Save::Offline { node: node.clone(), ids: ids.into_iter().collect() }));
    }

    /// Marks a node as offline. It may return within `offline_linger`.
    pub(super) fn gone_offline(&mut self, now: Mono, node: &NodeId, epoch: Epoch, actions: &mut Vec<Action>) {
        let linger = self.settings.terms.offline_linger;
        let due = now + linger;
        // Restart the linger time of restored IDs that this incarnation had not yet registered again.
        for (_, left) in
            self.offline.left.iter_mut().filter(|((of, _), left)| of == node && left.epoch == epoch)
        {
            left.due = due;
        }
        let limits = &self.settings.limits;
        let left_max = limits.sessions.saturating_mul(limits.offline_ids);
        for id in self.offline.named.remove(node).unwrap_or_default() {
            let key = (node.clone(), id);
            if self.offline.left.len() >= left_max && !self.offline.left.contains_key(&key) {
                actions.push(Action::Count(Cause::LeftLost));
                continue;
            }
            self.offline.forget(&key);
            self.offline.left.insert(key, Orphan { epoch, due, asked: None });
        }
    }

    /// Sends the takeover requests that are due.
    pub(super) fn hand_over(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let due = self.offline.left.iter().filter(|(_, left)| left.due <= now);
        for key in due.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.ask_next(now, key, actions);
        }
    }

    /// Asks the next candidate. After the last, waits and starts over.
    fn ask_next(&mut self, now: Mono, key: Key, actions: &mut Vec<Action>) {
        let Offline { named, left, requests, seq } = &mut self.offline;
        let Some(waiting) = left.get_mut(&key) else { return };
        // The same incarnation is back and about to register this ID again.
        let back = self.nodes.get(&key.0).is_some_and(|node| node.epoch == waiting.epoch);
        let last = waiting.asked.take().map(|(node, seq)| {
            requests.remove(&seq);
            node
        });
        if back {
            waiting.due = now + self.settings.terms.offline_linger;
            return;
        }
        let after = |node: &&NodeId| last.as_ref().is_none_or(|last| *node > last);
        let able = named.iter().filter(|(_, ids)| ids.contains(&key.1)).map(|(node, _)| node);
        let mut able = able.filter(after).filter(|node| self.nodes.get(node).is_some_and(|n| n.connected));
        let next = able.next().and_then(|node| Some((node.clone(), self.nodes.owner(node)?)));
        let Some((node, session)) = next else {
            waiting.due = now + RETRY_DELAY;
            return;
        };
        *seq += 1;
        let request = msg::Offline {
            seq: *seq,
            id: key.1.clone(),
            node: key.0.as_str().to_owned(),
            epoch: waiting.epoch.0,
        };
        (waiting.asked, waiting.due) = (Some((node, *seq)), now + RESPONSE_TIMEOUT);
        requests.insert(*seq, key);
        actions.push(Action::send(session, From::Offline(request)));
    }

    /// Handles a candidate's response. Only the latest request counts.
    pub(super) fn offline_answered(
        &mut self,
        now: Mono,
        node: &NodeId,
        answer: msg::OfflineTaken,
        actions: &mut Vec<Action>,
    ) {
        let Some(key) = self.offline.requests.get(&answer.seq).cloned() else { return };
        let asked = self.offline.left.get(&key).and_then(|left| left.asked.as_ref());
        if asked.is_none_or(|(who, _)| who != node) {
            return;
        }
        if answer.taken {
            actions.push(Action::Count(Cause::TakenOver));
            self.offline.forget(&key);
            self.save_offline(&key.0, actions);
        } else {
            self.ask_next(now, key, actions);
        }
    }
}
