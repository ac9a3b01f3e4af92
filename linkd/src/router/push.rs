//! Core: frames from providers to clients: targeted sends and batched broadcasts.

use std::collections::VecDeque;

use base::{AppVersion, Generation, LinkSid, Mono};
use wire::Level;
use wire::code::{self, Code};
use wire::link::message;

use super::in_flight::Request;
use super::{Action, Answer, Loss, Router};

/// Session slots visited per broadcast batch. Other traffic runs between batches.
pub const SLOTS_PER_TURN: usize = 500;

/// The properties of an outbound frame that routing needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pushed {
    pub level: Level,
    /// Bytes of the client frame.
    pub bytes: usize,
    /// The request that this frame responds to. Responses are never shed.
    pub reply: Option<Request>,
}

/// A send to the sessions listed in `head`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Send<'a> {
    pub conn: Generation,
    /// 0 requests no response.
    pub call: u64,
    pub head: &'a [u8],
    pub pushed: Pushed,
}

/// A broadcast's sender and audience.
#[derive(Debug, Clone, Copy)]
pub(super) struct Broadcast {
    pub conn: Generation,
    /// 0 requests no response.
    pub call: u64,
    /// Clients of this main version; 0 is all.
    pub version: AppVersion,
    pub pushed: Pushed,
}

/// A broadcast in progress.
#[derive(Debug)]
struct ActiveBroadcast {
    number: u64,
    to: Broadcast,
    /// The next slot to visit.
    slot: usize,
    result: message::BroadcastResult,
}

/// The broadcasts of one worker, in the order they came.
#[derive(Debug, Default)]
pub(super) struct Broadcasts {
    last: u64,
    under: VecDeque<ActiveBroadcast>,
}

impl Broadcasts {
    pub fn last(&self) -> u64 {
        self.last
    }
}

impl Router {
    pub(super) fn send(&mut self, now: Mono, send: Send<'_>, actions: &mut Vec<Action>) {
        let Send { conn, call, head, pushed } = send;
        if self.providers.by_conn(conn).is_none_or(|p| !p.announced) {
            actions.push(Action::Dropped(Loss::ConnectionGone));
            return;
        }

        let sids = match wire::link::send_sids(head) {
            Ok(sids) => sids,
            Err(error) => {
                let (code, text) = (&code::LIMIT, error.to_string());
                actions.push(Action::CloseProvider { conn, code, text });
                self.provider_closed(conn, actions);
                return;
            }
        };

        self.sends += 1;
        let mut missed = Vec::new();
        for sid in sids {
            let reached = self.send_to(now, conn, sid, pushed, actions);
            if !reached && call != 0 {
                missed.push(sid.0);
            }
        }

        if call != 0 {
            let answer = Answer::Sent(message::SendResult { missed });
            actions.push(Action::Answer { conn, call, answer });
        }
    }

    /// Returns whether the frame reaches this session.
    fn send_to(
        &mut self,
        now: Mono,
        from: Generation,
        sid: LinkSid,
        pushed: Pushed,
        actions: &mut Vec<Action>,
    ) -> bool {
        if !self.broadcasts.under.is_empty() {
            // Deliver earlier broadcasts first.
            self.catch_up(now, sid, actions);
        }

        let Some(session) = self.sessions.get_mut(sid).filter(|s| s.account.is_some()) else {
            return self.hold_push(sid, pushed, actions);
        };

        if session.sent == self.sends {
            return true;
        }

        session.sent = self.sends;
        let is_diverted = session.is_diverted;
        if let Some(request) = pushed.reply {
            // The client has had its response.
            if session.owed.take_given_up(from, request) {
                actions.push(Action::Dropped(Loss::ConnectionGone));
                return true;
            }
            session.owed.settle(from, request);
        }

        if self.sheds(now, pushed) {
            actions.push(Action::Dropped(Loss::OutShed));
            return false;
        }

        actions.push(Action::Forward { sid });
        if is_diverted && pushed.reply.is_some() {
            self.continue_move(now, sid, actions);
            self.close_if_idle(sid, actions);
        }
        true
    }

    /// Returns whether an outbound frame is shed. If not, counts its bytes.
    pub(super) fn sheds(&mut self, now: Mono, pushed: Pushed) -> bool {
        let limit = self.rules.out_bytes_per_second;
        if pushed.reply.is_none() && self.line.sheds(now, limit, pushed.level) {
            return true;
        }

        if limit != 0 {
            self.line.sent(now, pushed.bytes);
        }
        false
    }

    /// Returns the size of the largest frame that a broadcast or a publish may have.
    pub fn broadcast_bytes_max(&self) -> usize {
        self.rules.broadcast_bytes_max
    }

    /// Queues a broadcast, which [`fan_out`](Self::fan_out) sends in batches.
    pub(super) fn broadcast(&mut self, to: Broadcast, actions: &mut Vec<Action>) {
        if self.providers.by_conn(to.conn).is_none_or(|p| !p.announced) {
            actions.push(Action::Dropped(Loss::ConnectionGone));
            return;
        }

        let (bytes_max, running_max) = (self.rules.broadcast_bytes_max, self.rules.broadcasts_max);
        let refused: Option<(&'static Code, String)> = if to.pushed.bytes > bytes_max {
            let text = format!("a broadcast of {} bytes, at most {bytes_max}", to.pushed.bytes);
            Some((&code::LIMIT, text))
        } else if self.broadcasts.under.len() >= running_max {
            Some((&code::BUSY, format!("{running_max} broadcasts are on their way; wait for one to end")))
        } else {
            None
        };

        if let Some((code, text)) = refused {
            actions.push(Action::Dropped(Loss::BroadcastRefused));
            if to.call != 0 {
                let answer = Answer::Refused { code, text };
                actions.push(Action::Answer { conn: to.conn, call: to.call, answer });
            }
            return;
        }

        self.broadcasts.last += 1;
        let (number, result) = (self.broadcasts.last, message::BroadcastResult::default());
        self.broadcasts.under.push_back(ActiveBroadcast { number, to, slot: 0, result });
        actions.push(Action::Keep { broadcast: number });
    }

    /// Returns whether a broadcast or a publish is in progress.
    pub fn fans_out(&self) -> bool {
        !self.broadcasts.under.is_empty() || self.channels.is_busy()
    }

    /// Sends one batch of the oldest broadcast.
    pub(super) fn fan_out(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let Some(oldest) = self.broadcasts.under.front_mut() else { return };

        let end = (oldest.slot + SLOTS_PER_TURN).min(self.sessions.slots());
        let slots = oldest.slot..end;
        oldest.slot = end;
        let sids: Vec<_> = self.sessions.range(slots).map(|session| session.sid).collect();
        for sid in sids {
            self.broadcast_to(now, 0, sid, actions);
        }

        if end == self.sessions.slots() {
            self.broadcast_over(actions);
        }
    }

    fn broadcast_over(&mut self, actions: &mut Vec<Action>) {
        let Some(ActiveBroadcast { number, to, result, .. }) = self.broadcasts.under.pop_front() else {
            return;
        };

        actions.push(Action::Forget { broadcast: number });
        if to.call != 0 {
            let answer = Answer::Broadcast(result);
            actions.push(Action::Answer { conn: to.conn, call: to.call, answer });
        }
    }

    /// Delivers, in order, every broadcast in progress that has not reached this session.
    fn catch_up(&mut self, now: Mono, sid: LinkSid, actions: &mut Vec<Action>) {
        for index in 0..self.broadcasts.under.len() {
            self.broadcast_to(now, index, sid, actions);
        }
    }

    /// One broadcast to one session, unless it had it.
    fn broadcast_to(&mut self, now: Mono, index: usize, sid: LinkSid, actions: &mut Vec<Action>) {
        let Some(under) = self.broadcasts.under.get(index) else { return };

        let (number, to) = (under.number, under.to);
        let Some(session) = self.sessions.get_mut(sid).filter(|s| s.broadcast < number) else { return };

        session.broadcast = number;
        let meant = to.version.matches(session.app_version);
        if session.account.is_none() || !meant {
            return;
        }

        let shed = self.sheds(now, to.pushed);
        let Some(under) = self.broadcasts.under.get_mut(index) else { return };
        if shed {
            under.result.shed += 1;
            actions.push(Action::Dropped(Loss::OutShed));
        } else {
            under.result.sent += 1;
            actions.push(Action::ForwardKept { sid, broadcast: number });
        }
    }

    /// Cancels the responses to a lost provider's broadcasts. The broadcasts still complete.
    pub(super) fn forget_broadcasts(&mut self, conn: Generation) {
        for under in self.broadcasts.under.iter_mut().filter(|under| under.to.conn == conn) {
            under.to.call = 0;
        }
    }
}
