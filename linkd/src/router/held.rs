//! Core: frames and state changes that arrive while a connection's Attach is in flight. They apply after it, in
//! order.

use base::{LinkSid, ModuleId, Mono, Role};
use bytes::Bytes;
use prost::Message;
use wire::Frame;
use wire::code::{self, Code};
use wire::frame::{self, Decoded};
use wire::payload::{self, Family};
use wire::session::message::Membership;

use super::attach::SessionAction;
use super::client::Inbound;
use super::{Action, Loss, ProviderRef, Pushed, Router};

/// Frames that one connection holds, in both directions. State changes may take as many places again.
pub(super) const HELD_MAX: usize = 256;
/// A connection that holds this much holds no further frame.
pub(super) const HELD_BYTES_MAX: usize = 256 * 1024;
/// The same for all connections of a worker.
pub(super) const HELD_TOTAL_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Held pushes are retained like broadcasts, under numbers from here.
const FIRST_NUMBER: u64 = 1 << 63;

/// A provider's change to the state of a connection.
#[derive(Debug)]
pub(super) enum Change {
    Role(Option<Role>),
    Membership(Membership),
    Bind(Vec<ModuleId>, ProviderRef),
    UnBind(Vec<ModuleId>, ProviderRef),
}

/// Everything that one connection holds.
#[derive(Debug, Default)]
pub(super) struct Held {
    pushes: Vec<(u64, Pushed)>,
    requests: Vec<Bytes>,
    changes: Vec<Change>,
    pub bytes: usize,
}

impl Held {
    /// Removes and returns the client's frames.
    pub fn take_requests(&mut self) -> Vec<Bytes> {
        std::mem::take(&mut self.requests)
    }

    pub fn discard(self, actions: &mut Vec<Action>) {
        for (broadcast, _) in self.pushes {
            actions.extend([Action::Forget { broadcast }, Action::Dropped(Loss::SessionGone)]);
        }
    }
}

impl Router {
    /// Reserves space for a frame, unless a limit is reached or no Attach is in flight.
    fn reserve(&mut self, sid: LinkSid, bytes: usize) -> Option<&mut Held> {
        let held = &mut self.attachments.calls.get_mut(&sid)?.held;
        if held.pushes.len() + held.requests.len() >= HELD_MAX
            || held.bytes >= HELD_BYTES_MAX
            || self.attachments.held_bytes >= HELD_TOTAL_BYTES_MAX
        {
            return None;
        }

        held.bytes += bytes;
        self.attachments.held_bytes += bytes;
        Some(held)
    }

    /// Handles a push to a connection that is not logged in. Returns whether it is held for the login.
    #[cold]
    pub(super) fn hold_push(&mut self, sid: LinkSid, pushed: Pushed, actions: &mut Vec<Action>) -> bool {
        let has_call = self.attachments.calls.contains_key(&sid);
        let Some(session) = self.sessions.get_mut(sid).filter(|_| has_call) else {
            actions.push(Action::Dropped(Loss::SessionGone));
            return false;
        };

        if std::mem::replace(&mut session.sent, self.sends) == self.sends {
            return true;
        }

        self.attachments.held_frames += 1;
        let broadcast = FIRST_NUMBER + self.attachments.held_frames;
        let Some(held) = self.reserve(sid, pushed.bytes) else {
            self.emit(SessionAction::HeldFull);
            return false;
        };

        held.pushes.push((broadcast, pushed));
        actions.push(Action::Keep { broadcast });
        true
    }

    /// Holds a change if the connection's Attach is in flight, and returns it otherwise.
    pub(super) fn hold_change(
        &mut self,
        sid: LinkSid,
        change: Change,
        actions: &mut Vec<Action>,
    ) -> Option<Change> {
        let Some(call) = self.attachments.calls.get_mut(&sid) else { return Some(change) };
        if call.held.changes.len() >= HELD_MAX || call.held.bytes >= 2 * HELD_BYTES_MAX {
            // A change must not be skipped. A resume restores the state from the session's record.
            self.close(sid, &code::SESSION_ENDED, actions);
            return None;
        }

        let bytes = if let Change::Membership(membership) = &change { membership.encoded_len() } else { 0 };
        call.held.bytes += bytes;
        self.attachments.held_bytes += bytes;
        call.held.changes.push(change);
        None
    }

    /// Handles a frame of a connection that is logged in and has no home: holds it until there is one.
    #[cold]
    pub(super) fn route_without_home(&mut self, now: Mono, frame: Inbound<'_>, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get(frame.sid) else { return };

        let is_bound_elsewhere =
            session.cluster_session != 0 && session.bound(frame.type_id.module()).is_some();
        if is_bound_elsewhere || frame.head.family == Family::Response {
            return self.route(now, frame, actions);
        }

        if !self.attachments.calls.contains_key(&frame.sid)
            && let Err(code) = self.attach(now, frame.sid, None)
        {
            return self.not_routed(now, frame, code, Loss::NoProvider, actions);
        }

        match self.reserve(frame.sid, frame.whole.len()) {
            Some(held) => held.requests.push(Bytes::copy_from_slice(frame.whole)),
            None => self.not_routed(now, frame, &code::BUSY, Loss::NoProvider, actions),
        }
    }

    /// Applies the held changes, sends the held pushes, and returns the client's frames.
    pub(super) fn release(
        &mut self,
        now: Mono,
        sid: LinkSid,
        held: Held,
        actions: &mut Vec<Action>,
    ) -> Vec<Bytes> {
        for change in held.changes {
            match change {
                // The sender is notified too, because the Attach may have given it an older role.
                Change::Role(role) => {
                    if let Some(session) = self.sessions.get_mut(sid) {
                        session.role = role;
                        actions.extend(session.opened.iter().map(|&to| Action::UserState { to, sid, role }));
                    }
                }
                Change::Membership(membership) => self.change_membership(membership, actions),
                // The provider already has its reply, so failures are not reported.
                Change::Bind(ids, to) if self.providers.get(to).is_some() => {
                    let _ = self.bind_session(sid, &ids, to, actions);
                }
                Change::Bind(..) => {}
                Change::UnBind(ids, from) => {
                    let _ = self.unbind_session(sid, &ids, from, actions);
                }
            }
        }

        for (broadcast, pushed) in held.pushes {
            let shed = self.sheds(now, pushed);
            actions.push(if shed {
                Action::Dropped(Loss::OutShed)
            } else {
                Action::ForwardKept { sid, broadcast }
            });
            actions.push(Action::Forget { broadcast });
        }
        held.requests
    }

    /// Routes a frame of [`SessionAction::Route`]. It already counted against the client's rate limits.
    pub fn route_held(&mut self, now: Mono, sid: LinkSid, frame: Frame<'_>, actions: &mut Vec<Action>) {
        if let Some(inbound) = inbound(sid, frame) {
            self.hold_or_route(now, inbound, actions);
        }
    }

    pub(super) fn refuse_held(
        &mut self,
        now: Mono,
        sid: LinkSid,
        whole: &[u8],
        code: &'static Code,
        actions: &mut Vec<Action>,
    ) {
        if let Ok(Decoded::Frame(frame)) = frame::decode(whole, u32::MAX)
            && let Some(frame) = inbound(sid, frame)
        {
            self.not_routed(now, frame, code, Loss::NoProvider, actions);
        }
    }
}

fn inbound(sid: LinkSid, frame: Frame<'_>) -> Option<Inbound<'_>> {
    let (head, body) = payload::decode(frame.payload).ok()?;
    Some(Inbound::new(sid, frame, head, body))
}
