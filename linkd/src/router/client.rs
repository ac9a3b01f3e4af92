//! Core: the client path: handshake, login and routing of each frame.

use std::net::SocketAddr;

use base::rate::Taken;
use base::{LinkSid, ModuleId, Mono, Span, TypeId};
use wire::auth::AUTH;
use wire::code::{self, Code};
use wire::handshake::{CHANDSHAKE, CHANDSHAKE_DONE, KEEP_ALIVE, is_plain};
use wire::payload::{self, Family, Head};
use wire::report::From;
use wire::session::decode_options;
use wire::skim;
use wire::{Frame, Level};

use super::choice::ChoicePurpose;
use super::in_flight::Request;
use super::moves::Extent;
use super::provider::{Provider, ProviderRef};
use super::{Action, Loss, Router};

/// Modules used between providers and linkds. Clients must not send them.
const PROVIDER_MODULES: [ModuleId; 2] = [ModuleId(11008), ModuleId(11009)];
/// Minimum interval between overload or no-provider reports to a session. Requests always get a response.
const REPORT_EVERY: Span = Span::secs(1);

/// A client connection that has no session yet.
pub(super) struct NewClient {
    pub token: u64,
    pub addr: SocketAddr,
    pub since: Mono,
    pub handshaken: bool,
}

/// A client frame being routed.
#[derive(Clone, Copy)]
pub(super) struct Inbound<'a> {
    pub sid: LinkSid,
    pub type_id: TypeId,
    pub head: Head,
    pub body: &'a [u8],
    pub whole: &'a [u8],
    pub level: Level,
}

impl<'a> Inbound<'a> {
    pub fn new(sid: LinkSid, frame: Frame<'a>, head: Head, body: &'a [u8]) -> Self {
        Self { sid, type_id: frame.type_id, head, body, whole: frame.whole, level: Level::Normal }
    }
}

impl Router {
    pub(super) fn client_opened(&mut self, client: NewClient, now: Mono, actions: &mut Vec<Action>) {
        let NewClient { token, addr, since, handshaken } = client;
        if self.stopping {
            actions.push(Action::RefuseClient { token, code: &code::SHUTTING_DOWN });
            return;
        }

        let Some(sid) = self.sessions.open(now, addr) else {
            actions.push(Action::RefuseClient { token, code: &code::TOO_MANY_CONNECTIONS });
            return;
        };

        let broadcast = self.broadcasts.last();
        if let Some(session) = self.sessions.get_mut(sid) {
            session.handshake_done = handshaken;
            session.broadcast = broadcast;
            if self.rules.idle_timeout != Span::ZERO {
                session.idle_due = now + self.rules.idle_timeout;
                self.idle_deadlines.insert((session.idle_due, sid));
            }
        }

        if let Some(drain) = &mut self.drain {
            drain.add(sid);
        }

        self.unauthed.insert((since + self.rules.auth_timeout, sid));
        actions.push(Action::Accept { token, sid });
    }

    pub(super) fn client_beats(&mut self, now: Mono, sid: LinkSid, beats: u32, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get_mut(sid) else { return };
        session.last_received = now;
        if session.frames.take(now, self.rules.frames, beats.into()) != Taken::Within {
            self.close(sid, &code::FLOOD, actions);
        }
    }

    pub(super) fn client_frame(
        &mut self,
        now: Mono,
        sid: LinkSid,
        frame: Frame<'_>,
        actions: &mut Vec<Action>,
    ) {
        let Some(session) = self.sessions.get_mut(sid) else {
            actions.push(Action::Dropped(Loss::SessionGone));
            return;
        };

        session.last_received = now;
        let taken = session.frames.take(now, self.rules.frames, 1).max(session.bytes.take(
            now,
            self.rules.bytes,
            frame.whole.len() as u64,
        ));

        let authed = session.account.is_some();
        let is_ordinary = !session.is_diverted && (session.has_home || !self.attachments.enabled);
        let Ok((head, body)) = payload::decode(frame.payload) else {
            return self.close(sid, &code::BAD_FRAME, actions);
        };

        let inbound = Inbound::new(sid, frame, head, body);
        let module = frame.type_id.module();
        let is_auth = frame.type_id == AUTH || frame.type_id == self.auth_alias;

        // A refusal costs as much as a response, so only authenticated application frames get one.
        let worth_refusing = authed && module != ModuleId(0) && !is_auth;
        if taken == Taken::Flood || taken == Taken::Over && !worth_refusing {
            self.close(sid, &code::FLOOD, actions);
        } else if taken == Taken::Over && !PROVIDER_MODULES.contains(&module) {
            self.not_routed(now, inbound, &code::BUSY, Loss::RateLimited, actions);
        } else if module == ModuleId(0) {
            self.framework_frame(inbound, actions);
        } else if is_auth {
            if !authed && session.authing.is_none() {
                session.uses_auth_alias = frame.type_id != AUTH;
                session.wants_hint = decode_options(body).is_some_and(|options| options.reconnect_hints);
            }
            self.auth(now, inbound, actions);
        } else if PROVIDER_MODULES.contains(&module) {
            self.close(sid, &code::ROLE_VIOLATION, actions);
        } else if !authed {
            self.before_login(inbound, actions);
        } else if is_ordinary {
            self.route(now, inbound, actions);
        } else if !self.refuse_for_drain(inbound, actions) {
            self.hold_or_route(now, inbound, actions);
        }
    }

    /// Routes a frame of a session that may be moving or have no home.
    #[cold]
    pub(super) fn hold_or_route(&mut self, now: Mono, frame: Inbound<'_>, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get(frame.sid) else { return };

        let lacks_home = self.attachments.enabled && !session.has_home;
        let is_diverted = self.may_move(session) || self.is_closing(frame.sid);
        if let Some(session) = self.sessions.get_mut(frame.sid) {
            session.is_diverted = is_diverted;
        }

        if is_diverted && self.hold_for_move(now, frame, actions) {
            return;
        }

        if lacks_home {
            self.route_without_home(now, frame, actions)
        } else {
            self.route(now, frame, actions)
        }
    }

    fn framework_frame(&mut self, frame: Inbound<'_>, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get_mut(frame.sid) else { return };
        let sid = frame.sid;
        match frame.type_id {
            KEEP_ALIVE if frame.head.family == Family::Request => {
                actions.push(Action::KeepAlive { sid, session: frame.head.session });
            }
            // A response to linkd's keep-alive only refreshes the idle timer.
            KEEP_ALIVE if frame.head.family == Family::Response => {}
            CHANDSHAKE_DONE if !session.handshake_done => {
                session.handshake_done = true;
            }
            CHANDSHAKE if !is_plain(frame.body) => self.close(sid, &code::ENCRYPTION_UNSUPPORTED, actions),
            CHANDSHAKE if !session.handshake_asked && !session.handshake_done => {
                session.handshake_asked = true;
                actions.push(Action::ServerHandshake { sid });
            }
            CHANDSHAKE | CHANDSHAKE_DONE => self.close(sid, &code::HANDSHAKE_VIOLATION, actions),
            _ => self.close(sid, &code::ROLE_VIOLATION, actions),
        }
    }

    fn before_login(&mut self, frame: Inbound<'_>, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get_mut(frame.sid) else { return };

        session.unauthed_frames += 1;
        if session.unauthed_frames > self.rules.unauthed_frames_max {
            return self.close(frame.sid, &code::NOT_AUTHED, actions);
        }

        self.refuse(frame, &code::NOT_AUTHED, actions);
        if frame.head.family != Family::Request {
            actions.push(Action::Dropped(Loss::NotAuthed));
        }

        let (code, text) = (code::NOT_AUTHED.number, code::NOT_AUTHED.name.to_string());
        actions.push(Action::Report { sid: frame.sid, from: From::Link, code, text });
    }

    /// Forwards or refuses an authenticated session's application frame.
    pub(super) fn route(&mut self, now: Mono, frame: Inbound<'_>, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get(frame.sid) else { return };

        let module = frame.type_id.module();
        let known = self.modules.get(&module);
        let protocol = known.and_then(|m| m.protocol(frame.type_id.protocol()));
        let frame = Inbound { level: protocol.map_or(Level::Normal, |p| p.level), ..frame };
        if frame.head.family == Family::Request && session.owed.len() >= self.in_flight_max(frame.level) {
            return self.refuse(frame, &code::BUSY, actions);
        }

        // Shed on the way in: the response would add to saturated egress.
        let spared = frame.head.family == Family::Response;
        if !spared && self.line.sheds(now, self.rules.out_bytes_per_second, frame.level) {
            return self.not_routed(now, frame, &code::BUSY, Loss::OutShed, actions);
        }

        let route_by = protocol.map_or(0, |p| p.route_by);
        if route_by != 0 {
            // A routing key maps to one provider for all sessions, regardless of binds.
            let key = match skim::field(frame.body, route_by) {
                Ok(key) => key.map_or_else(|| base::hash::bytes(&[]), |key| key.hash()),
                Err(_) => {
                    return self.not_routed(now, frame, &code::DECODE_ERROR, Loss::BadRouteKey, actions);
                }
            };

            return self.choose_and_send(now, frame, Some(key), ChoicePurpose::Request, actions);
        }

        if let Some(to) = session.bound(module) {
            let unavailable = self.providers.get(to).is_some_and(|provider| provider.health.unavailable);
            if unavailable && !spared && self.leave_unhealthy(now, frame.sid, module, to) {
                return self.hold_or_route(now, frame, actions);
            }

            return self.dispatch(now, frame, to, None, actions);
        }

        if frame.head.family == Family::Response {
            actions.push(Action::Dropped(Loss::StrayAnswer));
            return;
        }

        let purpose =
            if known.is_some_and(|m| m.dynamic) { ChoicePurpose::Request } else { ChoicePurpose::Bind };
        self.choose_and_send(now, frame, None, purpose, actions);
    }

    fn choose_and_send(
        &mut self,
        now: Mono,
        frame: Inbound<'_>,
        key: Option<u64>,
        purpose: ChoicePurpose,
        actions: &mut Vec<Action>,
    ) {
        let module = frame.type_id.module();
        let Some(player) = self.sessions.get(frame.sid).map(|s| s.player()) else { return };

        let to = match self.choose(now, player, module, key, purpose) {
            Ok(to) => to,
            Err(code) => return self.not_routed(now, frame, code, Loss::NoProvider, actions),
        };

        let binds = purpose == ChoicePurpose::Bind;
        let key = key.or_else(|| player.hash_for(self.modules.get(&module)?.choice)).filter(|_| !binds);
        let former_owner = key.and_then(|key| self.former_owner(frame, key, to));
        if former_owner.is_some() || binds && self.is_at_login_limit(to) {
            match former_owner {
                _ if !self.can_begin_move(frame.sid) => {
                    return self.not_routed(now, frame, &code::BUSY, Loss::NoProvider, actions);
                }
                Some(from) => self.begin_move(now, frame.sid, from, Extent::Modules(Vec::new())),
                None => self.delay_bind(now, frame.sid, to),
            }

            return self.hold_or_route(now, frame, actions);
        }

        if binds {
            self.bind_static(frame.sid, to);
        }

        self.dispatch(now, frame, to, key, actions);
    }

    /// Returns another provider than `owner` that may still run an earlier message of this session and key.
    fn former_owner(&self, frame: Inbound<'_>, key: u64, owner: ProviderRef) -> Option<ProviderRef> {
        let conns = self.sessions.get(frame.sid)?.owed.conns_of(key).filter(|&conn| conn != owner.conn);
        let mut providers = conns.filter_map(|conn| self.providers.get(self.reference(conn)?));
        providers.find(|p| p.serves(frame.type_id.module())).map(Provider::reference)
    }

    /// Binds all static modules of the chosen provider that are not bound yet; existing binds win.
    pub(super) fn bind_static(&mut self, sid: LinkSid, to: ProviderRef) {
        let Some(provider) = self.providers.get_mut(to) else { return };
        let Some(session) = self.sessions.get_mut(sid) else { return };
        provider.bound_since_load = provider.bound_since_load.saturating_add((!session.has_moved).into());

        for &module in &provider.static_modules {
            if session.bound(module).is_none() {
                session.binds.push((module, to));
            }
        }
    }

    fn dispatch(
        &mut self,
        now: Mono,
        frame: Inbound<'_>,
        to: ProviderRef,
        key: Option<u64>,
        actions: &mut Vec<Action>,
    ) {
        if let Some(provider) = self.providers.get_mut(to) {
            if provider.leaving.as_ref().is_some_and(|leaving| leaving.closed) {
                return self.not_routed(now, frame, &code::SHUTTING_DOWN, Loss::NoProvider, actions);
            }
            provider.requests.count(now);
        }

        self.open_at(frame.sid, to, actions);
        let Inbound { sid, type_id, level, .. } = frame;
        if let Some(session) = self.sessions.get_mut(sid) {
            if frame.head.family == Family::Request {
                session.owed.add(to.conn, Request { type_id, session: frame.head.session }, key);
            } else if let Some(key) = key {
                session.owed.add_one_way(to.conn, key);
            }

            if self.hot.looks()
                && let Some(account) = &session.account
            {
                self.hot.count(account);
            }
        }

        actions.push(Action::Dispatch { to, sid, type_id, level });
    }

    /// Introduces the session to a provider that doesn't know it yet.
    pub(super) fn open_at(&mut self, sid: LinkSid, to: ProviderRef, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.get_mut(sid) else { return };
        if session.opened.contains(&to) {
            return;
        }
        session.opened.push(to);
        actions.push(Action::Opened { to, opened: Box::new(session.introduction()) });
    }

    /// Handles an unroutable frame: refuses a request; counts a one-way message and sends a rate-limited
    /// report.
    pub(super) fn not_routed(
        &mut self,
        now: Mono,
        frame: Inbound<'_>,
        code: &'static Code,
        loss: Loss,
        actions: &mut Vec<Action>,
    ) {
        if frame.head.family == Family::Request {
            return self.refuse(frame, code, actions);
        }

        actions.push(Action::Dropped(loss));
        let Some(session) = self.sessions.get_mut(frame.sid) else { return };
        if session.reported.is_none_or(|at| now.since(at) >= REPORT_EVERY) {
            session.reported = Some(now);
            let (code, text) = (code.number, format!("{} for {}", code.name, frame.type_id));
            actions.push(Action::Report { sid: frame.sid, from: From::Link, code, text });
        }
    }

    /// Refuses a request and ignores other frames. Provider overload is reported as Zeze's Busy.
    pub(super) fn refuse(&self, frame: Inbound<'_>, code: &'static Code, actions: &mut Vec<Action>) {
        if frame.head.family == Family::Request {
            let busy = code == &code::PROVIDER_BUSY;
            let result = if busy { code::BUSY.result() } else { code.result() };
            let (sid, type_id, session) = (frame.sid, frame.type_id, frame.head.session);
            actions.push(Action::Refuse { sid, type_id, session, result });
        }
    }

    /// Handles a frame that the worker could not queue because the send buffer was full or closing. Never
    /// rebinds.
    pub(super) fn not_sent(
        &mut self,
        to: ProviderRef,
        sid: LinkSid,
        frame: Frame<'_>,
        why: Loss,
        actions: &mut Vec<Action>,
    ) {
        let Ok((head, body)) = payload::decode(frame.payload) else { return };

        let inbound = Inbound::new(sid, frame, head, body);
        if let Some(session) = self.sessions.get_mut(sid) {
            session.owed.settle(to.conn, Request { type_id: frame.type_id, session: head.session });
        }

        let gone = self.providers.get(to).is_none();
        let code = if gone { &code::NO_PROVIDER } else { &code::BUSY };
        if head.family == Family::Request {
            self.refuse(inbound, code, actions);
        } else {
            actions.push(Action::Dropped(why));
        }
    }

    /// Sends the client the code and ends the session.
    pub(super) fn close(&mut self, sid: LinkSid, code: &'static Code, actions: &mut Vec<Action>) {
        if self.sessions.get(sid).is_none() {
            return;
        }
        let text = code.name.to_string();
        actions.push(Action::CloseClient { sid, from: From::Link, code: code.number, text });
        self.end_session(sid, code.number, actions);
    }

    /// Ends a session and notifies each provider that knew it exactly once.
    pub(super) fn end_session(&mut self, sid: LinkSid, cause: i32, actions: &mut Vec<Action>) {
        let Some(session) = self.sessions.remove(sid) else { return };
        self.idle_deadlines.remove(&(session.idle_due, sid));
        self.detach(sid, actions);
        actions.extend(self.moves.remove(sid).iter().map(|_| Action::Dropped(Loss::SessionGone)));
        for &to in &session.opened {
            actions.push(Action::LinkBroken { to, sid, cause });
        }
    }

    pub(super) fn stop(&mut self, actions: &mut Vec<Action>) {
        self.stopping = true;
        let sids: Vec<_> = self.sessions.iter().map(|s| s.sid).collect();
        for sid in sids {
            self.close_for_stop(sid, actions);
        }
    }

    /// Returns the time for which ticks have no work unless another event comes, up to `max`.
    pub(crate) fn idle_time(&self, now: Mono, max: Span) -> Span {
        let is_idle = self.delayed.is_empty()
            && self.attachments.is_idle()
            && self.moves.is_idle()
            && self.providers.iter().all(|provider| provider.is_steady());
        if !is_idle {
            return Span::ZERO;
        }

        let deadlines = self.unauthed.first().into_iter().chain(self.idle_deadlines.first());
        deadlines.map(|(due, _)| due.since(now)).fold(max, Span::min)
    }

    pub(super) fn tick(&mut self, now: Mono, actions: &mut Vec<Action>) {
        self.held_loads(now);
        self.hot.tick(now);
        self.admit_delayed(now, actions);
        self.tick_attachments(now);
        self.tick_moves(now, actions);

        while let Some(&(due, sid)) = self.unauthed.first() {
            let waiting = self.sessions.get(sid).filter(|s| s.account.is_none());
            if waiting.is_some() && due > now {
                break;
            }

            let handshaken = waiting.map(|s| s.handshake_done);
            self.unauthed.pop_first();
            match handshaken {
                Some(_) if self.login_is_waiting(sid) => {
                    self.unauthed.insert((now + self.rules.auth_timeout.max(Span(1)), sid));
                }
                Some(true) => self.close(sid, &code::AUTH_TIMEOUT, actions),
                Some(false) => self.close(sid, &code::HANDSHAKE_TIMEOUT, actions),
                None => {}
            }
        }

        self.close_idle(now, actions);
    }

    /// Closes idle sessions. Activity does not reorder the deadline set, which would cost something per
    /// frame; a session that was active is rescheduled when its deadline comes.
    fn close_idle(&mut self, now: Mono, actions: &mut Vec<Action>) {
        while let Some(&(_, sid)) = self.idle_deadlines.first().filter(|(due, _)| *due <= now) {
            self.idle_deadlines.pop_first();
            let Some(session) = self.sessions.get_mut(sid) else { continue };
            session.idle_due = session.last_received + self.rules.idle_timeout;
            if session.idle_due > now {
                self.idle_deadlines.insert((session.idle_due, sid));
            } else {
                self.close(sid, &code::IDLE_TIMEOUT, actions);
            }
        }
    }
}
