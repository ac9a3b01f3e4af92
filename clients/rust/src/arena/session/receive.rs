//! Handles the pushes and replies of a match, in the connection's reader.

use std::sync::Arc;
use std::time::Duration;

use base::{ProtocolId, Retry, TypeId};
use prost::Message;
use tokio::time::Instant;
use wire::arena::packets::{RELIABLE, UNRELIABLE};
use wire::code;
use wire::payload::Head;

use super::{RETRY_DELAY, Session};
use crate::Error;
use crate::arena::error::decode;
use crate::arena::message::{Ack, MOVED, MatchResult, Moved, STATE};
use crate::arena::timed::{PacketJoined, TimedState};
use crate::arena::{MatchError, Refusal};
use crate::link::Link;

/// How long a state waits for an input to carry its acknowledgement.
const ACK_DELAY: Duration = Duration::from_millis(250);
/// A repeated state is delivered if its time differs this much from the expected one.
const CLOCK_ERROR_MAX: Duration = Duration::from_millis(250);

impl Session {
    pub fn push(&mut self, protocol: i32, body: &[u8]) {
        if self.end.is_some() {
            return;
        }
        let (ours, now) = (self.join.match_id, Instant::now());
        let decoded = match protocol {
            STATE => TimedState::decode(body).map(|timed| {
                if timed.state.match_id == ours {
                    self.state(&timed, body.len() as u64, now);
                }
            }),
            MOVED => Moved::decode(body).map(|moved| {
                if moved.match_id == ours {
                    self.moved(moved.epoch, now);
                }
            }),
            RELIABLE | UNRELIABLE => self.delivery(protocol, body),
            _ => MatchResult::decode(body).map(|result| {
                if result.match_id == ours {
                    self.finish(Ok(result));
                }
            }),
        };
        if let Err(error) = decoded {
            tracing::debug!(target: "client", %error, protocol, "failed to decode a match's push; joining again");
            self.resynchronize(now);
        }
    }

    fn moved(&mut self, epoch: u64, now: Instant) {
        if epoch > self.epoch_requested && epoch >= self.epoch {
            (self.epoch, self.epoch_requested) = (epoch, epoch);
            self.recover(now);
        }
    }

    fn resynchronize(&mut self, now: Instant) {
        if self.recovery.is_none() {
            self.recover(now);
        }
    }

    fn state(&mut self, timed: &TimedState, bytes: u64, now: Instant) {
        let state = &timed.state;
        let (stats, is_full) = (&mut self.stats, state.age == 0);
        let (count, total) = if is_full {
            (&mut stats.full_states, &mut stats.full_bytes)
        } else {
            (&mut stats.delta_states, &mut stats.delta_bytes)
        };
        (*count, *total) = (*count + 1, *total + bytes);
        if state.epoch < self.epoch || (state.epoch, state.tick) < self.baselines.position() {
            return;
        }
        if (state.epoch, state.tick) == self.baselines.position() {
            return self.repeated(Duration::from_millis(timed.elapsed_ms), now);
        }
        // A state may overtake `Moved`. During a recovery, it usually precedes the reply to the pending join.
        if self.recovery.is_none() {
            self.moved(state.epoch, now);
        }
        self.epoch = state.epoch;
        if !self.baselines.add(timed) {
            return self.resynchronize(now);
        }
        self.active_at = now;
        let waited = now - *self.unacknowledged_since.get_or_insert(now);
        if (is_full && std::mem::take(&mut self.acknowledges_full_state)) || waited >= ACK_DELAY {
            let ack = Ack { match_id: state.match_id, epoch: state.epoch, tick: state.tick };
            // After a failure, the next state is acknowledged instead.
            if self.client.notify(self.protocols.ack, ack).is_ok() {
                self.unacknowledged_since = None;
            }
        }
        self.deliver(now);
    }

    /// Delivers the newest state again if a rejoin shows that its time is off, as after a sleep of the device or a
    /// pause of the match.
    fn repeated(&mut self, elapsed: Duration, now: Instant) {
        let Some(newest) = self.baselines.newest() else { return };
        let expected = newest.elapsed.saturating_add(now - self.timed_at);
        if self.is_event_driven() && !elapsed.is_zero() && elapsed.abs_diff(expected) > CLOCK_ERROR_MAX {
            self.baselines.set_elapsed(elapsed);
            self.deliver(now);
        }
    }

    fn deliver(&mut self, now: Instant) {
        self.timed_at = now;
        self.deliveries += 1;
        self.signals.state.notify_waiters();
        if self.inbox.has_queued() {
            self.signals.packet.notify_waiters();
        }
    }

    pub fn reply(&mut self, link: &Arc<Link>, type_id: TypeId, head: Head, body: &[u8]) {
        if !self.link.as_ref().is_some_and(|ours| Arc::ptr_eq(ours, link)) {
            return;
        }
        let (request, now) = (head.session, Instant::now());
        let reply = if head.code == 0 { Ok(body) } else { Err(Error::refused(head.code).named(body).into()) };
        if type_id == self.protocols.input.type_id {
            self.input_reply(request, reply, now);
        } else if self.leave.is_some_and(|sent| sent.request == request) {
            match reply {
                Ok(_) => self.finish(Err(MatchError::Left)),
                Err(error) => self.failed(error, now),
            }
        } else {
            self.attempt_reply(request, reply, now);
        }
    }

    fn input_reply(&mut self, request: i64, reply: Result<&[u8], MatchError>, now: Instant) {
        let Some(index) = self.inputs.find(request) else { return };
        let is_latest = self.inputs.pending[index].is_latest(request);
        let applied = match reply {
            Ok(body) => decode("Match.input", body),
            Err(error) if error.refusal() == Some(Refusal::Resync) => Err(error),
            Err(_) if !is_latest || self.recovery.is_some() => return,
            Err(error) if is_backpressure(&error) => return self.resend_later(now),
            Err(error) => return self.failed(error, now),
        };
        if let Some(input) = self.inputs.pending.remove(index) {
            let epoch = input.epoch.filter(|epoch| is_latest && *epoch == self.epoch);
            input.complete(applied, epoch);
        }
        self.send_leave(now);
    }

    fn attempt_reply(&mut self, request: i64, reply: Result<&[u8], MatchError>, now: Instant) {
        let Some(recovery) = self.recovery.as_ref().filter(|it| it.requests.contains(&request)) else {
            return;
        };
        let (wants_result, is_latest) = (recovery.wants_result, recovery.requests.last() == Some(&request));
        let outcome = reply.and_then(|body| {
            if wants_result {
                decode("Match.result", body).map(|result| self.finish(Ok(result)))
            } else {
                self.admitted(decode("Match.join", body)?, now)
            }
        });
        if let Err(error) = outcome
            && is_latest
        {
            self.failed(error, now);
        }
    }

    fn admitted(&mut self, reply: PacketJoined, now: Instant) -> Result<(), MatchError> {
        let PacketJoined { joined, packet_bytes_per_second, .. } = reply;
        if joined.epoch < self.epoch {
            return Err(MatchError::Refused(Refusal::Recovering));
        }
        let is_rejoin = self.joined.is_some() && self.is_recovering();
        if self.recovery.take().is_some_and(|recovery| joined.processed < recovery.answered) {
            self.finish(Err(MatchError::InputsLost));
            return Ok(());
        }
        self.stats.rejoins += u64::from(is_rejoin);
        (self.epoch, self.epoch_requested) = (joined.epoch, joined.epoch);
        // An event-driven match would not replace a lost state until its next step.
        if joined.tick_rate > 0 {
            self.mark_unreliable(STATE);
        }
        // A full state that preceded this reply may also have preceded the join.
        (self.joined, self.active_at, self.acknowledges_full_state) = (Some(joined), now, true);
        self.checks_clock = false;

        self.outbox.bytes_per_second = packet_bytes_per_second;
        if packet_bytes_per_second > 0 {
            self.mark_unreliable(UNRELIABLE);
            // Its sequence shows the host whether packets were dropped meanwhile.
            self.send_batch();
        }

        self.send_inputs(0, now);
        self.send_leave(now);
        self.signals.phase.notify_waiters();
        Ok(())
    }

    /// Lets the gateway send this push as datagrams, if the transport has them.
    fn mark_unreliable(&self, protocol: i32) {
        if let Some(unreliable) = self.link.as_ref().and_then(|link| link.unreliable.as_ref()) {
            unreliable.mark(TypeId::new(self.protocols.join.type_id.module(), ProtocolId(protocol)));
        }
    }

    /// Handles the failure of a current request.
    pub(super) fn failed(&mut self, error: MatchError, now: Instant) {
        let has_joined = self.joined.is_some();
        let is_temporary = match &error {
            MatchError::Refused(Refusal::SessionClosed)
                if self.is_leaving && self.inputs.pending.is_empty() =>
            {
                return self.finish(Err(MatchError::Left));
            }
            MatchError::Refused(Refusal::Ended) if has_joined => {
                let recovery = self.recover(now);
                if !std::mem::replace(&mut recovery.wants_result, true) {
                    return recovery.requests.clear();
                }
                true
            }
            MatchError::Refused(refusal) => matches!(
                refusal,
                Refusal::Recovering
                    | Refusal::NotJoined
                    | Refusal::Starting
                    | Refusal::QueueFull
                    | Refusal::NoResult
            ),
            MatchError::Client(Error::BadReply { .. }) => false,
            // A restarted linkd may not know the module yet. A move to another linkd fences the old connection.
            MatchError::Client(error) => {
                has_joined || error.retry() != Retry::Never || error.code() == Some(&code::SESSION_REPLACED)
            }
            _ => false,
        };
        if !is_temporary {
            return self.finish(Err(error));
        }
        let later = now + self.random.duration(&RETRY_DELAY);
        let at = if self.recovery.is_none() && self.cooldown_until <= now { now } else { later };
        self.cooldown_until = later;
        self.recover(at).last_error = error;
    }
}

/// Returns whether the connection is still joined, and a later resend can succeed.
fn is_backpressure(error: &MatchError) -> bool {
    match error {
        MatchError::Refused(refusal) => matches!(refusal, Refusal::QueueFull | Refusal::OutOfOrder),
        MatchError::Client(error) => {
            error.code().is_some_and(|it| [&code::BUSY, &code::PROVIDER_BUSY].contains(&it))
        }
        _ => false,
    }
}
