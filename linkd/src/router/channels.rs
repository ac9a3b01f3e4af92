//! Core: the channels of one worker's connections. Membership changes and publishes run in their order of
//! arrival, in batches, so that a large channel does not block other traffic.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use base::{Generation, LinkSid, Mono};
use bytes::Bytes;
use prost::Message;
use wire::session::CHANNELS_MAX;
use wire::session::message::Membership;
use wire::{Level, code};

use super::attach::SessionAction;
use super::held::Change;
use super::{Action, Loss, Pushed, Router, SLOTS_PER_TURN};

/// The limit of a queue's publishes, and separately of its membership changes.
const QUEUE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The bytes counted for each queued operation in addition to its content.
const OP_BYTES: usize = 128;
/// Consecutive publishes to one channel are sent together up to this size, with one write per member.
const RUN_BYTES_MAX: usize = 16 * 1024;

/// A frame for the members of a channel.
#[derive(Debug, Clone)]
pub struct Publish {
    pub channel: Arc<str>,
    pub frame: Bytes,
    pub level: Level,
}

/// A provider's operation on channels.
#[derive(Debug)]
pub enum ChannelOp {
    Membership(Membership),
    Publish(Publish),
}

impl ChannelOp {
    /// Returns the index of its limit in a queue, and its size.
    fn cost(&self) -> (usize, usize) {
        match self {
            Self::Membership(membership) => (0, OP_BYTES + membership.encoded_len()),
            Self::Publish(publish) => (1, OP_BYTES + publish.frame.len()),
        }
    }
}

/// A bounded queue in which publishes cannot displace membership changes.
#[derive(Debug, Default)]
pub(crate) struct ChannelQueue {
    ops: VecDeque<ChannelOp>,
    bytes: [usize; 2],
}

impl ChannelQueue {
    /// Returns the operation if the queue is full.
    pub fn push(&mut self, op: ChannelOp) -> Result<(), ChannelOp> {
        let (limit, bytes) = op.cost();
        if self.bytes[limit] + bytes > QUEUE_BYTES_MAX {
            return Err(op);
        }
        self.bytes[limit] += bytes;
        self.ops.push_back(op);
        Ok(())
    }

    pub fn pop(&mut self) -> Option<ChannelOp> {
        let op = self.ops.pop_front()?;
        let (limit, bytes) = op.cost();
        self.bytes[limit] -= bytes;
        Some(op)
    }

    /// Takes the publishes that directly follow `first` to the same channel.
    fn run_from(&mut self, first: Publish) -> Run {
        let (channel, mut bytes) = (first.channel.clone(), OP_BYTES + first.frame.len());
        let mut publishes = vec![first];
        while let Some(ChannelOp::Publish(next)) = self.ops.front() {
            bytes += OP_BYTES + next.frame.len();
            if next.channel != channel || bytes > RUN_BYTES_MAX {
                break;
            }
            publishes.push(next.clone());
            self.pop();
        }

        Run { channel, publishes, after: Bound::Unbounded }
    }
}

/// Publishes in progress.
#[derive(Debug)]
struct Run {
    channel: Arc<str>,
    publishes: Vec<Publish>,
    /// The last member that they reached.
    after: Bound<LinkSid>,
}

/// The channels of one worker. A channel exists while it has members.
#[derive(Debug, Default)]
pub(super) struct Channels {
    members: BTreeMap<Arc<str>, BTreeSet<LinkSid>>,
    joined: BTreeMap<LinkSid, Vec<Arc<str>>>,
    queue: ChannelQueue,
    run: Option<Run>,
}

impl Channels {
    pub fn is_busy(&self) -> bool {
        self.run.is_some() || !self.queue.ops.is_empty()
    }

    pub fn connections(&self) -> impl Iterator<Item = &LinkSid> {
        self.joined.keys().chain(self.members.values().flatten())
    }

    /// Sets all channels of a connection.
    pub fn replace(&mut self, sid: LinkSid, channels: &[String]) {
        for channel in self.joined.remove(&sid).unwrap_or_default() {
            self.leave(sid, &channel);
        }
        channels.iter().for_each(|channel| self.join(sid, channel));
    }

    /// Providers enforce the limit on channels, and report it to the game.
    fn join(&mut self, sid: LinkSid, channel: &str) {
        let joined = self.joined.entry(sid).or_default();
        if joined.len() < CHANNELS_MAX {
            let name =
                self.members.get_key_value(channel).map_or_else(|| channel.into(), |(name, _)| name.clone());
            if self.members.entry(name.clone()).or_default().insert(sid) {
                joined.push(name);
            }
        }
    }

    fn leave(&mut self, sid: LinkSid, channel: &str) {
        if let Some(joined) = self.joined.get_mut(&sid) {
            joined.retain(|name| **name != *channel);
        }
        if self.members.get_mut(channel).is_some_and(|members| members.remove(&sid) && members.is_empty()) {
            self.members.remove(channel);
        }
    }
}

impl Router {
    /// Returns whether the provider on this connection may change channels and publish.
    pub(crate) fn is_announced(&self, conn: Generation) -> bool {
        self.providers.find(conn).is_some_and(|provider| provider.announced)
    }

    pub(super) fn queue_channel_op(&mut self, op: ChannelOp, actions: &mut Vec<Action>) {
        match self.channels.queue.push(op) {
            Ok(()) => {}
            Err(ChannelOp::Publish(_)) => actions.push(Action::Dropped(Loss::BroadcastRefused)),
            // A resume restores the channels from the session's record.
            Err(ChannelOp::Membership(lost)) => {
                self.close(LinkSid(lost.link_sid), &code::SESSION_ENDED, actions)
            }
        }
    }

    pub(super) fn change_membership(&mut self, membership: Membership, actions: &mut Vec<Action>) {
        let sid = LinkSid(membership.link_sid);
        // Applied at once too, so that a login gets the publishes of its own hook.
        if self.is_logging_in(sid) {
            membership.leave.iter().for_each(|channel| self.channels.leave(sid, channel));
            membership.join.iter().for_each(|channel| self.channels.join(sid, channel));
        }

        let change = self.hold_change(sid, Change::Membership(membership), actions);
        let Some(Change::Membership(Membership { join, leave, .. })) = change else { return };
        if self.sessions.get(sid).is_none_or(|session| session.account.is_none()) {
            return actions.push(Action::Dropped(Loss::SessionGone));
        }

        leave.iter().for_each(|channel| self.channels.leave(sid, channel));
        join.iter().for_each(|channel| self.channels.join(sid, channel));
    }

    /// Runs one batch of the queued operations.
    pub(super) fn run_channels(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let mut budget = SLOTS_PER_TURN;
        while budget > 0 {
            let mut run = match self.channels.run.take() {
                Some(run) => run,
                None => match self.channels.queue.pop() {
                    Some(ChannelOp::Publish(first)) => self.channels.queue.run_from(first),
                    Some(ChannelOp::Membership(membership)) => {
                        self.change_membership(membership, actions);
                        budget -= 1;
                        continue;
                    }
                    None => return,
                },
            };

            let members = self.channels.members.get(&run.channel).into_iter();
            let members = members.flat_map(|members| members.range((run.after, Bound::Unbounded)));
            let members: Vec<_> = members.take(budget).copied().collect();

            for publish in &run.publishes {
                self.deliver(now, publish, &members, actions);
            }

            if let Some(&last) = members.get(budget - 1) {
                run.after = Bound::Excluded(last);
                self.channels.run = Some(run);
            }

            budget -= members.len().max(1);
        }
    }

    fn deliver(&mut self, now: Mono, publish: &Publish, members: &[LinkSid], actions: &mut Vec<Action>) {
        let pushed = Pushed { level: publish.level, bytes: publish.frame.len(), reply: None };
        let mut sids = members.to_vec();
        sids.retain(|_| !self.sheds(now, pushed));
        actions.extend(std::iter::repeat_n(Action::Dropped(Loss::OutShed), members.len() - sids.len()));
        self.hold_publish(&mut sids, &publish.frame);
        if !sids.is_empty() {
            self.emit(SessionAction::Deliver { sids, frame: publish.frame.clone() });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The router's check for leaked sessions reads this list.
    #[test]
    fn members_are_listed_until_they_leave() {
        let mut channels = Channels::default();
        channels.replace(LinkSid(7), &["world".to_owned()]);
        assert_eq!(channels.connections().next(), Some(&LinkSid(7)));
        channels.replace(LinkSid(7), &[]);
        assert_eq!(channels.connections().count(), 0);
    }
}
